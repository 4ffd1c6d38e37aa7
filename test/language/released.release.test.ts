import { readFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import fc from 'fast-check'
import * as ohm from 'ohm-js'
import { describe, expect, test } from 'vitest'
import { builtins } from '../../lang/builtins/index.ts'
import { grammar } from '../../lang/parse/grammar.ts'
import { isModule } from '../../lang/parse/header.ts'
import { reservedWords } from '../../lang/parse/words.ts'
import { readCases } from '../conformance/read-cases.ts'
import { rounds } from '../support/rounds.ts'
import { arbitraryFrom, type Choices } from './choices.ts'
import { tokensOf } from './examples.ts'
import { mutated, mutations } from './mutate.ts'
import { randomCase, randomCases } from './random-tree.ts'

/**
 * The grammars of earlier releases. Existing programs must keep their meaning, so if an old grammar accepts a program,
 * the current grammar must produce the same tree.
 *
 * An old program may use a name that has since become a keyword. To test this, we replace identifiers with the keywords
 * in `newer`, which were added after the release. The release's own keywords (`words`) are left unchanged.
 */
const RELEASES = [
  { file: '1.ohm', newer: ['ttl', 'expires'], words: ['after', 'limit'] },
  { file: '2.ohm', newer: ['from', 'to', 'reverse', 'break', 'keep'], words: ['after', 'limit', 'ttl', 'expires'] },
  {
    file: '3.ohm',
    newer: ['continue', 'module', 'export', 'program', 'key'],
    words: ['after', 'limit', 'ttl', 'expires', 'from', 'to', 'reverse', 'break', 'keep'],
  },
  {
    file: '4.ohm',
    newer: ['page', 'index', 'unique', 'of'],
    words: ['after', 'limit', 'ttl', 'expires', 'from', 'to', 'reverse', 'break', 'keep', 'continue'],
  },
  {
    file: '5.ohm',
    newer: ['groups', 'columns', 'offset', 'count'],
    words: ['after', 'limit', 'ttl', 'expires', 'from', 'to', 'reverse', 'break', 'keep', 'continue', 'page'],
  },
  // The grammar of 0.6.0 to 0.8.0. `import` is only a likely candidate for a newer keyword.
  {
    file: '6.ohm',
    newer: ['import', 'const', 'try', 'catch'],
    words: [
      'after',
      'limit',
      'ttl',
      'expires',
      'from',
      'to',
      'reverse',
      'break',
      'keep',
      'continue',
      'page',
      'groups',
      'columns',
      'offset',
    ],
  },
].map(({ file, newer, words }) => {
  const grammar = ohm.grammar(readFileSync(new URL(`./released/${file}`, import.meta.url), 'utf8'))
  return { file, newer, words, read: parserFor(grammar) }
})
type Release = (typeof RELEASES)[number]

type Tree = string | readonly Tree[]

/**
 * Whether a parse tree node is just a wrapper, such as a repetition or an optional part. Wrappers are replaced by their
 * children before trees are compared.
 */
function isTransparent(node: ohm.Node): boolean {
  return node.isIteration() || ['Key', 'PlainKey', 'Clauses', 'Pair_long'].includes(node.ctorName)
}

/**
 * Creates a parser for the given grammar. The parser returns null on a syntax error. Otherwise it returns a tree of
 * rule names, with tokens as leaves.
 */
function parserFor(of: ohm.Grammar): (text: string, rule?: string) => Tree | null {
  const semantics = of.createSemantics()
  const trees = (nodes: readonly ohm.Node[]): readonly Tree[] =>
    nodes.flatMap((node) => (isTransparent(node) ? trees(node.children) : [node.tree()]))
  semantics.addOperation<Tree>('tree', {
    _terminal() {
      return this.sourceString
    },
    _nonterminal(...children) {
      // The current grammar wraps `;` in a `Stop` rule, but older grammars do not. Unwrap it so that the trees match.
      if (this.ctorName === 'Stop') return this.sourceString
      // Treat a lexical rule as a single token. In Ohm, the names of these rules start with a lowercase letter.
      if (/^[a-z]/.test(this.ctorName)) return [this.ctorName, this.sourceString]
      // Omit empty children. The current grammar has optional parts that older grammars lack, and an unused optional
      // part must not make the trees differ.
      return [this.ctorName, ...trees(children).filter((child) => child.length > 0)]
    },
  })
  return (text, rule) => {
    const match = of.match(text, rule)
    return match.succeeded() ? semantics(match).tree() : null
  }
}

const parseCurrent = parserFor(grammar)
/** Caches the current grammar's parse trees, because the tests parse some programs more than once. */
const currentTrees = new Map<string, Tree | null>()

/**
 * Asserts that the current grammar and an earlier release's grammar parse `text` to the same tree.
 *
 * Skips the check and returns false in two cases:
 * - The old grammar rejects the text.
 * - The old grammar parses `expires(x)` as a function call. There was no such function, so the program never worked.
 */
function keepsItsTree({ read }: Release, text: string): boolean {
  const tree = read(text)
  if (tree === null || JSON.stringify(tree).includes('["Call",["name","expires"]')) return false
  const today = currentTrees.get(text) ?? parseCurrent(text)
  currentTrees.set(text, today)
  if (!isDeepStrictEqual(today, tree)) expect({ text, tree: today }).toEqual({ text, tree })
  expect(isModule(text), text).toBe(false)
  return true
}

const KEY_OPERATORS: ReadonlySet<string> = new Set(['get', 'put', 'delete', 'exists', 'version', 'revision', 'scan'])

/** Renames the program's variables, members and labels, cycling through `names`. */
function renamed({ words }: Release, text: string, names: readonly string[]): string {
  const tokens = tokensOf(text)
  return tokens
    .map((token, index) => {
      const isName = /^[A-Za-z_]/.test(token) && !reservedWords.has(token) && !builtins.has(token)
      const isCalled = tokens[index + 1] === '(' && !KEY_OPERATORS.has(tokens[index - 1] ?? '')
      return isName && !isCalled && !words.includes(token) ? (names[index % names.length] ?? token) : token
    })
    .join(' ')
}

describe.each(RELEASES)('the current grammar, compared with the released grammar $file', (release) => {
  const { newer } = release
  const mixed = [...newer, ...newer.slice(1)]

  test('parses the test cases identically when newer keywords are used as names', { timeout: 120_000 }, () => {
    const texts = [...readCases().values()]
      .flat()
      .filter(({ program, outcome }) => program.length <= 1_000 && outcome.type !== 'uncompiled')
      .flatMap(({ program }) =>
        [...newer.map((name) => [name]), mixed].map((names) => renamed(release, program, names)),
      )
    // If a program has no identifiers, all its renamed versions are identical. Check each distinct text only once.
    const kept = new Map([...new Set(texts)].map((text) => [text, keepsItsTree(release, text)]))
    expect(texts.filter((text) => kept.get(text)).length).toBeGreaterThan(1_000)
  })

  test('parses random programs identically', { timeout: 120_000 }, () => {
    let count = 0
    const numRuns = rounds(300, 50)
    fc.assert(
      fc.property(randomCases(false, 30), ({ tokens }) => {
        if (keepsItsTree(release, renamed(release, tokens.join(' '), mixed))) count += 1
      }),
      { numRuns },
    )
    expect(count).toBeGreaterThan(numRuns / 10)
  })

  test('parses mutated programs identically', { timeout: 120_000 }, () => {
    let count = 0
    const numRuns = rounds(1_000, 150)
    const texts = arbitraryFrom((choices: Choices) => {
      const text = renamed(release, randomCase(choices, false, 12).tokens.join(' '), mixed)
      return mutated(choices, text.split(' '), choices.pick(mutations))
    })
    fc.assert(
      fc.property(texts, (text) => {
        if (keepsItsTree(release, text)) count += 1
      }),
      { numRuns },
    )
    expect(count).toBeGreaterThan(numRuns / 20)
  })
})

test.each([
  'ttl = 1; expires = 2; return ttl + expires;',
  'from = 1; to = from; break = to; reverse = [break]; keep = reverse[0] - 1; return keep;',
  'x = scan from after to limit reverse; y = scan "a" after reverse; for break in from { break = break.from; }',
  'put from to; put "a" reverse; get keep; delete break; x = [exists to, {to: from, break: reverse}];',
  'put ttl ttl; put expires expires; put expires (ttl); put ttl (expires);',
  'put "a" expires; put "a" -ttl; put "a" ttl - 1; put "a" ttl[0].ttl;',
  'get ttl; get expires; delete ttl; delete expires; x = [get expires, version expires, exists ttl];',
  'x = scan expires after expires limit expires; y = scan ttl after ttl limit ttl;',
  'put "a" scan "b" after expires limit ttl; put "a" scan ttl limit expires;',
  'for ttl, expires in expires { expires = ttl.expires; }',
  'if expires { } else if ttl { } x = {ttl: expires, expires: ttl}; return $ttl ?? $expires;',
  'module = 1; export = module; program = export; continue = program; for continue in continue { int = continue; }',
  'put key(id) -1; put key(id) [0]; put key (id); put key(id).a; put key(id) [0] - 1;',
  'x = scan key after (a) limit (1); y = a ?? b; for a in b { } return "{a} \'b\' }";',
])('%s', (text) => {
  for (const release of RELEASES) expect(keepsItsTree(release, text)).toBe(true)
})

test.each([
  'x = scan "a" from page to (page) after page limit (page); y = scan page from (1); return page in (y);',
  'put page f(1); put page (page); put "a" page ttl (5); put f(page) page(1); put page page; page(1);',
  'x = scan "a" after page reverse limit (1); y = [page for page in page if (page)]; z = scan "a" to page after (1);',
  'if page { } index = of; unique(index); unique = index; for index, of in unique { }',
])('page remains a name in %s', (text) => {
  expect(keepsItsTree(RELEASES[3] as Release, text)).toBe(true)
})

test.each(['count', 'sum', 'groups', 'columns', 'offset'])('%s remains a name in a module of 0.5.0', (word) => {
  const text = `module W; type W = {W: int}; key W("k", W: int): W; index W of W(W);
    export program W(W: int): W {
      W = scan W(W) from W to W after W reverse limit W; W = page W(W) after W limit W; W = page W (W) limit (W);
      put W W; put W(W) W ttl W; put W scan W; W = expires W; W = scan W from expires W limit W; W(W);
      for W, W in scan W { W.W = get W(W).W; } delete scan W(W); return [W for W in scan W if W];
    }`.replaceAll('W', word)
  const tree = (RELEASES[4] as Release).read(text, 'Module')
  expect(tree).not.toBeNull()
  expect(parseCurrent(text, 'Module')).toEqual(tree)
})
