import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { format } from '../../lang/tools/format.ts'
import { CLIENT, projectRoot } from '../support/commands.ts'

const MODULE = `module m;
/// Größe 😀
/* 😀é */ key seat("seat", id: string): {cents: int};
export program f(id: string) {   return ["😀é日本", (get seat(id))?.ce]; }
`

it.each(['\n', '\r\n'])("Neovim edits a file with %j, using the manual's configuration", (newline) => {
  const home = mkdtempSync(join(tmpdir(), 'decree-neovim-'))
  onTestFinished(() => rmSync(home, { recursive: true }))
  const manual = readFileSync(join(projectRoot(), 'docs/reference/modules.md'), 'utf8')
  writeFileSync(join(home, 'init.lua'), /```lua\n(.*?)```/s.exec(manual)![1]!)
  writeFileSync(join(home, 'decree-client'), `#!/bin/sh\nexec "${process.execPath}" "${CLIENT}" "$@"\n`, {
    mode: 0o755,
  })
  const file = join(home, 'größe.decree')
  writeFileSync(file, MODULE.replaceAll('\n', newline))

  const args = ['--headless', '-n', '-u', 'init.lua', file, '-S', join(import.meta.dirname, 'neovim.lua')]
  const env = { HOME: home, PATH: `${home}:${process.env.PATH}` }
  const { stdout, error } = spawnSync('nvim', args, { cwd: home, env, encoding: 'utf8', timeout: 60_000 })
  expect(error).toBeUndefined()
  expect(JSON.parse(stdout)).toEqual({
    opened: ['?.ce'],
    edited: ['?.ce', ';'],
    hover: '```decree\nkey seat("seat", id: string): {cents: int};\n```\nGröße 😀',
    definition: { line: 2, character: 14 },
  })
  expect(readFileSync(file, 'utf8')).toBe(format(MODULE.replace('.ce]', '.cents]')).replaceAll('\n', newline))
})
