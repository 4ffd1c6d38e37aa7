import { escapeInvisible } from '../../../lang/tools/visible.ts'
import { type CallerTotals, callersOf, callerText } from '../callers.ts'
import { countText, durationText, formatIsoSeconds, sentence } from '../words.ts'
import { type Rule, runningMembers, tokenLine } from './view.ts'

/** Overload has ended if no call has failed for this long. */
const ONGOING_MS = 5_000
/** A caller with a smaller share of the cost is not the cause. */
const SHARE_MIN = 0.5

/** Reports the latest overload. Each recent leader knows only its own. */
export const overload: Rule = (view) => {
  const reports = runningMembers(view).flatMap(({ address, load }) =>
    load?.overload ? { address, ...load.overload } : [],
  )
  const [latest] = reports.sort((a, b) => a.agoMs - b.agoMs)
  if (latest === undefined) return []
  const { address, agoMs, heaviest, share } = latest
  const failed = countText(
    reports.reduce((sum, report) => sum + report.failed, 0),
    'call',
  )
  const isOngoing = agoMs < ONGOING_MS
  const observed = isOngoing
    ? `${address} is overloaded, and has rejected ${failed} or let them time out.`
    : `${address} was overloaded until ${durationText(agoMs)} ago, and rejected ${failed} or let them time out.`
  const program = heaviest?.program ? `, mostly with ${heaviest.program}` : ''
  const cause = heaviest && sentence(`${callerText(heaviest)} caused ${Math.round(100 * share)}% of the cost${program}`)
  // Suspending the only caller would help nobody.
  const token = heaviest?.kind === 'token' && share >= SHARE_MIN && share < 1 ? heaviest.name : ''
  const action = token
    ? 'Stop that caller or reduce its concurrency. To shut it out until `token resume`:'
    : 'Reduce the load of the heaviest callers, or make their programs cheaper. `top` shows the callers to an administrator.'
  return {
    code: isOngoing ? 'overloaded' : 'was-overloaded',
    nodes: [address],
    observed: escapeInvisible([observed, ...(cause ? [cause] : [])].join(' ')),
    effect: 'Calls with a large share of the cost are rejected first. All other calls take longer.',
    remedy: isOngoing ? action : 'Make sure that the load does not return. An overload is listed for five minutes.',
    commands: isOngoing && token ? [tokenLine(view, `suspend ${token}`)] : [],
  }
}

const CALLERS_SHOWN = 10

export const expiringCredentials: Rule = (view) => {
  const callers = callersOf(view.servers).filter(({ problem }) => problem === 'expiring')
  if (callers.length === 0) return []
  const tokens = callers.slice(0, CALLERS_SHOWN).filter(({ kind }) => kind === 'token')
  return {
    code: 'credential-expires',
    nodes: [],
    observed: linesOf(
      callers,
      (caller) => `${callerText(caller)} is in use, and expires at ${formatIsoSeconds(caller.expiresMs ?? 0)}`,
    ),
    effect: 'From then on, the calls of its clients fail.',
    remedy:
      'Extend a token, or revoke it if it has been replaced. Renew a certificate; its clients show the new one when they reconnect.',
    commands: tokens.map(({ name }) => tokenLine(view, `extend ${name} --expires 90d`)),
  }
}

const REJECTIONS_KEPT_MS = 300_000
/** Fewer rejections come from a mistyped command, or from the streams that a revocation has closed. */
const REJECTIONS_MIN = 5
const REASONS: Readonly<Record<string, string>> = {
  expired: ', because it has expired',
  suspended: ', because it is suspended',
  revoked: ', because it was revoked',
  missing: ', because it has no token',
  unknown: '',
}
const REMEDIES: Readonly<Record<string, string>> = {
  expired: 'Extend an expired token, and renew an expired certificate.',
  suspended: 'Resume a suspended token once its client has been corrected.',
}
const OTHER_REMEDY = 'Give a valid token to each client that lacks one, or stop the client.'

export const rejectedCredentials: Rule = (view) => {
  const callers = callersOf(view.servers).filter(
    ({ problem, rejectedRecently, rejectedAgoMs = REJECTIONS_KEPT_MS }) =>
      problem in REASONS &&
      rejectedAgoMs < REJECTIONS_KEPT_MS &&
      (problem === 'expired' || rejectedRecently >= REJECTIONS_MIN),
  )
  if (callers.length === 0) return []
  const expired = callers
    .slice(0, CALLERS_SHOWN)
    .filter(({ kind, problem }) => kind === 'token' && problem === 'expired')
  return {
    code: 'credential-rejected',
    nodes: [],
    observed: linesOf(callers, (caller) => {
      const { rejectedRecently, rejectedAgoMs = 0, problem } = caller
      const times = `${countText(rejectedRecently, 'time')}, last ${durationText(rejectedAgoMs)} ago`
      return `${callerText(caller)} was rejected ${times}${REASONS[problem]}`
    }),
    effect: 'These clients cannot use the cluster.',
    remedy: [...new Set(callers.map(({ problem }) => REMEDIES[problem] ?? OTHER_REMEDY))].join(' '),
    commands: expired.map(({ name }) => tokenLine(view, `extend ${name} --expires 90d`)),
  }
}

function linesOf(callers: readonly CallerTotals[], describe: (caller: CallerTotals) => string): string {
  const lines = callers.slice(0, CALLERS_SHOWN).map((caller) => sentence(describe(caller)))
  if (callers.length > lines.length) lines.push(`The same holds for ${callers.length - lines.length} more.`)
  return escapeInvisible(lines.join(' '))
}
