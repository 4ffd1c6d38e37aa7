import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { compileModule } from '../../lang/module/module.ts'
import { parseSettings } from '../../node/settings/index.ts'
import { CLIENT, runCommand } from '../support/commands.ts'
import { type Block, exampleFile, fileIn, type Page, pages, ROOT, TUTORIAL } from './blocks.ts'
import { HttpStage } from './curl.ts'
import { type Example, examplesOf, isAsShown, isExampleTable, runExample } from './examples.ts'
import { commandsOf, runDocumentedCommand } from './shell.ts'
import { runSnippet, typeErrors, writeSnippet } from './snippets.ts'
import { Stage } from './stage.ts'
import { isTranscript, transcriptOf, withoutPrompts } from './transcript.ts'

// path.release.test.ts, readme.test.ts and beside-postgres.release.test.ts follow the other pages from start to end.
const PAGES = pages().filter(
  ({ path }) => ![...TUTORIAL, 'README.md', 'docs/beside-postgres.md', 'docs/archive.md'].includes(path),
)
const BANK = fileIn('docs/first-module.md', 'bank.decree')
/** The pages that assume that the introduction's module is deployed, and its client generated. */
const CALLING_BANK = ['docs/frameworks.md', 'docs/live-queries.md', 'docs/reference/library.md']
let stage: Stage
let http: HttpStage

beforeAll(async () => {
  stage = await Stage.open()
  http = await HttpStage.open(stage)
  for (const page of PAGES) {
    for (const { note, text } of fileBlocks(page)) writeFileSync(join(stage.folder(page), note), text)
  }
  for (const path of ['docs/reference/modules.md', 'docs/operating/stored-programs.md', ...CALLING_BANK])
    writeFileSync(join(stage.folder(pageOf(path)), 'bank.decree'), BANK)
  const generate = 'npm run client -- types bank.decree --out bank.gen.ts --int number'
  for (const path of CALLING_BANK) await runDocumentedCommand(generate, stage, stage.folder(pageOf(path)))
  cpSync(join(ROOT, 'docs/examples/adapters'), stage.folder(pageOf('docs/adapters.md')), { recursive: true })
  cpSync(join(ROOT, 'docs/examples/billing'), stage.folder(pageOf('docs/changing-data.md')), { recursive: true })
  cpSync(join(ROOT, 'docs/examples/extensions'), stage.folder(pageOf('docs/extending.md')), { recursive: true })
  cpSync(join(ROOT, 'docs/examples/queue'), stage.folder(pageOf('docs/recipes.md')), { recursive: true })
})

afterAll(async () => {
  await http?.close()
  await stage?.close()
})

const PAGES_WITH_EXAMPLES = PAGES.filter((page) => testableBlocks(page).length > 0)

describe.each(PAGES_WITH_EXAMPLES.map((page) => [page.path, page] as const))('%s', (_path, page) => {
  beforeAll(() => prepare(page))

  it.each(testableBlocks(page).map((block) => [`line ${block.line}: ${block.language || 'prompt'}`, block] as const))(
    '%s',
    (_name, block) => checkBlock(page, block),
    180_000,
  )
})

it("the queue's module passes the checks", () => checkModule(exampleFile('queue/jobs.decree')))

it('the TypeScript examples on all pages compile', () => {
  const snippets = PAGES.flatMap((page) =>
    page.blocks.filter(({ language }) => language === 'ts').map((block) => writeSnippet(page, block, stage)),
  )
  expect(typeErrors(snippets)).toEqual([])
})

it('the route in docs/frameworks.md streams each total, and ends its subscription with the response', async () => {
  const page = pageOf('docs/frameworks.md')
  await prepare(page)
  const [snippet] = page.blocks.map((block) => writeSnippet(page, block, stage))
  const text = `
    import { database } from './db'
    import { GET } from './route'
    process.env.DECREE_SERVER_IP = '127.0.0.1'
    const db = await database()
    const liveCall = db.liveCall.bind(db)
    db.liveCall = (name, args, options) => {
      options.signal.addEventListener('abort', () => console.log('unsubscribed'))
      return liveCall(name, args, options)
    }
    for await (const chunk of (await GET()).body) {
      const event = Buffer.from(chunk).toString()
      if (!event.startsWith('data:')) continue
      process.stdout.write(event)
      if (event.includes('5')) break
      await db.call('bank.deposit', { name: 'ann', cents: 5 })
    }
    await db.close()`
  const reader = writeSnippet(page, { ...snippet!.block, note: '', text }, stage)
  expect(await runSnippet(reader, page, stage)).toMatchObject({
    status: 0,
    stderr: '',
    stdout: 'data: 0\n\ndata: 5\n\nunsubscribed\n',
  })
})

async function prepare({ path }: Page): Promise<void> {
  await stage.reset()
  if (CALLING_BANK.includes(path)) await administer(stage.cluster.addresses).modules.deploy(BANK)
  if (path !== 'docs/operating/recovery.md') return
  // That page restores the file that the page on backups creates.
  const backup = pageOf('docs/operating/backups.md').blocks.find(({ language }) => language === 'sh')!
  for (const command of commandsOf(backup)) await runDocumentedCommand(command, stage, stage.folder(pageOf(path)))
}

/** Returns the blocks to test on a page: all fenced blocks, and the tables that contain examples. */
function testableBlocks({ blocks }: Page): readonly Block[] {
  return blocks.filter((block) => block.language !== 'table' || isExampleTable(block))
}

/** The documentation section under test. Examples in one section share a store, which is cleared between sections. */
let section = ''

