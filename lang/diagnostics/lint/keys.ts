import type { Expression, Literal, Put, Scan, Sum } from '../../ast.ts'
import { builtins } from '../../builtins/index.ts'
import type { TreeNode } from '../../walk.ts'
import { abbreviate } from '../abbreviate.ts'
import { codeOf } from './code-of.ts'
import type { Context } from './rule.ts'

/** Detects common mistakes in key expressions and scan ranges. */
export function keys(node: TreeNode, context: Context): void {
  if (node.type === 'sum') partialKey(node, context)
  if (node.type === 'put') ambiguousCall(node, context)
  if (node.type !== 'scan') return
  wildcard(node, context)
  if (node.prefix.type !== 'literal') return
  for (const bound of [node.from, node.to]) repeatedPrefix(node.prefix, bound, context)
  if (node.after?.type === 'literal') missingPrefix(node.prefix, node.after, context)
}

/** Detects a computed key without parentheses, as in `get "user/" + $id`. */
function partialKey({ first: read, terms: [next] }: Sum, context: Context): void {
  if (next?.operator !== '+' || (read.type !== 'get' && read.type !== 'version' && read.type !== 'expires')) return
  const values = read.key.type === 'variable' ? context.variables.get(read.key.name) : [read.key]
  const key = values?.length === 1 ? values[0] : undefined
  if (key?.type !== 'literal') return
  context.suspect(read.at, (literals) => {
    const name = String(literals[key.slot])
    if (!endsWithSeparator(name)) return undefined
    const prefix = codeOf(read.key, literals)
    const rest = codeOf(next.operand, literals)
    return `this reads the key "${abbreviate(name)}" and adds ${rest} to its value; write ${read.type} (${prefix} + ${rest})`
  })
}

/** A note prevents a deployment, so `ambiguousCall` leaves out the functions whose names older modules may use for variables. */
const LIKELY_VARIABLES = 'log first addDays addMonths mulDiv allocate weekday daysBetween monthsBetween'.split(' ')

/**
 * Warns about `put f(id) -1` and `put f(id) [1]`. The user probably meant to call `f`, but the parser takes the
 * variable `f` as the key and the rest as the value. A space before the parenthesis suppresses the warning.
 */
function ambiguousCall({ key, value }: Put, context: Context): void {
  if (key.type !== 'variable' || (value.type !== 'sum' && value.type !== 'path')) return
  const { name, at } = key
  const isFunction = builtins.has(name) && !LIKELY_VARIABLES.includes(name)
  if (!isFunction && !context.scope?.programs.has(name) && !context.scope?.keys.has(name)) return
  const call = `${name}(`
  context.suspect(at, (_, source) => {
    if (!source.includes(call) || source.token(at) !== name || !source.token(at + 1).startsWith('(')) return undefined
    return `this writes to the key in the variable ${abbreviate(name)}; to call the function, write put (${abbreviate(name)}(...)) value, or else add a space before "("`
  })
}

/** Detects a wildcard in a scan prefix, as in `scan "user/*"`. */
function wildcard({ prefix }: Scan, context: Context): void {
  const last = prefix.type === 'template' ? prefix.texts.at(-1) : prefix
  if (last?.type !== 'literal') return
  context.suspect(prefix.at, (literals) => {
    const text = String(literals[last.slot])
    return /[^*%]\*$|[^*%\d]%$/.test(text)
      ? `scan takes a prefix, not a pattern; remove the ${text.slice(-1)}`
      : undefined
  })
}

/** Detects a bound that repeats the prefix, as in `scan "sale/" from "sale/02"`. */
function repeatedPrefix(prefix: Literal, bound: Expression | null, context: Context): void {
  const first = bound?.type === 'sum' ? bound.first : bound?.type === 'template' ? bound.texts[0] : bound
  if (first?.type !== 'literal') return
  context.suspect(first.at, (literals) => {
    const start = String(literals[prefix.slot])
    if (!endsWithSeparator(start) || !String(literals[first.slot]).startsWith(start)) return undefined
    return `from and to take what comes after the prefix; leave out "${abbreviate(start)}" here`
  })
}

/**
 * Detects an `after` key that lacks the prefix, as in `scan "event/" after "2026-03-01"`. An empty string is allowed,
 * because it means no bound.
 */
function missingPrefix(prefix: Literal, after: Literal, context: Context): void {
  context.suspect(after.at, (literals) => {
    const start = String(literals[prefix.slot])
    const key = literals[after.slot]
    if (typeof key !== 'string' || key === '' || key.startsWith(start)) return undefined
    return `after takes a whole key, unlike from and to, but this key does not begin with the prefix ${codeOf(prefix, literals)}`
  })
}

function endsWithSeparator(key: string): boolean {
  return key.endsWith('/') || key.endsWith(':')
}
