import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import ts from 'typescript'
import { expect, onTestFinished, test } from 'vitest'
import { openApiOf } from '../../client/cli/modules/openapi.ts'
import { typeScriptOf } from '../../client/cli/modules/typescript.ts'
import type { Block, ModuleNode, Statement } from '../../lang/ast.ts'
import { writeJson } from '../../lang/json/write.ts'
import { checkModule } from '../../lang/module/check.ts'
import { compileModule } from '../../lang/module/module.ts'
import { outline } from '../../lang/module/outline.ts'
import { ResolvedModule } from '../../lang/module/resolve.ts'
import { ModuleSource } from '../../lang/module/source.ts'
import { parseShape, treeOf } from '../../lang/parse/parse.ts'
import { scan } from '../../lang/parse/scan.ts'
import { checkTypes } from '../../lang/types/check.ts'
import { Expressions } from '../../lang/types/expressions.ts'
import { ANY, type Inferred } from '../../lang/types/inferred.ts'
import { flatten } from '../../lang/walk.ts'
import { ROOT } from '../docs/blocks.ts'
import { compilerOptions, formatDiagnostics } from '../docs/snippets.ts'
import { responseChecker } from '../support/openapi.ts'
import { Random } from '../support/random.ts'
import { rounds } from '../support/rounds.ts'
import { agree, compileTree, runProduction } from './agree.ts'
import { Choices } from './choices.ts'
import { layOut } from './print.ts'
import { randomState } from './random-value.ts'

const TYPES = 'module m; type S = "a" | "b"; type R = {n: int, s: S, o: string?, l: [float]};'
const KEYS = 'key row("row", id: string): R; key tally("tally", id: string): int;'
const PARAMETERS = 'e: S, n: int, o: int?, s: string, t: string?, c: bool, r: R, q: R?, l: [int], m: {[string]: int}'
const HELPERS =
  'program need(c: bool) { if !c { abort 0; } } program same(r: R): R { return r; } program drop() { delete scan row(); }'
/** Result types, each with the symbol that usually produces such a value. */
const RESULTS = [
  ['float?', 'I'],
  ['S', 'T'],
  ['R', 'U'],
  ['[int]', 'L'],
  ['{[string]: int}', 'M'],
] as const

/** A grammar of programs that are nearly right. `V` holds values of every type, and `X` is any expression. */
const GRAMMAR: Readonly<Record<string, readonly string[]>> = Object.fromEntries(
  Object.entries({
    V: '_a~_b',
    P: 'o~t~q~_a~_b~r.o~q?.o~m[s]~_a.n~_r.o',
    I: '1~2.5~n~o~V~r.n~q.n~q?.n~m[s]~m.a~V.n~V[0]~(I + I)~(I * I)~(-I)~(I ?? I)~len(L)~sum(L)~max(I, I)~round(I)~abs(I)~(I - I)~(I / 2)~(I % 2)~(C ? I : I)~(get tally(T))~(version row(T))~(expires row(T))~(revision row(T))~entry(row(T))?.value.n',
    T: '"a"~"b"~s~t~V~r.s~r.o~q.o~_r.o~(T + T)~(T ?? T)~str(I)~upper(T)~$"{P}"~slice(T, I)~join(keys(M), T)~e~caller()~entry(row(T))?.owner',
    L: 'l~V~_l~[]~r.l~[I, I]~(L + L)~append(L, I)~sort(L)~values(M)~remove(L, P)~[I for V in L if C]~sort([U, U], "n")~[x.n for _, x in scan row() after t]~values(U)~reverse(L)~unique(L)',
    M: 'm~V~{}~{n: I}~{(T): I}~set(M, T, I)~unset(M, T)~merge(M, M)',
    U: 'r~q~V~_r~same(U)~{n: I, s: T, l: L}~(U ?? U)~(get row(T))~(get row(s) ?? U)~merge(U, {n: I})',
    C: 'c~V~P == null~P != null~P != null~(C && C)~(C || C)~!(C)~I < I~(P ?? 0) > 0~(P ?? 1) <= 1~(V ?? false)~T == T~P == P~s in m~T in ["a", "b"]~type(V) == "int"~type(V) == "string"~exists row(T)~contains(L, I)',
    X: 'null~I~T~L~M~U~(C)~(C ? X : X)',
    // `K` establishes a fact and relies on it, and `W` may invalidate the fact in between.
    K: 'if m[s] != null { W W put "k" m[s] * 2; }~if r.o != null { W W put "k" len(r.o); }~_a = 1; for n in l { put "k" _a * 2; W W }~_b = _a != null; W if _b { put "k" _a; }~if exists row(s) { W W put "k" (get row(s)).n; }~if expires row(s) != null { W put "k" 2 * expires row(s); }~_a = get row(s); W if _a != null { put "k" 2 * version row(s); }~if exists row(s) { for n in l { put "k" (get row(s)).n; W } }~_q = get "none" ?? U; put "k" _q.n;~if r.o != null { for n in l { put "k" len(r.o); W } }',
    W: '_a = P;~r.o = t;~s = "n";~m = {};~r = q ?? r;~m[T] = o;~_a = X;~delete row(T);~drop();~put row(T) U;~e = T;',
    B: 'V = X;~V = X;~V = I;~V = T;~o = I;~t = T;~s = T;~V += X;~V.n = X;~V[T] += I;~m[T] = I;~m = M;~r.o = T;~_r.o = T;~_r.l += L;~_r = U;~_l = append(_l, I);~put "k" X;~if C { B B }~if C { B } else { B }~if P == null { P = X; }~for V in L { B if C { break; } B }~for s, V in M { B if C { continue; } B }~if c { need(C); B }~W~r = U;~l = L;~n -= I;~r.l = L;~_a = row(T); put _a X;~put tally(T) I;~for _k, V in scan row() { B put _k V; }~if c && t == null { A }',
    A: 'abort T;~abort {code: T};~e = "other"; abort e;~for e in keys(m) { abort {code: e}; }~abort C ? e : "x";~abort X;',
  }).map(([symbol, forms]) => [symbol, forms.split('~')]),
)

