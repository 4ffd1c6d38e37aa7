import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join, normalize } from 'node:path'
import { describe, expect, it } from 'vitest'
import { FINDINGS } from '../../client/admin/doctor/finding.ts'
import { DecreeError, ERROR_CODES } from '../../client/errors.ts'
import { HTTP_ONLY, STATUSES } from '../../client/frontends/http/problem.ts'
import { builtins } from '../../lang/builtins/index.ts'
import { costs } from '../../lang/limits.ts'
import { reservedWords } from '../../lang/parse/words.ts'
import { SETTING_NAMES, SETTINGS, variableOf } from '../../node/settings/table.ts'
import { type Page, pages, ROOT, readPage, tableRows } from './blocks.ts'
import { examplesOf, isExampleTable } from './examples.ts'
import { SCRIPTS } from './shell.ts'
import { LIMIT_TABLES, settingRows } from './tables.ts'

const PAGES = pages()
const DIRECTORIES = ['lang', 'node', 'client', 'proto', 'test', 'bench', 'docs', 'spec', 'scripts', '.ci']
/** Paths created by the build, the tests or users. */
const GENERATED_PATH = /^(data|dist|node_modules|\.ci\/results)\b/

/**
 * The pages and headings that the messages, comments and manifests of this release and the previous one name. Their
 * users follow them into the current manual. Update the list at each release.
 */
const NAMED_BY_RELEASES = [
  'docs/archive.md',
  'docs/archive.md#after-a-restore',
  'docs/changing-data.md',
  'docs/changing-data.md#changing-an-index',
  'docs/changing-data.md#keys-that-modules-share',
  'docs/dev.md#starting',
  'docs/etcd.md',
  'docs/indexes.md#reads-that-grow',
  'docs/operating/access.md',
  'docs/operating/deployment.md#sizing',
  'docs/operating/deployment.md#time-zone-rules',
  'docs/operating/disks.md',
  'docs/operating/kubernetes.md',
  'docs/operating/metrics.md',
  'docs/operating/tls.md',
  'docs/other-languages.md#take-a-lock',
  'docs/recipes.md#pagination',
  'docs/reference/compatibility.md',
  'docs/reference/errors.md',
  'docs/reference/functions.md',
  'docs/reference/http.md',
  'docs/reference/language.md',
  'docs/reference/library.md',
  'docs/reference/limits.md',
  'docs/reference/modules.md',
  'docs/tour.md',
  'docs/upgrading.md',
]

/** The manual's heading for each log level. */
const LEVELS = { fatal: 'Fatal', error: 'Errors', warn: 'Warnings', info: 'Information' }

/** Log messages that the manual omits, because they need no action or their feature's page describes them. */
const UNLISTED_MESSAGES = [
  'a database transaction failed',
  'a lost peer is back',
  'administrative HTTP request',
  'administrative request',
  'an HTTP backup download failed',
  'caught up',
  'changing the members: ',
  'closing a file failed',
  'compacting the data files',
  'converting the data of an earlier release',
  'copied the data files; restarting the node',
  'copying the data files of another member',
  'could not copy the data files of another member',
  'deleting a received file failed',
  'sending the data files to a new node',
  'stopped sending the data files to a new node',
  'could not write the access token of the data directory',
  'handing off leadership at the request of an operator',
  'lagging behind the other nodes; catching up',
  'listening',
  'new connections use the changed certificate files',
  'serving ',
  'starting',
  'stopped',
  'stopping failed',
  'stopping: ',
  'storage is no longer full',
  'the data files could not be compacted: ',
  'the deleted files were rewritten; restarting the node',
  'the members have changed',
  'the metrics could not be read',
  'there is a leader again',
  "this machine's clock is correct again",
  'this node joins the cluster again and fetches its data from the other members',
  'waiting for the other nodes to form a cluster',
]

const FILES = new Set(
  DIRECTORIES.flatMap((directory) => readdirSync(join(ROOT, directory), { recursive: true, encoding: 'utf8' })).map(
    (name) => basename(name),
  ),
)

