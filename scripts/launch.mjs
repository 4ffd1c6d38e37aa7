// Usage: node scripts/launch.mjs NAME [ARGUMENT...]
//
// Brings the build up to date, then runs the script dist/NAME.js. The script runs in this process in order to receive
// signals and standard input directly. The build runs in a child process, so that a server does not keep the build
// tools in memory.
import { spawnSync } from 'node:child_process'
import { resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

const build = fileURLToPath(new URL('./build.mjs', import.meta.url))
const [node = '', , name = '', ...args] = process.argv
const { status } = spawnSync(node, [build, '--for', name], { stdio: ['ignore', 'inherit', 'inherit'] })
if (status !== 0) process.exit(status ?? 1)

const script = resolve('dist', `${name}.js`)
process.argv = [node, script, ...args]
await import(pathToFileURL(script).href)
