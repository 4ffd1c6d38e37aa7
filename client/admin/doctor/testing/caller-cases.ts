import { CallerLoad, LoadStatus } from '../../../../proto/gen/decree/v1/store.ts'
import type { Case } from './case.ts'
import { A, B, C, healthy } from './statuses.ts'

const EMPTY = new Uint8Array()
const COMMAND = `decree-client --server-ip ${A},${B},${C} token`

export const callerLoad = (fields: Partial<CallerLoad>) => ({ ...CallerLoad.decode(EMPTY), kind: 'token', ...fields })
export const withLoad = (fields: Partial<LoadStatus>) => ({ load: { ...LoadStatus.decode(EMPTY), ...fields } })
const withCallers = (...callers: Partial<CallerLoad>[]) => withLoad({ callers: callers.map(callerLoad) })
const withOverload = (agoMs: number, heaviest?: Partial<CallerLoad>) =>
  withLoad({ overload: { failed: 1_200, agoMs, share: 0.96, heaviest: heaviest && callerLoad(heaviest) } })

/** Test cases for problems that callers cause, keyed by finding code. */
export const CALLER_CASES = {
  overloaded: [
    {
      servers: healthy({ [A]: withOverload(10, { name: 'job', program: 'shop.report' }), [B]: withOverload(90_000) }),
      fragments: ['has rejected 2,400 calls', 'The token job caused 96% of the cost, mostly with shop.report.'],
      nodes: [A],
      commands: [`${COMMAND} suspend job`],
    },
    {
      servers: healthy({ [A]: withOverload(10, { kind: 'address', name: '10.0.0.9' }) }),
      fragments: ['The client at 10.0.0.9 caused 96% of the cost.'],
      nodes: [A],
    },
    { servers: healthy({ [A]: withOverload(10) }), fragments: ['shows the callers to an administrator'], nodes: [A] },
  ],
  'was-overloaded': [
    {
      servers: healthy({ [B]: withOverload(40_000, { name: 'job' }) }),
      fragments: [`${B} was overloaded until 40 seconds ago`, 'The token job caused'],
      nodes: [B],
    },
  ],
  'credential-expires': [
    {
      servers: healthy({
        [A]: withCallers({ name: 'app' }, { kind: 'certificate', name: 'shop', problem: 'expiring', expiresMs: 1_000 }),
        [B]: withCallers({ name: 'app', problem: 'expiring', expiresMs: 2_000 }),
      }),
      fragments: ['The token app is in use, and expires at 1970-01-01T00:00:02Z.', 'The client certificate "shop"'],
      nodes: [],
      commands: [`${COMMAND} extend app --expires 90d`],
    },
  ],
  'credential-rejected': [
    {
      servers: healthy({
        [A]: withCallers({ name: 'app', problem: 'expired', rejectedRecently: 2, rejectedAgoMs: 400_000 }),
        [B]: withCallers({ name: 'app', problem: 'expired', rejectedRecently: 1, rejectedAgoMs: 3_000 }),
        [C]: withCallers({ problem: 'unknown', rejectedRecently: 1, rejectedAgoMs: 3_000 }),
      }),
      fragments: [/^The token app was rejected 3 times, last 3 seconds ago, because it has expired\.$/],
      nodes: [],
      commands: [`${COMMAND} extend app --expires 90d`],
    },
  ],
} satisfies Readonly<Record<string, readonly Case[]>>
