// Warnings about well-typed code. See "Heuristics of the checker and the editor" in docs/internals/clients.md.
import type { Expression, Product } from '../ast.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { DataFlow } from '../diagnostics/lint/data-flow.ts'
import { alternativesOf } from '../diagnostics/lint/durations.ts'
import type { CheckedProgram } from '../module/check.ts'
import type { Value } from '../value.ts'
import { childrenOf, flatten, type TreeNode } from '../walk.ts'
import type { Expressions, Summary } from './expressions.ts'
import { caseOf } from './inferred.ts'
import type { Operations } from './operations.ts'

/** A program whose types have been inferred. */
interface Checked {
  readonly program: CheckedProgram
  readonly callees: ReadonlyMap<string, Summary>
  readonly literals: readonly Value[]
  readonly expressions: Expressions
  readonly operations: Operations
}

export function checkLikelyMistakes(checked: Checked): void {
  const nodes = flatten(checked.program.declaration.body)
  checkUnusedChanges(nodes, checked)
  checkTimesAsTtls(nodes, checked)
  checkEarlyDivisions(nodes, checked)
}

/** Finds `w.level = levelOf(w);` as the last use of `w`. The rule `lost-change` counts that call as a use. */
function checkUnusedChanges(nodes: readonly TreeNode[], { program, callees, expressions, operations }: Checked): void {
  const programs = new Map(Array.from(callees, ([name, { declaration }]) => [name, declaration]))
  const flow = new DataFlow(program.declaration.body, { ...program, programs })
  const repeated = new Set(flow.changes.filter(({ isRepeated }) => isRepeated).map(({ assignment }) => assignment))
  for (const assignment of nodes.filter((node) => node.type === 'assignment')) {
    const { name, steps, value, at } = assignment
    const uses = flow.uses.get(name) ?? []
    const isRead = uses.some(({ statement, from, to }) => statement !== assignment && from <= at && at <= to)
    if (isRead || !uses.some(({ statement }) => statement === assignment)) continue
    // Otherwise, the statement may be there for a helper that stores or validates the record.
    const isPointless =
      (steps.length > 0 && !repeated.has(assignment)) ||
      flatten([value]).every((node) => node.type !== 'call' || callees.get(node.name)?.needsUse !== false)
    if (isPointless && (steps.length > 0 || caseOf(expressions.typeOf(value), 'map')))
      operations.report(
        at,
        `${abbreviate(name)} is a copy, and is not stored or used after this change`,
        'unused-change',
      )
  }
}

const TIME_FUNCTIONS = ['now', 'time', 'addDays', 'addMonths']
const TIME_NAME = /([a-z]At|_at)(Ms|_ms)?$/

function checkTimesAsTtls(nodes: readonly TreeNode[], { expressions, operations }: Checked): void {
  /** For each variable, whether all of its assignments so far have left a time in it. */
  const variables = new Map<string, boolean>()
  const isTime = (node: Expression): boolean => {
    if (caseOf(expressions.typeOf(node), 'string')) return false
    if (node.type === 'logic' || node.type === 'conditional') return alternativesOf(node).some(isTime)
    if (node.type === 'variable') return variables.get(node.name) ?? TIME_NAME.test(node.name)
    if (node.type === 'path') return TIME_NAME.test(lastName(node))
    if (node.type !== 'sum') return node.type === 'expires' || TIME_FUNCTIONS.includes(expressions.builtinOf(node))
    const operands = [node.first, ...node.terms.map(({ operand }) => operand)]
    const maySubtractTime =
      operands.some(({ type }) => type === 'unary') ||
      node.terms.some(({ operator, operand }) => operator === '-' && operand.type !== 'literal')
    return !maySubtractTime && operands.some(isTime)
  }
  for (const node of nodes) {
    if (node.type === 'assignment' && node.operator !== '+=')
      variables.set(node.name, variables.get(node.name) !== false && node.operator === '=' && isTime(node.value))
    if (node.type === 'put' && node.ttl !== null && isTime(node.ttl))
      operations.report(node.ttl.at, 'a ttl is a duration, but this is a point in time; subtract now()', 'time-as-ttl')
  }
}

/** Matches a name whose words are separated by underscores. */
const RATIO_NAME = /^(percent|pct)(_|$)|(^|_)(percent|percentage|pct|permille|ppm|bps|basis_points|rate|discount|vat)$/i

/** Finds `total * (percent / 100)`. Without the name, `price * (units / 100)` could be meant to charge for whole hundreds. */
function checkEarlyDivisions(nodes: readonly TreeNode[], { literals, expressions, operations }: Checked): void {
  const intOf = (node: TreeNode | null) => {
    const value = node?.type === 'literal' ? literals[node.slot] : undefined
    return typeof value === 'bigint' ? value : undefined
  }
  const isRatio = (node: TreeNode | null): boolean =>
    node?.type === 'sum'
      ? childrenOf(node).some(isRatio)
      : RATIO_NAME.test(lastName(node).replace(/(?<=[a-z])(?=[A-Z])/g, '_'))
  const products = nodes.filter((node): node is Product => node.type === 'product')
  /** The divisor of each ratio, by the token of its division. The type of an int has that token as its `hazard`. */
  const divisors = new Map<number | undefined, bigint>()
  for (const { first, terms } of products) {
    const [term] = terms
    const divisor = term?.operator === '/' ? intOf(term.operand) : undefined
    if (divisor !== undefined && divisor >= 100n && isRatio(first)) divisors.set(term?.at, divisor)
  }
  for (const product of products) {
    const { first, terms } = product
    if (!caseOf(expressions.typeOf(product), 'int') || !terms.some(({ operator }) => operator === '*')) continue
    const factors = [first, ...terms.flatMap(({ operator, operand }) => (operator === '*' ? operand : []))]
    for (const at of [terms[0]?.at, ...factors.map((factor) => caseOf(expressions.typeOf(factor), 'int')?.hazard)]) {
      const divisor = divisors.get(at)
      // Multiplying by the divisor rounds on purpose.
      if (at === undefined || divisor === undefined || factors.some((factor) => intOf(factor) === divisor)) continue
      operations.report(
        at,
        'this division of ints drops the fraction before the multiplication; multiply first, or use mulDiv',
        'early-division',
      )
    }
  }
}

/** The name of a variable, or of the last field of a path. Empty for other nodes. */
function lastName(node: TreeNode | null): string {
  const last = node?.type === 'path' ? node.steps.at(-1) : node
  return last?.type === 'variable' || last?.type === 'member' ? last.name : ''
}
