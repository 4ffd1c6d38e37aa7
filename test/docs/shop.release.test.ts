import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { runCommand } from '../support/commands.ts'
import { ROOT } from './blocks.ts'

const directory = mkdtempSync(join(tmpdir(), 'decree-shop-'))

afterAll(() => rmSync(directory, { recursive: true }))

it('the example application compiles with default settings and passes its own tests, which include a node failure', async () => {
  cpSync(join(ROOT, 'docs/examples/shop'), directory, { recursive: true })
  writeFileSync(join(directory, 'package.json'), '{"type": "module"}')
  const modules = join(directory, 'node_modules')
  mkdirSync(modules)
  symlinkSync(ROOT, join(modules, 'decree'))
  for (const name of ['@types', 'vitest']) symlinkSync(join(ROOT, 'node_modules', name), join(modules, name))
  const run = (script: string, ...args: string[]) =>
    runCommand([process.execPath, join(ROOT, 'node_modules', script), ...args], { cwd: directory })

  await run('typescript/bin/tsc', '--init')
  expect(await run('typescript/bin/tsc', '--noEmit')).toMatchObject({ status: 0, stdout: '' })
  expect(await run('vitest/vitest.mjs', 'run')).toMatchObject({
    status: 0,
    stdout: expect.stringContaining('8 passed'),
  })
})
