import { createHash } from 'node:crypto'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Script } from 'node:vm'
import * as lmdb from 'lmdb'

// The build bundles server.ts and its imports into one script (.ci/bundle.mjs), and stores the code that V8 compiled
// while the script was loaded. Starting from these two files takes half the CPU
// time of finding, reading and compiling hundreds of modules.

const SCRIPT = fileURLToPath(new URL('./server.cjs', import.meta.url))
const COMPILED = `${SCRIPT}.compiled`
const DIGEST_BYTES = 32

type Server = typeof import('./server.ts')

/** Runs the bundled script and returns the exports of server.ts. */
export function loadServer(): Server {
  return run(serverScript())
}

/**
 * The bundled script, with the code that the build compiled if it is usable here. Otherwise V8 compiles it, and
 * `cachedDataRejected` is undefined or true.
 */
export function serverScript(): Script {
  const source = readFileSync(SCRIPT)
  const cachedData = compiledFrom(source)
  // V8 stores the file name with the compiled code, so it must not depend on the script's directory.
  return new Script(source.toString(), { filename: basename(SCRIPT), ...(cachedData && { cachedData }) })
}

/** Run by the build: compiles the script and stores the compiled code for later starts. */
export async function compileServer(): Promise<void> {
  const script = serverScript()
  await run(script)
  const compiled = script.createCachedData()
  writeFileSync(COMPILED, Buffer.concat([digest(readFileSync(SCRIPT), compiled), compiled]))
}

/**
 * The stored code; undefined if the file is missing, damaged, or made from another script or by another build of
 * Node.js.
 */
function compiledFrom(source: Buffer): Buffer | undefined {
  try {
    const file = readFileSync(COMPILED)
    const compiled = file.subarray(DIGEST_BYTES)
    return digest(source, compiled).equals(file.subarray(0, DIGEST_BYTES)) ? compiled : undefined
  } catch {
    return undefined
  }
}

/**
 * Needed because V8 does not verify the data. It crashes on damaged code, on code of another script of the same length,
 * and on code from another Node.js release with nearly the same V8.
 */
function digest(source: Buffer, compiled: Buffer): Buffer {
  return createHash('sha256').update(runtime()).update(source).update(compiled).digest()
}

/**
 * Identifies the build of Node.js. The size and time of its executable do not suffice, because the file may have been
 * replaced or removed since this process started.
 */
function runtime(): string {
  const program = statSync(process.execPath, { throwIfNoEntry: false })
  const { versions, platform, arch, config } = process
  return JSON.stringify([versions, platform, arch, config, program?.size, program?.mtimeMs])
}

function run(script: Script): Server {
  const exports = {}
  const require = createRequire(import.meta.url)
  // The copy of lmdb that `require` would load does not find its native part if its path contains `#` or `%`.
  script.runInThisContext()((name: string) => (name === 'lmdb' ? lmdb : require(name)), exports, import.meta)
  return exports as Server
}
