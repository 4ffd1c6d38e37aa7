import { readdirSync, readFileSync } from 'node:fs'
import { basename, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The project root, with a trailing slash. */
export const ROOT = fileURLToPath(new URL('../../', import.meta.url))

/** The pages that follow docs/start.md in the introduction. They build on each other, so path.release.test.ts runs them. */
export const TUTORIAL = [
  'docs/first-module.md',
  'docs/first-application.md',
  'docs/operating/install.md',
  'docs/operating/first-backup.md',
]

/** A page of the documentation. */
export interface Page {
  /** The path relative to the project root. */
  readonly path: string
  readonly text: string
  readonly blocks: readonly Block[]
}

/** A fenced code block or a table on a documentation page. */
export interface Block {
  readonly page: string
  /** The 1-based line of the opening fence or table header. */
  readonly line: number
  /** The line of the nearest preceding level 1 or level 2 heading. */
  readonly section: number
  /** The language after the opening fence, if any, or `table` for a table. */
  readonly language: string
  /** The text that follows the language on the opening fence: a file name, or a block type such as `output`. */
  readonly note: string
  readonly text: string
  /** The lines that the page shows, if they are only a part of an example file. `text` is then the whole file. */
  readonly excerpt?: string
}

/** Reads README.md and all Markdown pages under docs/. */
export function pages(): readonly Page[] {
  const names = readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' }).filter((name) =>
    name.endsWith('.md'),
  )
  return ['README.md', ...names.map((name) => join('docs', name)).sort()].map(readPage)
}

export function readPage(path: string): Page {
  const text = readFileSync(join(ROOT, path), 'utf8')
  return { path: relative(ROOT, join(ROOT, path)), text, blocks: blocksOf(path, text).map(withWholeFile) }
}

/** Replaces a block labelled `from PATH` with that file of docs/examples, so that the tests run all of the file. */
function withWholeFile(block: Block): Block {
  const path = /^from (\S+)$/.exec(block.note)?.[1]
  if (path === undefined) return block
  return { ...block, note: basename(path), text: exampleFile(path).trimEnd(), excerpt: block.text }
}

/** Returns the contents of the code block labelled with the file name `name` on the page at `path`. */
export function fileIn(path: string, name: string): string {
  const block = readPage(path).blocks.find(({ note }) => note === name)
  if (block === undefined) throw new Error(`${path} does not show the file ${name}`)
  return `${block.text}\n`
}

/** Returns the contents of a file under docs/examples. */
export function exampleFile(path: string): string {
  return readFileSync(join(ROOT, 'docs/examples', path), 'utf8')
}

/** Returns the sources of the modules in docs/recipes.md, including the queue, which the page links to. */
export function recipes(): readonly string[] {
  const printed = readPage('docs/recipes.md').blocks.filter(({ language }) => language === 'decree')
  return [...printed.map(({ text }) => text), exampleFile('queue/jobs.decree')]
}

/** Extracts the fenced blocks and tables from a page's text. */
export function blocksOf(page: string, text: string): readonly Block[] {
  const blocks: Block[] = []
  let section = 1
  let open: { readonly line: number; readonly info: string; readonly lines: string[] } | null = null
  for (const [index, line] of text.split('\n').entries()) {
    const fence = /^```(.*)$/.exec(line)
    if (fence === null && open !== null) open.lines.push(line)
    else if (fence === null) {
      if (/^##? /.test(line)) section = index + 1
      const above = blocks.at(-1)
      if (!line.startsWith('|')) continue
      if (above?.language === 'table' && above.line + above.text.split('\n').length === index + 1) {
        blocks[blocks.length - 1] = { ...above, text: `${above.text}\n${line}` }
      } else blocks.push({ page, line: index + 1, section, language: 'table', note: '', text: line })
    } else if (open === null) open = { line: index + 1, info: (fence[1] ?? '').trim(), lines: [] }
    else {
      const [language = '', ...note] = open.info.split(' ')
      blocks.push({ page, line: open.line, section, language, note: note.join(' '), text: open.lines.join('\n') })
      open = null
    }
  }
  if (open !== null) throw new Error(`${page}: the block that begins on line ${open.line} is not closed`)
  return blocks
}

/** Returns the rows of the tables under a heading, with trimmed cells and without header or separator rows. */
export function tableRows({ path, text }: Page, heading: string): readonly (readonly string[])[] {
  const lines = text.split('\n')
  const start = lines.findIndex((line) => /^#+ /.test(line) && line.replace(/^#+ /, '') === heading)
  if (start < 0) throw new Error(`${path} has no heading "${heading}"`)
  const length = lines.slice(start + 1).findIndex((line) => /^#+ /.test(line))
  const section = lines.slice(start + 1, length < 0 ? undefined : start + 1 + length)
  const rows = section.map((line, index) => ({ line, next: section[index + 1] ?? '' }))
  return rows
    .filter(({ line, next }) => line.startsWith('|') && !/^\|[\s:|-]+$/.test(line) && !/^\|[\s:|-]+$/.test(next))
    .map(({ line }) => cellsOf(line))
}

/** Splits a table row into trimmed cells. */
export function cellsOf(row: string): readonly string[] {
  return row
    .slice(1, row.lastIndexOf('|'))
    .split(/(?<!\\)\|/)
    .map((cell) => cell.trim())
}