async function checkBlock(page: Page, block: Block): Promise<void> {
  const isExample = ['decree', 'table'].includes(block.language)
  if (isExample && section !== `${page.path}:${block.section}`) {
    section = `${page.path}:${block.section}`
    await stage.clear()
  }
  switch (block.language) {
    case 'decree':
      return isModuleFile(block) ? checkModule(block.text) : checkProgram(page, block)
    case 'diff':
      // changing-data.release.test.ts checks that the differences lead to this file.
      expect(page.path).toBe('docs/changing-data.md')
      return checkModule(exampleFile(`billing/${block.note}`))
    case 'table':
      return checkExamples(block)
    case 'sh':
      if (block.text.startsWith('curl ')) return checkHttpCalls(page, block)
      for (const command of commandsOf(block)) await runDocumentedCommand(command, stage, stage.folder(page))
      return
    case 'ts':
      return checkSnippet(page, block)
    case '':
      return checkTranscript(page, block)
    case 'json':
      return checkFile(block)
    case 'csv':
      // A CSV block is only an input file for later commands, so just check its file name.
      return expect(block.note).toMatch(/\.csv$/)
    case 'python':
      // other-languages.release.test.ts runs these scripts.
      return expect(page.path).toBe('docs/other-languages.md')
    case 'js':
    case 'html':
      // test/package/next.release.test.ts uses these files.
      return expect(page.path).toBe('docs/frameworks.md')
    case 'ini':
      // object-storage.release.test.ts uses these files.
      return expect(page.path).toBe('docs/operating/backups.md')
    case 'text':
      // Nothing to check. A text block is either an illustration, or output that is checked together with the preceding
      // `ts` or `decree` block.
      return
    default:
      throw new Error(`${block.page}:${block.line}: unknown block language ${block.language}`)
  }
}

function checkModule(source: string): void {
  expect(compileModule(source)).toMatchObject({ notes: [], findings: [], growthWarnings: [] })
}

/** Runs a program and checks the result that the page shows. If no result is shown, the program must commit. */
async function checkProgram(page: Page, block: Block): Promise<void> {
  const { status, lines } = await runExample(stage.session, block.text)
  const next = page.blocks[page.blocks.indexOf(block) + 1]
  if (next?.language !== 'text' || next.note !== 'result')
    return expect({ status, lines }).toMatchObject({ status: 'committed' })
  if (!isAsShown(next.text, lines.join('\n'))) expect(lines.join('\n')).toBe(next.text)
}

async function checkExamples(block: Block): Promise<void> {
  const examples = examplesOf(block)
  const summarize = (brief: (example: Example) => string | null) =>
    examples.map((example) => `line ${example.line}: ${example.text} gives ${brief(example)}`)
  const given = new Map<Example, string>()
  for (const example of examples) {
    const { brief, lines } = await runExample(stage.session, example.text)
    const isSame = isAsShown(example.expected, brief)
    given.set(example, isSame ? example.expected : `${brief} (${lines.join('; ')})`)
  }
  expect(summarize((example) => given.get(example) ?? '')).toEqual(summarize(({ expected }) => expected))
}

/** Runs the HTTP examples, and compares the actual responses with the documented ones. */
async function checkHttpCalls(page: Page, block: Block): Promise<void> {
  const commands = commandsOf(block)
  // Skip watches, because they never finish. test/integration/http-watch.test.ts covers them.
  if (commands.some((command) => command.startsWith('curl -N '))) return
  const responses = await http.call(commands, stage.folder(page))
  const next = page.blocks[page.blocks.indexOf(block) + 1]
  if (next?.language !== 'text' || next.note !== 'output') return
  if (!isAsShown(next.text, responses)) expect(responses).toBe(next.text)
}

async function checkSnippet(page: Page, block: Block): Promise<void> {
  const { status, stdout, stderr } = await runSnippet(writeSnippet(page, block, stage), page, stage)
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
  const next = page.blocks[page.blocks.indexOf(block) + 1]
  if (next?.language === 'text' && next.note === 'output') expect(stdout.trimEnd()).toBe(next.text)
}

async function checkTranscript(page: Page, block: Block): Promise<void> {
  if (!isTranscript(block))
    throw new Error(`${block.page}:${block.line}: a block without a language must be a REPL transcript`)
  const { input, output } = transcriptOf(block)
  const command = [process.execPath, CLIENT, '--repl', '--server-ip', stage.cluster.addresses.join()]
  const { status, stdout } = await runCommand(command, { cwd: stage.folder(page), input })
  expect(withoutPrompts(stdout)).toEqual(output)
  expect(status).toBe(0)
}

/** Validates a settings file. */
function checkFile({ note, page, line }: Block): void {
  if (note.endsWith('.json')) settingsFrom(['--config', join(stage.folder(pageOf(page)), note)])
  else throw new Error(`${page}:${line}: a JSON block needs a .json file name`)
}

function settingsFrom(args: readonly string[]): void {
  expect(parseSettings([...args, '--my-ip', '10.0.0.1']).addresses).toContain('10.0.0.1:50051')
}

/** Returns the blocks that represent files. Such a block has a file name on its opening fence. */
function fileBlocks({ blocks }: Page): readonly Block[] {
  return blocks.filter(
    (block) => isModuleFile(block) || (['json', 'csv'].includes(block.language) && block.note !== ''),
  )
}

function isModuleFile({ language, note }: Block): boolean {
  return language === 'decree' && note.endsWith('.decree')
}

function pageOf(path: string): Page {
  const page = PAGES.find((each) => each.path === path)
  if (page === undefined) throw new Error(`no page ${path}`)
  return page
}
