import { formatCount } from '../../proto/util/number-text.ts'
import { Rate } from '../admin/rate.ts'
import { countText } from '../admin/words.ts'

const PLURALS = { change: 'changes', entry: 'entries', key: 'keys', record: 'records' } as const

/** What a meter counts. */
export type Noun = keyof typeof PLURALS

/** The final count, an upper bound on it, or an estimate of the finished share of the work, from 0 to 1. */
export type Total = number | { readonly atMost: number } | { readonly share: number }

/** Reports the count so far. A lower count starts a new measurement. `detail` follows the verb. */
export type Meter = (count: number, total?: Total, detail?: string) => void

/**
 * Creates a meter that passes lines such as `4,000 of 10,000 entries saved, 40 %, 2,000 a second, 3 s left` to `show`, a
 * few times a second. A total that the count has exceeded is ignored.
 */
export function createMeter(show: (text: string) => void, noun: Noun, verb: string): Meter {
  const counts = new Rate()
  const shares = new Rate()
  return (count, total, detail) => {
    const nowMs = performance.now()
    if (!counts.sample(count, nowMs) && count !== total) return
    const share = shareOf(count, total)
    shares.sample(share ?? 0, nowMs)
    const isUpperBound = typeof total === 'object' && 'atMost' in total
    const amount =
      typeof total === 'number' && share !== undefined
        ? `${formatCount(count)} of ${countText(total, noun, PLURALS[noun])}`
        : countText(count, noun, PLURALS[noun])
    const parts = [`${amount} ${verb}`]
    if (detail !== undefined) parts.push(detail)
    if (share !== undefined && !isUpperBound) parts.push(`${Math.floor(100 * share)} %`)
    if (counts.perSecond >= 1) parts.push(`${formatCount(Math.round(counts.perSecond))} a second`)
    const text = parts.join(', ')
    show(share === undefined || share === 1 ? text : shares.withTimeLeft(text, 1, isUpperBound))
  }
}

function shareOf(count: number, total: Total | undefined): number | undefined {
  if (total === undefined) return undefined
  const share = typeof total === 'number' ? count / total : 'share' in total ? total.share : count / total.atMost
  // A total of 0 yields NaN or infinity, which also fail this test.
  return share <= 1 ? share : undefined
}
