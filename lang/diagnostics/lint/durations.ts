import type { Expression, Literal } from '../../ast.ts'
import { childrenOf, type TreeNode } from '../../walk.ts'
import { type Context, calledBuiltin } from './rule.ts'

/**
 * Detects durations that seem to be missing a unit. For example, `ttl 3600` means 3600 ms, but the author probably
 * meant seconds.
 */
export function durations(node: TreeNode, context: Context): void {
  if (node.type === 'put' && node.ttl !== null) {
    const needsUnit = context.scope === undefined ? isSuspiciousTtl : () => true
    for (const ttl of alternativesOf(node.ttl)) missingUnit(ttl, needsUnit, context)
  } else if (node.type === 'sum' && isNow(node.first, context)) {
    for (const { operand } of node.terms) missingUnit(operand, looksLikeSeconds, context)
  } else if (node.type === 'product' && isNow(node.first, context)) {
    const [next] = node.terms
    if (next !== undefined && next.operator !== '*') missingUnit(next.operand, looksLikeSeconds, context)
  } else if (node.type === 'comparison' && node.left.type === 'sum' && isNow(node.left.first, context)) {
    if (node.left.terms[0]?.operator === '-') missingUnit(node.right, looksLikeSeconds, context)
  }
}

function missingUnit(duration: Expression, needsUnit: (ms: bigint) => boolean, context: Context): void {
  const isProduct = duration.type === 'product' && duration.terms.every(({ operator }) => operator === '*')
  const factors = isProduct ? childrenOf(duration) : [duration]
  if (!factors.every((factor): factor is Literal => factor?.type === 'literal')) return
  context.suspect(duration.at, (literals, source) => {
    let ms = 1n
    for (const { slot } of factors) {
      const factor = literals[slot]
      if (typeof factor !== 'bigint') return undefined
      // A factor of 1000 shows that the author knows the unit.
      if (isProduct && factor % 1_000n === 0n) return undefined
      ms *= factor
      if (ms === 0n || ms > Number.MAX_SAFE_INTEGER) return undefined
    }
    if (!needsUnit(ms) || factors.some(({ at, writtenAt }) => /^[\d_]+[a-z]/.test(source.token(writtenAt ?? at))))
      return undefined
    const advice = isSuspiciousTtl(ms) ? `${ms}s for seconds, or ${ms}ms` : `${ms / 1_000n}s`
    return `a duration without a unit is in milliseconds; write ${advice}`
  })
}

/** Returns the possible results of a `?:` or `??` expression, or the expression itself if it has no alternatives. */
export function alternativesOf(value: Expression): readonly Expression[] {
  if (value.type === 'conditional') return [...value.choices.map((choice) => choice.value), value.otherwise]
  return value.type === 'logic' ? value.operands : [value]
}

function isNow(expression: Expression, { scope }: Context): boolean {
  return calledBuiltin(expression, scope) === 'now'
}

function isSuspiciousTtl(ms: bigint): boolean {
  return ms % 1_000n !== 0n || looksLikeSeconds(ms)
}

/**
 * Whether `count` was probably meant as seconds rather than milliseconds. For example, 3600 seconds is exactly an hour,
 * whereas 3600 ms is an unusual duration.
 */
function looksLikeSeconds(count: bigint): boolean {
  return (count % 3_600n === 0n && count % 1_000n !== 0n) || (count % 86_400n === 0n && count % 60_000n !== 0n)
}
