import { GROWTH_GUIDE, PAGING_RECIPE } from '../../../lang/limits.ts'
import { durationText } from '../words.ts'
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
