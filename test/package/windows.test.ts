import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { runCommand } from '../support/commands.ts'
import { ROOT } from './project.ts'

const PRETEND = "Object.defineProperty(process, 'platform', { value: 'win32' })"
const NODE_ON_WINDOWS = [process.execPath, '--import', `data:text/javascript,${PRETEND}`]

it.each(['node/main', 'client/start'])('%s refuses to run on Windows', async (command) => {
  const result = await runCommand([...NODE_ON_WINDOWS, `dist/${command}.js`, '--help'], { cwd: ROOT })
  expect(result).toMatchObject({ status: 2, stderr: 'Decree servers need Linux, macOS or WSL.\n' })
})

it('the library runs on Windows, but rejects a data directory', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-windows-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const input = `${PRETEND}
const { openLocal } = await import('decree/local')
const db = await openLocal()
console.log((await db.run('return "works";')).value)
await db.close()
await openLocal(${JSON.stringify({ directory })}).then((db) => db.close(), (error) => console.log(error.message))`
  const { stdout } = await runCommand([process.execPath, '--input-type=module'], { cwd: ROOT, input })
  expect(stdout).toMatch(/^works\n.*needs Linux, macOS or WSL/)
  expect(readdirSync(directory)).toEqual([])
})
