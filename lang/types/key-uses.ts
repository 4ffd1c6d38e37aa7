import type { CallExpression, DeclaredKey, Expression, Logic, Scan } from '../ast.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { memoize } from '../lru.ts'
import type { CheckedProgram } from '../module/check.ts'
import type { Value } from '../value.ts'
import { flatten, type TreeNode } from '../walk.ts'
import type { Expressions } from './expressions.ts'
import { ANY, caseOf, declarationsOf, describe, fromDeclared, type Inferred, onlyString, without } from './inferred.ts'
import { describeKey, type Layouts, layoutOf, literalPart } from './key-layouts.ts'
import type { Operations } from './operations.ts'

interface Context {
  readonly program: CheckedProgram
  readonly literals: readonly Value[]
  readonly layouts: Layouts
  readonly expressions: Expressions
  readonly operations: Operations
}

/** Stands for a computed piece in the text of a key. No key contains this character. */
const HOLE = '\0'

const ID = /(^id|Id|_id)$/
/** Dates and times have a fixed length, so none is the beginning of another. */
const DATE = /((^|_)(date|day|month|time|at)|Date|Day|Month|Time|At)$/
const CURSOR = /(cursor|token|^after|^next|^last|^lastKey)$/i

/** The declarations whose keys a program returns, by themselves or as fields. */
const returnedKeys = memoize(({ program, expressions }: Context): ReadonlySet<DeclaredKey> => {
  const results = flatten(program.declaration.body).flatMap((node) =>
    node.type === 'return' && node.value ? [expressions.typeOf(node.value)] : [],
  )
  return new Set(
    results.flatMap((type) => [type, ...(caseOf(type, 'map')?.fields?.values() ?? [])].flatMap(declarationsOf)),
  )
})

/** Finds the keys and scans that disagree with the module's declarations. The program's types must have been inferred. */
export function checkKeyUses(context: Context): void {
  const nodes = flatten(context.program.declaration.body)
  // The latest assignment in source order is a good enough guess at what a variable holds.
  const assigned = new Map<string, Expression>()
  const resolve = (node: Expression) => (node.type === 'variable' && assigned.get(node.name)) || node
  const bounds = new Set(nodes.flatMap((node) => (node.type === 'scan' ? [node.from, node.to] : [])))
  for (const node of nodes) {
    const tested = testedForNull(node)
    const source = tested && !caseOf(context.expressions.typeOf(tested), 'null') ? resolve(tested) : undefined
    if (source?.type === 'call' && context.program.keys.has(source.name))
      context.operations.report(
        node.at,
        `a key is never null; to read its value, write get ${source.name}(…)`,
        'key-misuse',
      )
    if (node.type === 'put' && node.ttl !== null) checkText(resolve(node.ttl), false, context)
    if (node.type === 'assignment') {
      if (node.operator === '=' && node.steps.length === 0) assigned.set(node.name, node.value)
      else assigned.delete(node.name)
    } else if ('names' in node) for (const name of node.names) assigned.delete(name)
    else if (node.type === 'call' && !bounds.has(node)) checkCall(node, context)
    else if (node.type === 'logic') checkDefault(node, context)
    else if (node.type === 'scan') checkScan(node, resolve(node.prefix), context)
    else if ('key' in node) checkKey(resolve(node.key), context)
  }
}

/** Returns `x` for `x ?? y` and `x == null`. */
function testedForNull(node: TreeNode): Expression | undefined {
  if (node.type === 'logic' && node.operator === '??') return node.operands[0]
  return node.type === 'comparison' && node.right.type === 'constant' ? node.left : undefined
}

function checkCall(node: CallExpression, context: Context): void {
  const { program, layouts, expressions, operations } = context
  const builtin = expressions.builtinOf(node)
  if ((builtin === 'entry' || builtin === 'owned') && node.args[0]) checkKey(node.args[0], context)
  const types = node.args.map((arg) => expressions.typeOf(arg))
  const problem = (builtin === 'key' || builtin === 'keyPrefix') && layouts.misspelling(types, builtin === 'keyPrefix')
  if (problem) operations.report(node.at, problem, 'key-spelling')
  for (const [index, { name }] of program.keys.get(node.name)?.parameters.entries() ?? []) {
    const [whole] = declarationsOf(types[index] ?? ANY)
    if (whole && !/key$/i.test(name))
      operations.report(
        node.args[index]?.at ?? node.at,
        `this is a whole key of ${whole.name}, but ${node.name} expects only the part ${abbreviate(name)}`,
        'partial-key',
      )
  }
}

function checkDefault({ operator, operands: [read, fallback] }: Logic, { expressions, operations }: Context): void {
  if (operator !== '??' || read?.type !== 'get' || fallback === undefined) return
  const [stored = ANY, given = ANY] = [read, fallback].map((node) => without(expressions.typeOf(node), 'null'))
  const kinds = given.map(({ kind }) => ({ kind }))
  if (given !== ANY && given.length > 0 && operations.relations.restrict(stored, kinds).length === 0)
    operations.report(fallback.at, `the key holds ${describe(stored)}, but this default is ${describe(given)}`)
}

function checkKey(node: Expression, context: Context): void {
  const { program, expressions, operations } = context
  if (declarationsOf(expressions.typeOf(node)).length > 0) return
  if (expressions.builtinOf(node) === 'keyPrefix')
    operations.report(node.at, 'this is a prefix, not a key; use scan', 'key-misuse')
  checkText(node, false, context)
  if (node.type !== 'variable' || /(key|^name|^path)$/i.test(node.name)) return
  const isNamed = ({ name }: { readonly name: string }) => name === node.name
  const { isExported, parameters } = program.declaration
  const isPart = () => [...program.keys.values()].some((key) => key.parameters.some(isNamed))
  if (ID.test(node.name) || (isExported && parameters.some(isNamed) && isPart()))
    operations.report(
      node.at,
      `${abbreviate(node.name)} looks like a part of a key, but is used as a whole key`,
      'partial-key',
    )
}