describe.each(PAGES.map((page) => [page.path, page] as const))('%s', (_path, page) => {
  it('has no broken links', () => {
    const broken = links(page).filter(({ path, anchor }) => {
      const target = path === '' ? page.path : normalize(join(dirname(page.path), path))
      if (!existsSync(join(ROOT, target))) return true
      return anchor !== '' && !anchors(target).includes(anchor)
    })
    expect(broken).toEqual([])
  })

  it('mentions only files and scripts that exist', () => {
    const words = inlineCode(page)
    const paths = words.filter(
      (word) => DIRECTORIES.some((directory) => word.startsWith(`${directory}/`)) && !/[<*…]/.test(word),
    )
    // Strip any arguments that follow the path of a script.
    const files = paths.map((path) => path.replace(/ .*/, ''))
    expect(files.filter((path) => !GENERATED_PATH.test(path) && !existsSync(join(ROOT, path)))).toEqual([])
    const names = words.filter((word) => /^[\w-]+\.(ts|proto|qnt|mjs|txt)$/.test(word))
    const isShown = (name: string) => page.blocks.some(({ note }) => note === name)
    expect(names.filter((name) => !FILES.has(name) && !isShown(name))).toEqual([])
    const scripts = words.flatMap((word) => /^npm run (?:--silent )?([\w-]+)/.exec(word)?.[1] ?? [])
    expect(scripts.filter((script) => !(script in SCRIPTS))).toEqual([])
  })
})