function expand(symbol: string, random: Random, depth = 3): string {
  const isMistake = 'ITLMU'.includes(symbol) && depth > 0 && random.chance(0.05)
  const forms = GRAMMAR[isMistake ? 'X' : symbol] ?? []
  const form = random.pick(depth > 0 ? forms : forms.slice(0, 4))
  return form.replace(/\b[A-Z]\b/g, (inner) => expand(inner, random, depth - 1)).replace('q?.o = ', 'q.o = ')
}

/** A record's undeclared fields have the type `any`, so even this grammar can produce it. */
function hasAny(type: Inferred): boolean {
  return (
    type === ANY ||
    type.some(({ declared, of = [], fields }) => !declared && [of, ...(fields?.values() ?? [])].some(hasAny))
  )
}

/** Removes the innermost statement that contains the token `at`. */
function withoutStatement(block: Block, at: number): Block {
  const index = block.findLastIndex((node) => node.at <= at)
  const node = block[index]
  const inside = (body: Block) => at >= (body[0]?.at ?? Number.POSITIVE_INFINITY)
  let changed: Statement | undefined
  if (node?.type === 'for' && inside(node.body)) changed = { ...node, body: withoutStatement(node.body, at) }
  else if (node?.type === 'if' && inside(node.otherwise))
    changed = { ...node, otherwise: withoutStatement(node.otherwise, at) }
  else if (node?.type === 'if' && inside(node.branches[0]!.body))
    changed = { ...node, branches: node.branches.map((one) => ({ ...one, body: withoutStatement(one.body, at) })) }
  return block.toSpliced(index, 1, ...(changed ? [changed] : []))
}

/** Deletes statements from a module's last program until it has no finding and no `any`. */
function accepted(text: string) {
  const { shape, literals } = scan(text)
  let tree = treeOf(parseShape({ type: 'parse', shape })) as ModuleNode
  const { infer } = Expressions.prototype
  let untyped: number | undefined
  Expressions.prototype.infer = function (node, scope) {
    const type = infer.call(this, node, scope)
    const isHarmless = flatten([node]).some((part) =>
      part.type === 'call'
        ? ['need', 'drop'].includes(part.name)
        : part.type === 'literal' && literals[part.slot] === 'none',
    )
    if (hasAny(type) && !isHarmless) untyped ??= node.at
    return type
  }
  try {
    for (;;) {
      untyped = undefined
      const module = new ResolvedModule(tree, literals)
      const programs = checkModule(module)
      const at = checkTypes(programs, literals)[0]?.at ?? untyped
      const main = tree.programs.at(-1)!
      if (at === undefined) {
        const codes = outline(module, programs, new ModuleSource(''), literals).flatMap(({ abortCodes }) => abortCodes)
        return { ...layOut(tree, literals, null), nodes: flatten(main.body).length, codes }
      }
      tree = { ...tree, programs: tree.programs.with(-1, { ...main, body: withoutStatement(main.body, at) }) }
    }
  } finally {
    Expressions.prototype.infer = infer
  }
}

