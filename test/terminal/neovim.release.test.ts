import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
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

function homeWithManualSetup(): string {
  const home = realpathSync(mkdtempSync(join(tmpdir(), 'decree-neovim-')))
  onTestFinished(() => rmSync(home, { recursive: true }))
  writeFileSync(join(home, 'init.lua'), readFileSync(join(projectRoot(), 'docs/editors/neovim/decree.lua')))
  writeFileSync(join(home, 'decree-client'), `#!/bin/sh\nexec "${process.execPath}" "${CLIENT}" "$@"\n`, {
    mode: 0o755,
  })
  return home
}

it('Neovim starts one server for each installation, and uses the one nearest to the file', () => {
  const home = homeWithManualSetup()
  const scripts = ['my app', 'my app/inner'].map((directory) => {
    mkdirSync(join(home, directory, 'node_modules/decree/dist/client'), { recursive: true })
    mkdirSync(join(home, directory, 'src'))
    const script = join(home, directory, 'node_modules/decree/dist/client/main.js')
    writeFileSync(script, `import(${JSON.stringify(CLIENT)})`)
    return script
  })
  const files = ['my app/a', 'my app/inner/src/b', 'my app/src/c', 'd', 'e'].map((name) => join(home, `${name}.decree`))
  for (const file of files) writeFileSync(file, MODULE)
  const lua = `local seen = {}
    for _, file in ipairs(vim.fn.argv()) do
      vim.cmd('edit ' .. vim.fn.fnameescape(file))
      vim.wait(30000, function() return #vim.diagnostic.get(0) > 0 end)
      for _, client in pairs(vim.lsp.buf_get_clients(0)) do
        table.insert(seen, { client.id, client.config.cmd[2], #vim.diagnostic.get(0) })
      end
    end
    io.stdout:write(vim.fn.json_encode(seen))
    vim.cmd('quitall!')`
  writeFileSync(join(home, 'test.lua'), lua)
  const args = ['--headless', '-n', '-u', 'init.lua', ...files, '-S', 'test.lua']
  const env = { HOME: home, PATH: `${home}:${process.env.PATH}` }
  const { stdout } = spawnSync('nvim', args, { cwd: home, env, encoding: 'utf8', timeout: 60_000 })
  expect(JSON.parse(stdout)).toEqual([
    [1, scripts[0], 1],
    [2, scripts[1], 1],
    [1, scripts[0], 1],
    [3, 'lsp', 1],
    [3, 'lsp', 1],
  ])
})

it.each(['\n', '\r\n'])("Neovim edits a file with %j, using the manual's configuration", (newline) => {
  const home = homeWithManualSetup()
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
    outline: ['seat', 'f'],
    references: 2,
    signature: [{ label: [17, 27] }],
  })
  expect(readFileSync(file, 'utf8')).toBe(
    format(MODULE.replace('.ce]', '.cents]').replaceAll('seat(', 'place(')).replaceAll('\n', newline),
  )
})
