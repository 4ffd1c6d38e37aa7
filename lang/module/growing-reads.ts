import type { Declaration } from '../ast.ts'
import type { Finding } from '../diagnostics/rules.ts'
import { GROWTH_ADVICE } from '../limits.ts'
import { flatten } from '../walk.ts'

const SENTENCE = `this scan will exceed a limit if its range keeps growing; if it cannot grow, add // decree-ignore(growing-read); otherwise ${GROWTH_ADVICE}`

/** Finds each `scan` and `delete scan` that has neither a `limit` nor both bounds. */
export function findGrowingReads(programs: readonly Declaration[]): readonly Finding[] {
  return programs
    .flatMap(({ body }) => flatten(body))
    .filter((node) => node.type === 'scan' && node.limit === null && (node.from === null || node.to === null))
    .map(({ at }): Finding => ({ at, rule: 'growing-read', sentence: SENTENCE }))
    .sort((a, b) => a.at - b.at)
}
