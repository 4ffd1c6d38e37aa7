import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import ts from 'typescript'
import { afterAll, expect, it } from 'vitest'
import { runCommand } from '../support/commands.ts'
import { ROOT } from './blocks.ts'
import { compilerOptions, formatDiagnostics } from './snippets.ts'

const directory = mkdtempSync(join(tmpdir(), 'decree-shop-'))

afterAll(() => rmSync(directory, { recursive: true }))

it('the example application compiles and passes its own tests, which include a node failure', async () => {
  cpSync(join(ROOT, 'docs/examples/shop'), directory, { recursive: true })
  writeFileSync(join(directory, 'package.json'), '{"type": "module"}')
  const modules = join(directory, 'node_modules')
  mkdirSync(modules)
  symlinkSync(ROOT, join(modules, 'decree'))
  symlinkSync(join(ROOT, 'node_modules/@types'), join(modules, '@types'))

  const files = readdirSync(directory).filter((name) => name.endsWith('.ts'))
  const program = ts.createProgram(
    files.map((name) => join(directory, name)),
    compilerOptions({ rootDir: directory, outDir: directory, declaration: false }),
  )
  program.emit()
  expect(formatDiagnostics(ts.getPreEmitDiagnostics(program))).toEqual([])

  const { status, stdout } = await runCommand([process.execPath, '--test', 'shop.test.js'], { cwd: directory })
  expect({ status, stdout }).toEqual({ status: 0, stdout: expect.stringMatching(/^(#|ℹ) pass 5$/m) })
})
