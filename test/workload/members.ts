import type { Random } from '../support/random.ts'
import type { ObservedResult, ParameterValue, Workload, WorkloadCall } from './workload.ts'

/**
 * Group names. The common prefix makes the groups' key ranges adjacent. The names sort differently by code point than
 * by UTF-16 code unit, so they can expose sorting bugs.
 */
const GROUPS = ['team', 'team\uffff', 'team😀'] as const
/** First characters of the members' names. */
const NAMES = ['a', 'é', '\ue000', '😀', '\u{10ffff}'] as const

/**
 * Tests scans for phantoms while members join and leave groups. Each call scans a group, and compares the number of
 * members with a stored counter. If the numbers differ, the call reports the error by writing the key `phantom`.
 */
export function membersWorkload(): Workload {
  let last = 0
  return {
    name: 'members',
    setup: [],
    next(random: Random): WorkloadCall {
      const group = random.pick(GROUPS)
      const of = { prefix: `${group}/`, counter: `count ${group}` }
      const name = random.pick(NAMES)
      const kind = random.fraction()
      if (kind < 0.2) return call(COUNT, of)
      if (kind < 0.3) return call(LIST, { prefix: of.prefix, after: `${group}/${name}` })
      if (kind < 0.65) return call(JOIN, { ...of, member: `${group}/${name}${++last}` })
      if (kind < 0.75) return call(REPLACE, { ...of, member: `${group}/${name}${++last}` })
      return call(LEAVE, { ...of, after: `${group}/${name}`, most: 1 + random.below(3) })
    },
    final: [
      ...GROUPS.map((group) => call(COUNT, { prefix: `${group}/`, counter: `count ${group}` })),
      call(READ_VIOLATIONS),
    ],
    verify(seen) {
      for (const [index, { value }] of seen.slice(0, GROUPS.length).entries()) {
        if (value !== 'agree') throw new Error(`the counter of ${GROUPS[index]} does not match its members`)
      }
      const phantom = seen[GROUPS.length]?.reads.get('phantom')
      if (phantom !== undefined) throw new Error(`a scan missed or made up members of ${String(phantom)}`)
    },
  }
}

const CHECK_COUNT = 'all = scan $prefix; n = get $counter ?? 0; if len(all) != n { put "phantom" $prefix; }'
const JOIN = `${CHECK_COUNT} put $member n; put $counter n + 1; return len(scan $prefix);`
/** Removes up to `$most` members that sort after `$after`. The final scan must reflect the program's own deletes. */
const LEAVE = `${CHECK_COUNT} gone = 0;
  for member in scan $prefix after $after limit $most { delete (member[0]); gone = gone + 1; }
  put $counter n - gone; if len(scan $prefix) != n - gone { put "phantom" $prefix; } return gone;`
/** Replaces the last member with a new one. */
const REPLACE = `${CHECK_COUNT} for key, value in scan $prefix { oldest = key; }
  if n > 0 { delete (oldest); put $member version $member ?? "new"; } return scan $prefix limit 5;`
const COUNT = 'if len(scan $prefix) == (get $counter ?? 0) { return "agree"; } return "differ";'
const LIST = 'return scan $prefix after $after limit 4;'
const READ_VIOLATIONS = 'get "phantom";'

function call(program: string, parameters: Readonly<Record<string, ParameterValue>> = {}): WorkloadCall {
  const done = ({ value }: ObservedResult): null => {
    if (value === 'differ') throw new Error(`a scan of ${String(parameters.prefix)} differs from its count`)
    return null
  }
  return { workload: 'members', program, parameters, ops: null, done }
}