it('links to the manual from source, configuration and other files point to existing pages and headings', () => {
  const files = DIRECTORIES.flatMap((directory) =>
    readdirSync(join(ROOT, directory), { recursive: true, encoding: 'utf8' }).map((name) => join(directory, name)),
  ).filter((path) => /\.(tsx?|mjs|ya?ml|md)$/.test(path) && !path.includes('node_modules'))
  const named = [...files, 'CHANGELOG.md', 'Dockerfile', 'compose.yaml'].flatMap((path) =>
    [...readFileSync(join(ROOT, path), 'utf8').matchAll(/\bdocs\/[\w/-]+\.md(?:#([\w-]+))?/g)].map(
      ([link, anchor]) => ({ path, link, page: link.split('#')[0] ?? '', anchor }),
    ),
  )
  expect(named.length).toBeGreaterThan(20)
  const isThere = ({ page, anchor }: (typeof named)[number]) =>
    existsSync(join(ROOT, page)) && (anchor === undefined || anchors(page).includes(anchor))
  expect(named.filter((link) => !isThere(link))).toEqual([])
})

it('each excerpt consists of passages of its example file', () => {
  const excerpts = PAGES.flatMap(({ blocks }) => blocks).filter(({ excerpt }) => excerpt !== undefined)
  expect(excerpts).not.toEqual([])
  const unindented = (text: string) => `\n${text.replace(/^ +/gm, '')}\n`
  for (const { page, line, text, excerpt = '' } of excerpts)
    for (const passage of excerpt.split('\n\n'))
      expect(unindented(text), `${page}:${line}`).toContain(unindented(passage))
})

it.each(NAMED_BY_RELEASES)('%s, which a released version names, still exists', (link) => {
  const [page = '', anchor] = link.split('#')
  expect(existsSync(join(ROOT, page))).toBe(true)
  if (anchor !== undefined) expect(anchors(page)).toContain(anchor)
})

it('docs/README.md links to every page', () => {
  const linked = links(readPage('docs/README.md')).map(({ path }) => join('docs', path))
  const others = PAGES.map(({ path }) => path).filter((path) => !['README.md', 'docs/README.md'].includes(path))
  expect(others.filter((path) => !linked.includes(path))).toEqual([])
})

it("each title in the manual contains the words of its file's name", () => {
  const named = PAGES.filter(({ path }) => !/README|internals/.test(path))
  const disagreeing = named.filter(({ path, text }) => {
    const title = text.slice(0, text.indexOf('\n')).toLowerCase()
    const words = basename(path, '.md').toLowerCase().split('-')
    return !words.every((word) => title.includes(word))
  })
  expect(disagreeing.map(({ path }) => path)).toEqual([])
})

describe('the reference', () => {
  it('lists every setting as it is defined in the source', () => {
    const rows = tableRows(readPage('docs/reference/settings.md'), 'Server settings')
    expect(rows.map((row) => row.slice(0, 3))).toEqual(settingRows())
    for (const row of rows) expect(row[3]).not.toBe('')
  })

  it.each(SETTING_NAMES)('states the values that --%s accepts', (name) => {
    const page = readPage('docs/reference/settings.md')
    const row = tableRows(page, 'Server settings').find((cells) => cells[1] === `\`${variableOf(name)}\``)
    const { argument, range } = SETTINGS[name].kind
    const words = argument === '<word>' ? range.split(/, | or /) : []
    for (const word of words) expect(row?.join()).toContain(`\`${word}\``)
    const bounds = /^a (?:time|size) (from \w+ to \w+|of \w+ or more)/.exec(range)?.[1]
    expect(bounds !== undefined, range).toBe(/^<(time|size)/.test(argument ?? ''))
    expect(page.text).toContain(bounds ?? '')
  })

  it('lists every error code in order, and states correctly whether it is retryable', () => {
    const rows = tableRows(readPage('docs/reference/errors.md'), 'Errors')
    expect(rows.map(([code, , , retryable]) => [code, retryable])).toEqual(
      ERROR_CODES.map((code) => [`\`${code}\``, new DecreeError(code, '').retryable ? 'yes' : 'no']),
    )
  })

  it('lists the HTTP status of each error code, and the HTTP-only codes', () => {
    const [statuses = [], codes = []] = [/^\d+$/, /^`/].map((first) =>
      tableRows(readPage('docs/reference/errors.md'), 'HTTP').filter(([cell = '']) => first.test(cell)),
    )
    const shown = statuses.flatMap(([status = '', cell = '']) =>
      [...cell.matchAll(/`(\w+)`/g)].map((match) => `${match[1]} ${status}`),
    )
    const expected = Object.entries({ ...STATUSES, ...HTTP_ONLY }).map(([code, status]) => `${code} ${status}`)
    expect(shown.sort()).toEqual([...expected, 'not_allowed 401'].sort())
    expect(codes.map(([code]) => code)).toEqual(Object.keys(HTTP_ONLY).map((code) => `\`${code}\``))
  })

  it.each(Object.entries(LIMIT_TABLES))('lists the same limits as the source: %s', (heading, limits) => {
    const rows = [...tableRows(readPage('docs/reference/limits.md'), heading), ...internalLimits(heading)]
    const shown = rows.map(([name, bound]) => `${name} ${bound}`)
    const known = limits.map((limit) => limit.join(' '))
    expect(shown.filter((limit) => !known.includes(limit))).toEqual([])
    // The page must list every limit on programs, because those limits affect all users. The other tables may omit
    // limits that users cannot hit.
    if (heading === 'Programs and values') expect(shown).toEqual(known)
    for (const [, , why] of rows) expect(why).not.toBe('')
  })
})

it('the manual lists every finding of `client doctor`, in order', () => {
  const section = /^### Findings$.*?^## /ms.exec(readPage('docs/operating/status-and-logs.md').text)?.[0] ?? ''
  const shown = [...section.matchAll(/severity `(\w+)`:\n\n(.*?)\n\n/gs)].flatMap(([, severity, table = '']) =>
    [...table.matchAll(/^\| `([\w-]+)`/gm)].map(([, code]) => [code, severity]),
  )
  expect(shown).toEqual(Object.entries(FINDINGS))
})

describe('the language reference', () => {
  const page = readPage('docs/reference/language.md')
  const functions = readPage('docs/reference/functions.md')
  const blocks = [...page.blocks, ...functions.blocks]
  const examples = blocks.filter(isExampleTable).flatMap(examplesOf)
  const programs = blocks.filter(({ language }) => language === 'decree')
  const code = [...examples, ...programs].map(({ text }) => text).join('\n')

  it.each([...builtins.values()].map(({ name, signature }) => [name, signature]))('covers %s', (name, signature) => {
    expect(functions.text).toContain(`\`${signature}\``)
    expect(examples.map(({ text }) => text).filter((text) => text.includes(`${name}(`))).not.toEqual([])
  })

  it('lists every reserved word and uses it in an example', () => {
    const words = [...reservedWords]
    expect(words.filter((word) => !new RegExp(`\\b${word}\\b`).test(code))).toEqual([])
    expect(words.filter((word) => !page.text.includes(`\`${word}\``))).toEqual([])
  })

  it('lists the cost of each operation', () => {
    const rows = tableRows(page, 'Prices').map(([what = '', cost]) => [cost, /^\d+/.exec(what)?.[0]])
    const units = Object.entries(costs).map(([name, n]) =>
      name.endsWith('PerUnit') ? ['1', `${n}`] : [`${n}`, undefined],
    )
    expect(rows).toEqual(units)
  })
})

describe('the documentation of log messages', () => {
  const explained = Object.entries(LEVELS).flatMap(([level, heading]) =>
    messages('docs/operating/status-and-logs.md', heading).map((line) => ({ level, line })),
  )

  it('explains every message that requires an action, under the right level', () => {
    const logged = [...sources('node', /\/(local|embedded)\.ts$/), ...sources('client/frontends/http')].flatMap(
      (source) =>
        [...source.matchAll(LOG_MESSAGE)].map(({ groups = {} }) => ({
          level: groups.level,
          message: groups.message ?? '',
        })),
    )
    expect(logged.length).toBeGreaterThan(10)
    const isExplained = ({ level, message }: (typeof logged)[number]) =>
      explained.some((row) => row.line.startsWith(message) && (level === undefined || row.level === level))
    const unexplained = logged.filter((line) => !isExplained(line)).map(({ message }) => message)
    expect(new Set(unexplained)).toEqual(new Set(UNLISTED_MESSAGES))
  })

  it.each([
    ['logs', explained.map(({ line }) => line)],
    ['first-start problems', messages('docs/operating/deployment.md', 'First start')],
  ])('%s: lists only messages that exist in the source', (_name, lines) => {
    expect(lines.length).toBeGreaterThan(5)
    const all = [...sources('node'), ...sources('client/frontends/http'), ...sources('client/frontends/shared')].join(
      '\n',
    )
    const parts = lines.flatMap((line) => line.split('…').map((part) => part.trim().replace(/SIGTERM$/, '')))
    expect(parts.filter((part) => !all.includes(part))).toEqual([])
  })
})

/** Returns the rows that supplement a table of docs/reference/limits.md. */
function internalLimits(heading: string): readonly (readonly string[])[] {
  const page = readPage('docs/internals/clients.md')
  return page.text.includes(`\n### ${heading}\n`) ? tableRows(page, heading) : []
}

/** Returns the code spans in the first column of the tables under a heading. */
function messages(path: string, heading: string): readonly string[] {
  const rows = tableRows(readPage(path), heading)
  return rows.flatMap(([line = '']) => [...line.matchAll(/`([^`]+)`/g)].map((match) => match[1] ?? ''))
}

/**
 * Matches the messages that the source code passes to the logger or to `#fail`. For a template literal, captures the
 * text before the first interpolation.
 */
const LOG_MESSAGE =
  /(?:(?:[lL]og\.(?<level>info|warn|error|fatal)|\btell)\([^,()]*(?:\{[^}]*\})?, |#fail\()(?<quote>['"`])(?<message>(?:(?!\k<quote>|\$\{).)+)/g

/** Reads the TypeScript files under `directory`, excluding tests and files whose names match `except`. */
function sources(directory: string, except = /^$/): readonly string[] {
  return readdirSync(join(ROOT, directory), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts') && !/\.test\.ts$|testing/.test(name) && !except.test(name))
    .map((name) => readFileSync(join(ROOT, directory, name), 'utf8'))
}

/** The page's text without its code blocks. */
function prose({ text }: Page): string {
  return text.replace(/^```[\s\S]*?^```$/gm, '')
}

function links(page: Page): readonly { readonly path: string; readonly anchor: string }[] {
  return [...prose(page).matchAll(/\]\(([^)]+)\)/g)]
    .map((match) => match[1] ?? '')
    .filter((target) => !/^https?:/.test(target))
    .map((target) => ({ path: target.split('#')[0] ?? '', anchor: target.split('#')[1] ?? '' }))
}

function inlineCode(page: Page): readonly string[] {
  return [...prose(page).matchAll(/`([^`]+)`/g)].map((match) => (match[1] ?? '').replace(/\s+/g, ' '))
}

/** The anchors generated from a page's headings. */
function anchors(path: string): readonly string[] {
  return [...readFileSync(join(ROOT, path), 'utf8').matchAll(/^#+ (.*)$/gm)].map((match) =>
    (match[1] ?? '')
      .toLowerCase()
      .replace(/[^\w\s-]/g, '')
      .replaceAll(' ', '-'),
  )
}
