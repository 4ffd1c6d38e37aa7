import type { Declaration } from '../ast.ts'
import type { Finding } from '../diagnostics/rules.ts'
import { GROWTH_ADVICE } from '../limits.ts'
import { flatten } from '../walk.ts'

const SENTENCE = `this scan will exceed a limit if its range keeps growing; if it cannot grow, add // decree-ignore(growing-read); otherwise ${GROWTH_ADVICE}`

/** Finds each `scan` and `delete scan` without a `limit`. Two bounds do not help, because a range of dates grows too. */
export function findGrowingReads(programs: readonly Declaration[]): readonly Finding[] {
  return programs
    .flatMap(({ body }) => flatten(body))
    .filter((node) => node.type === 'scan' && node.limit === null)
    .map(({ at }): Finding => ({ at, rule: 'growing-read', sentence: SENTENCE }))
}
