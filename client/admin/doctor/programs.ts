import { GROWTH_GUIDE, PAGING_RECIPE } from '../../../lang/limits.ts'
import { formatLine } from '../../../lang/source.ts'
import { escapeInvisible } from '../../../lang/tools/visible.ts'
import { recentFailures } from '../failures.ts'
import { countText, durationText } from '../words.ts'
import { type Rule, runningMembers } from './view.ts'

/** Reports each program that came near a limit. Every recent leader knows only the runs that it executed. */
export const heavyPrograms: Rule = (view) => {
  const reports = runningMembers(view)
    .flatMap(({ load }) => load?.heavy ?? [])
    .sort((a, b) => b.ratio - a.ratio)
  return reports.flatMap((report) => {
    const { label, text, use, ratio } = report
    const same = reports.filter((other) => other.label === label)
    if (report !== same[0]) return []
    const isInModule = text === label
    const program = isInModule ? label : `${label} (${text})`
    const ago = durationText(Math.min(...same.map(({ agoMs }) => agoMs)))
    return {
      code: 'program-near-limit' as const,
      nodes: [],
      observed: `The program ${program} ${use}. It last used more than half of a limit ${ago} ago.`,
      effect: ratio > 1 ? 'Calls have failed with limit_exceeded.' : 'Calls will fail if their data keeps growing.',
      remedy: `Do less work per call; see ${isInModule ? GROWTH_GUIDE : PAGING_RECIPE}. If the work cannot grow, call it with noteWarnings: false.`,
    }
  })
}

const FAILURES_SHOWN = 10
/** A name that an operator has mistyped needs no attention. */
const TYPOS_MAX = 3

/** Reports the failing programs in one finding, because a single mistake can break hundreds of them. */
export const failingPrograms: Rule = ({ servers }) => {
  const failures = recentFailures(servers).filter(
    ({ code, count, line }) =>
      count > TYPOS_MAX || line !== undefined || (code !== 'unknown_program' && code !== 'not_allowed'),
  )
  if (failures.length === 0) return []
  const lines = failures.slice(0, FAILURES_SHOWN).map(({ program, code, file, line, count, agoMs }) => {
    const place = line === undefined ? '' : ` at ${formatLine({ file, line })}`
    return `The program ${program} failed ${countText(count, 'time')} with ${code}${place}, last ${durationText(agoMs)} ago.`
  })
  if (failures.length > lines.length) lines.push(`\`top --once --json\` lists ${failures.length - lines.length} more.`)
  return {
    code: 'program-failing',
    nodes: [],
    observed: escapeInvisible(lines.join('\n')),
    effect: 'These calls wrote nothing, and their callers received an error.',
    remedy:
      'Resolve any finding about a full store first. If the failures began with a deployment, deploy the previous source; ' +
      '`modules` shows the time of each deployment. Otherwise repeat a call with `call --dry-run` to see its message, and ' +
      'correct the program, the data or the caller. A failure stays listed for an hour, even after it has been corrected.',
  }
}