function randomArguments(random: Random) {
  const maybe = <T>(value: T) => (random.chance(0.5) ? value : null)
  const record = () =>
    new Map(Object.entries({ l: maybe([1.5]) ?? [], n: 2n, o: maybe('c'), s: random.pick(['a', 'b']) }))
  const simple = { e: 'a', n: 1n, o: maybe(0n), s: random.pick(['a', 'n']), t: maybe('b'), c: random.chance(0.5) }
  const m = new Map(Object.entries(maybe({ a: 1n, c: 2n }) ?? {}))
  return new Map(Object.entries({ ...simple, r: record(), q: maybe(record()), l: maybe([3n, 1n, 2n]) ?? [], m }))
}

test('a program without any that passes the checker has no type errors, and its results and abort codes fit the generated types', () => {
  const described = compileModule(
    TYPES + RESULTS.map(([type], n) => `export program p${n}(): ${type} { abort 0; }`).join(''),
  )
  const contradiction = responseChecker(openApiOf(described))
  const results = new Set<string>()
  const programs = rounds(1_000, 50)
  let [nodes, commits] = [0, 0]
  for (let seed = 1; seed <= programs; seed += 1) {
    const random = new Random(seed)
    const n = seed % RESULTS.length
    const [type, symbol] = RESULTS[n]!
    const body = Array.from({ length: 12 }, () => expand(random.chance(0.25) ? 'K' : 'B', random)).join(' ')
    const abort = `if c && q == null && o == null { ${expand('A', random, 2)} }`
    const ends = Array.from({ length: 4 }, () => `return ${expand(symbol, random, 2)};`).join(' ')
    const laidOut = accepted(
      `${TYPES} ${KEYS} ${HELPERS} export program main(${PARAMETERS}): ${type} { _a = o; _b = s; _r: R = r; _l: [float] = l; _q: R? = q; put row("a") r ttl 1h; ${body} ${abort} ${ends} abort 0; }`,
    )
    const program = compileTree(laidOut)
    const state = randomState(new Choices((bound) => random.below(bound)))
    nodes += laidOut.nodes
    for (let run = 0; run < 12; run += 1) {
      const given = { ...laidOut, state, parameters: randomArguments(random), nowMs: 0 }
      const outcome = runProduction(() => program, given, null)
      const marked = laidOut.tokens.map((token, at) =>
        outcome.type === 'error' && outcome.at === at ? `^${token}` : token,
      )
      expect(
        agree(given, null, () => program),
        `seed ${seed}: ${marked.join(' ')}`,
      ).not.toBe('type_error')
      if (outcome.type === 'error') continue
      if (outcome.result.status === 'aborted') {
        const { value } = outcome.result
        const code = value instanceof Map ? value.get('code') : value
        if (typeof code === 'string' && !laidOut.codes.includes(null))
          expect(laidOut.codes, `seed ${seed}`).toContain(code)
        continue
      }
      commits += 1
      const value = writeJson(outcome.result.value)
      const response = {
        status: 200,
        contentType: 'application/json',
        body: `{"status":"committed","revision":1,"value":${value}}`,
      }
      expect(contradiction({ method: 'POST', url: `/v1/call/m.p${n}`, ...response })).toBeNull()
      results.add(`void (${value} satisfies Awaited<ReturnType<ReturnType<typeof mClient>['p${n}']>>)`)
    }
  }
  expect(nodes / programs).toBeGreaterThan(50)
  expect(commits / programs).toBeGreaterThan(6)

  const directory = mkdtempSync(join(tmpdir(), 'decree-soundness-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const file = join(directory, 'results.mts')
  writeFileSync(file, [typeScriptOf(described), ...results].join('\n'))
  const paths = { decree: [join(ROOT, 'client/index.ts')] }
  const compiled = ts.createProgram([file], compilerOptions({ noEmit: true, rootDir: undefined, paths }))
  expect(formatDiagnostics(ts.getPreEmitDiagnostics(compiled, compiled.getSourceFile(file)))).toEqual([])
}, 600_000)
