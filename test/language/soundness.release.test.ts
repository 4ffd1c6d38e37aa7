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
import { expand, HELPERS, KEYS, PARAMETERS, RESULTS, TYPES } from './typed-grammar.ts'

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
  const z = new Map(Object.entries(random.pick<object>([{ k: 'x', n: 1n }, { k: 'z', n: 'a' }, { n: 2n }])))
  const m = new Map(Object.entries(maybe({ a: 1n, c: 2n }) ?? {}))
  return new Map(Object.entries({ ...simple, r: record(), q: maybe(record()), l: maybe([3n, 1n, 2n]) ?? [], m, z }))
}

test('a program without any that passes the checker has no type errors, and its results and abort codes fit the generated types', () => {
  const described = compileModule(
    TYPES + RESULTS.map(([type], n) => `export program p${n}(): ${type} { abort 0; }`).join(''),
  )
  const contradiction = responseChecker(openApiOf(described))
  const results = new Set<string>()
  const programs = rounds(1_000, 50)
  let nodes = 0
  let commits = 0
  for (let seed = 1; seed <= programs; seed += 1) {
    const random = new Random(seed)
    const n = seed % RESULTS.length
    const [type, symbol] = RESULTS[n]!
    const body = Array.from({ length: 12 }, () => expand(random.chance(0.25) ? 'K' : 'B', random)).join(' ')
    const abort = `if c && q == null && o == null { ${expand('A', random, 2)} }`
    const ends = Array.from({ length: 4 }, () => `return ${expand(symbol, random, 2)};`).join(' ')
    const laidOut = accepted(
      `${TYPES} ${KEYS} ${HELPERS} export program main(${PARAMETERS}): ${type} { _a = o; _b = s; _r: R = r; _l: [float] = l; _q: R? = q; _z: Z = z; put row("a") r ttl 1h; ${body} ${abort} ${ends} abort 0; }`,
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