/** Checks a key or prefix that is a string, a template or a concatenation. */
function checkText(node: Expression, isPrefix: boolean, { literals, layouts, expressions, operations }: Context): void {
  const textOf = (piece: Expression): string => {
    if (piece.type === 'template') return piece.texts.map(({ slot }) => literals[slot]).join(HOLE)
    if (piece.type === 'sum') return [piece.first, ...piece.terms.map(({ operand }) => operand)].map(textOf).join('')
    return onlyString(expressions.typeOf(piece)) ?? HOLE
  }
  const parts = textOf(node).split(/[/:]/)
  if (isPrefix && parts.at(-1) === '') parts.pop()
  const problem = layouts.misspelling(
    parts.map((part) => (part.includes(HOLE) ? ANY : literalPart(part))),
    isPrefix,
  )
  if (problem) operations.report(node.at, problem, 'key-spelling')
}

function checkScan(scan: Scan, source: Expression, context: Context): void {
  const { program, expressions, operations } = context
  const { prefix } = scan
  if (prefix.type === 'call' && program.indexes.has(prefix.name)) return
  const key = prefix.type === 'call' && program.keys.get(prefix.name)
  if (key) checkDeclaredScan(scan.isPage ? { ...scan, after: null } : scan, prefix, key, context)
  else if (declarationsOf(expressions.typeOf(prefix)).length > 0 || expressions.builtinOf(source) === 'key')
    operations.report(
      prefix.at,
      'this is a whole key, not a prefix; give scan the leading parts of a declared key, or use keyPrefix',
      'key-misuse',
    )
  else checkText(source, true, context)
}

function checkDeclaredScan(
  { from, to, after }: Scan,
  prefix: CallExpression,
  key: DeclaredKey,
  context: Context,
): void {
  const { layouts, expressions, operations } = context
  const layout = layoutOf(
    key,
    prefix.args.map((arg) => expressions.typeOf(arg)),
  )
  const other = layouts.matching(layout, true).find((each) => each !== key)
  if (other)
    operations.report(
      prefix.at,
      `this scan of ${key.name} can also meet the keys of ${describeKey(other)}`,
      'key-collision',
    )
  const partsOf = (node: Expression) => (node.type === 'call' && expressions.builtinOf(node) === 'key' ? node.args : [])
  const next = layoutOf(key)[layout.length] ?? ANY
  const name = abbreviate(key.parameters[prefix.args.length]?.name ?? '')
  for (const bound of [from, to].filter((node) => node !== null)) {
    const [first] = partsOf(bound)
    const isText = bound.type === 'literal' || bound.type === 'template' || expressions.builtinOf(bound) === 'str'
    const type = expressions.typeOf(first ?? bound)
    const isWrongKind = (first || isText) && type !== ANY && !caseOf(type, 'string') !== !caseOf(next, 'string')
    if (bound.type === 'variable' && CURSOR.test(bound.name) && returnedKeys(context).has(key))
      operations.report(
        bound.at,
        'this program returns a whole key as its cursor; continue with after, not from or to',
        'partial-key',
      )
    if (isWrongKind || declarationsOf(type).length > 0)
      operations.report(
        bound.at,
        `from and to take what follows the prefix; write key(${name}), where ${name} is ${describe(next)}`,
        'key-misuse',
      )
  }
  const bounds = [from, to].filter((node) => node !== null)
  if (!bounds.some(({ at }) => operations.findings.has(at)))
    checkTextBounds(
      bounds.map((bound) => ({ at: bound.at, parts: partsOf(bound)[0] ? partsOf(bound) : [bound] })),
      key.parts.slice(layout.length),
      context,
    )
  if (after === null) return
  const { length } = partsOf(after)
  if ((length > 0 && length <= layout.length) || declarationsOf(expressions.typeOf(after)).some((each) => each !== key))
    operations.report(after.at, `after takes a whole key of ${key.name}`, 'key-misuse')
  else if (after.type === 'variable' && ID.test(after.name))
    operations.report(after.at, `after takes a whole key of ${key.name}`, 'partial-key')
}

/**
 * A text that further parts follow is compared together with the `/` after it, so `1.2/` sorts after `1.2.1`. `rest`
 * holds the key's parts after the prefix.
 */
function checkTextBounds(
  bounds: readonly { readonly at: number; readonly parts: readonly Expression[] }[],
  rest: DeclaredKey['parts'],
  { expressions, operations }: Context,
): void {
  const mayMisorder = (type: Inferred) => {
    const { values } = caseOf(type, 'string') ?? { values: type === ANY ? undefined : [] }
    return values === undefined || [...values].some((text) => /[\0-/]/.test(text))
  }
  for (const { at, parts } of bounds)
    for (const [index, node] of parts.slice(0, rest.length - 1).entries()) {
      const part = rest[index]
      if (typeof part !== 'object' || DATE.test(part.name) || !mayMisorder(fromDeclared(part.type))) continue
      if (index === parts.length - 1 && !mayMisorder(expressions.typeOf(node))) continue
      const sentence = `a range on the text ${abbreviate(part.name)} can return the wrong rows, because "a/…" sorts after "a-b/…" and "a.b/…"; make it the last part of the key, or give all its values the same length`
      return void operations.report(at, sentence, 'text-range')
    }
}
