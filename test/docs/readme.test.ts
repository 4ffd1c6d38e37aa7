// Follows the README's example, with the files and commands that it shows.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { runCommand } from '../support/commands.ts'
import { ROOT, readPage } from './blocks.ts'
import { withCompiledScripts } from './shell.ts'
import { Stage } from './stage.ts'

it("the README's example prints what the README shows", async () => {
  const page = readPage('README.md')
  const [module, application, start, commands, output, ...others] = page.blocks.filter(
    ({ language }) => language !== 'table',
  )
  expect(others).toEqual([])
  // The stage stands in for this command, which test/terminal/start.test.ts covers.
  expect(start?.text).toBe('npm start')
  const stage = await Stage.open(1)
  onTestFinished(() => stage.close())
  const cwd = stage.folder(page)
  for (const { note, text } of [module!, application!]) writeFileSync(join(cwd, note), `${stage.localize(text)}\n`)

  const script = withCompiledScripts(stage.localize(commands!.text)).replace(
    'npx ',
    `${join(ROOT, 'node_modules/.bin')}/`,
  )
  const { status, stdout, stderr } = await runCommand(['sh', '-ec', script], { cwd })
  expect(status, stdout + stderr).toBe(0)
  expect(stdout.trimEnd().split('\n').at(-1)).toBe(output?.text)
})
