import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { callerLoad } from '../../client/admin/doctor/testing/caller-cases.ts'
import { STATUS } from '../../node/api/testing/fixture.ts'
import { createExporter, type Measurements } from '../../node/metrics/exporter.ts'
import type { Reading } from '../../node/metrics/reading.ts'
import { runCommand } from '../support/commands.ts'
import { ROOT } from './blocks.ts'

const RULES = join(ROOT, 'docs/operating/decree-alerts.yml')
const FIRING = 'ALERTS{alertstate="firing"}'
const DAY_MS = 86_400_000
/** A common scrape interval and Prometheus' default, in seconds. */
const INTERVALS = [15, 60]
/** Shares no factor with the scrape intervals, so that the rules see samples of every age. */
const EVALUATION_SECONDS = 7
/** The simulated duration, which exceeds every rule's waiting period. */
const SECONDS = 1_800
/** When the faults begin that are not present from the start. */
const FAULT_SECONDS = 300

const members = ['a', 'b', 'c'].map((id) => ({ id, address: `${id}:50051` }))
const peers = (silentMs: number) => members.slice(1).map(({ address }) => ({ address, silentMs, roundTripMs: 1 }))

const HEALTHY: Reading = {
  status: {
    ...STATUS,
    id: 'a',
    leader: 'a',
    members,
    peers: peers(100),
    faults: [],
    clockAheadMs: 0,
    held: { ...STATUS.held, isFull: false, usedBytes: 1_000 },
    process: null,
  },
  lagSlots: 1,
  underWay: 0,
  live: { queries: 0, runs: 0, lagMs: 0, bytes: 0 },
  heavyPrograms: [],
  failureTotals: null,
  programTotals: [],
  sharedTotals: [],
  callers: [],
  certificates: [],
  streams: 1,
  maxBytes: 100_000,
  disk: { journalBytes: 100, freeBytes: 50_000, sizeBytes: 100_000 },
}

type Samples = ReadonlyMap<string, number>

interface Scenario {
  readonly name: string
  /** The alerts that fire at the end. No other alert may fire at any time. */
  readonly alerts?: readonly string[]
  /** The alerts that this scenario comes close to raising. */
  readonly quiet?: readonly string[]
  /** The status that the node reports. */
  readonly status?: Partial<Reading['status']>
  readonly reading?: Partial<Reading>
  /** The counters that differ one scrape later. */
  readonly later?: Partial<Reading>
  /** The backup metrics at a time in seconds, without the prefix `decree_backup_`. */
  readonly backup?: (now: number) => Record<string, number>
  /** Simulates the node's activity between two scrapes. */
  readonly happens?: (measurements: Measurements) => unknown
  /** Whether each scraped node is up. Defaults to two nodes, both up. */
  readonly up?: readonly (0 | 1)[]
  /** Whether only one scrape sees this state, and all others see a healthy cluster. */
  readonly isBrief?: boolean
}

/** The metrics of a working backup. Each full backup takes half of the interval. */
const scheduled = (now: number, every = 3_600) => ({
  timestamp_seconds: Math.floor(now / every - 0.5) * every,
  interval_seconds: every,
  space_low: 0,
})
/** The command rewrites its metrics every five seconds. */
const continuous = (now: number) => ({ ...scheduled(now), recorded_timestamp_seconds: now - 6 })
const untilFault = (now: number) => Math.min(now, FAULT_SECONDS)

const PROCESS = { ...STATUS.process!, tls: undefined, deletedFiles: undefined }
const deleted = (saved: boolean) => ({ process: { ...PROCESS, deletedFiles: { timeMs: 0, saved, why: '' } } })
// The clock in promtool tests starts at the Unix epoch.
const expiringIn = (days: number) => ({ process: { ...PROCESS, tls: { optional: false, expiresMs: days * DAY_MS } } })

const EXPIRING = { label: 'app', problem: 'expiring', expiresMs: DAY_MS }
const withClients = (clients: number) => ({ process: { ...PROCESS, clients, clientsMax: 100 } })

const repeat = (times: number, run: () => void) => Array.from({ length: times }, run)

const SCENARIOS: readonly Scenario[] = [
  { name: 'a healthy cluster without backups', quiet: ['DecreeBackupMetricsMissing', 'DecreeDataFault'] },
  { name: 'a node that is down', alerts: ['DecreeNodeDown'], up: [1, 0] },
  { name: 'a cluster that is down', alerts: ['DecreeDown', 'DecreeNodeDown'], up: [0, 0] },
  { name: 'a cluster that Prometheus does not find', alerts: ['DecreeDown'], up: [] },
  {
    name: 'an isolated node',
    alerts: ['DecreeMemberUnreachable', 'DecreeNoLeader', 'DecreeNoMajority'],
    status: { leader: null, peers: peers(5_000) },
  },
  { name: 'a node that does not catch up', alerts: ['DecreeNodeBehind'], reading: { lagSlots: 5_000 } },
  {
    name: 'a node that is full',
    alerts: ['DecreeFull', 'DecreeNearlyFull'],
    status: { held: { ...HEALTHY.status.held, isFull: true, usedBytes: 100_000 } },
  },
  {
    name: 'a disk that is nearly full',
    alerts: ['DecreeNearlyFull'],
    reading: { disk: { journalBytes: 100, freeBytes: 5_000, sizeBytes: 100_000 } },
  },
  {
    name: 'a slow disk',
    alerts: ['DecreeSlowDisk'],
    happens: ({ sync }) => repeat(100, () => sync(80)),
  },
  {
    name: 'too many calls',
    alerts: ['DecreeOverloaded'],
    happens: ({ transaction }) => repeat(100, () => transaction('overloaded', 1)),
  },
  {
    name: 'expensive programs',
    alerts: ['DecreeBusyEventLoop'],
    happens: async () => {
      // Block the event loop several times, because the Node.js event loop monitor misses the first stall after a
      // scrape.
      for (let turn = 0; turn < 4; turn += 1) {
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 150)
        await setImmediate()
      }
    },
  },
  { name: 'slow calls', alerts: ['DecreeSlowCalls'], happens: ({ transaction }) => transaction('committed', 900) },
  { name: 'a failing program', alerts: ['DecreeProgramFailing'], later: { failureTotals: new Map([['m.f', 10]]) } },
  { name: 'leaked connections', alerts: ['DecreeConnectionsLow'], status: withClients(95) },
  { name: 'an expiring token', alerts: ['DecreeTokenExpires'], reading: { callers: [callerLoad(EXPIRING)] } },
  {
    name: "a client's expiring certificate",
    alerts: ['DecreeClientCertificateExpires'],
    reading: { certificates: [callerLoad(EXPIRING)] },
  },
  {
    name: 'an expired token',
    alerts: ['DecreeTokenRejected'],
    later: { callers: [callerLoad({ label: 'app', problem: 'expired', rejected: 10 })] },
  },
  {
    name: 'late expiry',
    alerts: ['DecreeExpiryLate'],
    status: { held: { ...HEALTHY.status.held, expiryLagMs: 60_000 } },
  },
  {
    name: 'callers just within all thresholds',
    quiet: [
      ...['DecreeSlowCalls', 'DecreeProgramFailing', 'DecreeConnectionsLow', 'DecreeTokenExpires'],
      ...['DecreeClientCertificateExpires', 'DecreeTokenRejected', 'DecreeExpiryLate'],
    ],
    status: { ...withClients(89), held: { ...HEALTHY.status.held, expiryLagMs: 29_000 } },
    reading: {
      failureTotals: new Map([['m.f', 10]]),
      callers: [callerLoad({ ...EXPIRING, problem: '', rejected: 10 })],
      certificates: [callerLoad({ ...EXPIRING, problem: 'expired' })],
    },
    happens: ({ transaction }) => transaction('committed', 200),
  },
  { name: 'leaders that fail', alerts: ['DecreeLeaderLost'], happens: ({ leading }) => leading(false) },
  {
    name: 'damaged data',
    alerts: ['DecreeDataFault'],
    status: { faults: [{ key: 'k', other: null }] },
  },
  { name: 'a lost disk', alerts: ['DecreeDataMissing'], status: { id: 'new', address: 'a:50051' } },
  { name: 'deleted files', alerts: ['DecreeDataUnsaved'], quiet: ['DecreeFilesDeleted'], status: deleted(false) },
  { name: 'rewritten files', alerts: ['DecreeFilesDeleted'], quiet: ['DecreeDataUnsaved'], status: deleted(true) },
  { name: 'lost audit lines', alerts: ['DecreeAuditIncomplete'], status: { auditLostMs: -DAY_MS / 2 } },
  { name: 'a wrong clock', alerts: ['DecreeClockOff'], status: { clockAheadMs: -3_000 } },
  { name: 'an expiring certificate', alerts: ['DecreeCertificateExpires'], status: expiringIn(10) },

  { name: 'a restart of all nodes', quiet: ['DecreeDown', 'DecreeNodeDown'], up: [0, 0], isBrief: true },
  {
    name: 'a short partition',
    quiet: ['DecreeMemberUnreachable', 'DecreeNoLeader', 'DecreeNoMajority', 'DecreeNodeBehind', 'DecreeClockOff'],
    status: { leader: null, peers: peers(5_000), clockAheadMs: 3_000 },
    reading: { lagSlots: 5_000 },
    isBrief: true,
  },
  { name: 'a node that waits to be added', quiet: ['DecreeDataMissing'], status: { id: 'd', address: 'd:50051' } },
  {
    name: 'a cluster just within all thresholds',
    quiet: [
      ...['DecreeFull', 'DecreeNearlyFull', 'DecreeSlowDisk', 'DecreeOverloaded', 'DecreeBusyEventLoop'],
      ...['DecreeLeaderLost', 'DecreeCertificateExpires', 'DecreeAuditIncomplete'],
    ],
    status: { ...expiringIn(15), held: { ...HEALTHY.status.held, usedBytes: 79_000 }, auditLostMs: -DAY_MS },
    reading: { lagSlots: 1_000, disk: { journalBytes: 100, freeBytes: 11_000, sizeBytes: 100_000 } },
    happens: ({ sync, transaction, leading }) => {
      repeat(100, () => sync(40))
      repeat(10, () => transaction('overloaded', 1))
      leading(true)
    },
  },

  { name: 'frequent backups', quiet: ['DecreeBackupOld'], backup: (now) => scheduled(now, 50) },
  { name: 'backups that have stopped', alerts: ['DecreeBackupOld'], backup: (now) => scheduled(untilFault(now), 60) },
  { name: 'a continuous backup', quiet: ['DecreeBackupBehind', 'DecreeBackupSpaceLow'], backup: continuous },
  {
    name: 'a recording that has stopped',
    alerts: ['DecreeBackupBehind'],
    backup: (now) => continuous(untilFault(now)),
  },
  {
    name: 'a verified bucket',
    quiet: ['DecreeBackupNotVerified'],
    backup: () => ({ verified_timestamp_seconds: -7_200 }),
  },
  { name: 'an empty bucket', alerts: ['DecreeBackupNotVerified'], backup: () => ({ verified_timestamp_seconds: 0 }) },
  {
    name: 'a check that no longer runs',
    alerts: ['DecreeBackupNotVerified'],
    backup: () => ({ verified_timestamp_seconds: -10_000 }),
  },
  {
    name: 'a full backup disk',
    alerts: ['DecreeBackupSpaceLow'],
    backup: (now) => ({ ...scheduled(now), space_low: 1 }),
  },
  {
    name: 'copies that begin ten minutes after the start',
    quiet: ['DecreeBackupNotCopied'],
    backup: (now) => ({ ...continuous(now), archived_timestamp_seconds: now < 600 ? 0 : now - 76 }),
  },
  {
    name: 'copies of full backups',
    quiet: ['DecreeBackupNotCopied'],
    backup: (now) => ({
      ...scheduled(now, 900),
      archived_timestamp_seconds: scheduled(now - 600, 900).timestamp_seconds,
    }),
  },
  {
    name: 'changes that are no longer copied',
    alerts: ['DecreeBackupNotCopied'],
    backup: (now) => ({ ...continuous(now), archived_timestamp_seconds: untilFault(now) }),
  },
  {
    name: 'a full backup that is not copied',
    alerts: ['DecreeBackupNotCopied'],
    backup: (now) => ({ ...scheduled(now, 900), archived_timestamp_seconds: -900 }),
  },
  {
    name: "a restart of the backup's machine",
    quiet: ['DecreeBackupMetricsMissing'],
    backup: (now) => (now >= FAULT_SECONDS && now < FAULT_SECONDS + 180 ? {} : continuous(now)),
  },
  {
    name: "the loss of the backup's machine",
    alerts: ['DecreeBackupMetricsMissing'],
    backup: (now) => (now < FAULT_SECONDS ? continuous(now) : {}),
  },
]

let directory: string

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-alerts-'))
})

afterAll(() => rmSync(directory, { recursive: true }))

it('the alert rules are valid, and each has a scenario in which it fires and one in which it stays quiet', async () => {
  const { status, stdout } = await runCommand(['promtool', 'check', 'rules', RULES])
  expect(status).toBe(0)
  expect(stdout).toContain('SUCCESS')
  const names = [...readFileSync(RULES, 'utf8').matchAll(/^ +- alert: (\w+)$/gm)].map(([, name]) => name)
  for (const kind of ['alerts', 'quiet'] as const)
    expect([...new Set(SCENARIOS.flatMap((scenario) => scenario[kind] ?? []))].sort(), kind).toEqual(names.sort())
  expect(SCENARIOS.filter(({ alerts, quiet }) => quiet?.some((name) => alerts?.includes(name)))).toEqual([])
})

describe.each(INTERVALS)('with a scrape every %i s, the alerts that fire for', (interval) => {
  it.each(SCENARIOS.map((scenario) => [scenario.name, scenario] as const))('%s', async (_name, scenario) => {
    const { alerts = [], isBrief } = scenario
    const scrape = await scraperOf(scenario)
    const otherwise = isBrief ? await scraperOf({ name: 'healthy' }) : scrape
    const scrapes = Array.from({ length: SECONDS / interval + 1 }, (_, n) =>
      (n * interval === FAULT_SECONDS ? scrape : otherwise)(n, n * interval),
    )
    const names = new Set(scrapes.flatMap((samples) => [...samples.keys()]))
    const exp_samples = alerts.map((alert) => ({ labels: `{alertname="${alert}"}`, value: 1 }))
    await expectRules(isBrief ? interval : EVALUATION_SECONDS, {
      interval: `${interval}s`,
      input_series: [...names].map((series) => ({
        series,
        values: scrapes.map((samples) => samples.get(series) ?? 'stale').join(' '),
      })),
      promql_expr_test: [FIRING, `max_over_time(${FIRING}[1d])`].map((firing) => ({
        expr: `group by (alertname) (${firing})`,
        eval_time: `${SECONDS}s`,
        exp_samples,
      })),
    })
  })
})

it("the alert for a lost backup machine lasts for two weeks, even if another machine's backup works", () =>
  expectRules(3_600, {
    interval: '1h',
    input_series: Object.entries({ lost: '60 stale', other: '60x400' }).map(([instance, values]) => ({
      series: `decree_backup_interval_seconds{job="node",instance="${instance}",directory="/backups"}`,
      values,
    })),
    promql_expr_test: [
      {
        expr: `group by (instance) (${FIRING}) and on (instance) ALERTS{alertname="DecreeBackupMetricsMissing"}`,
        eval_time: '14d',
        exp_samples: [{ labels: '{instance="lost"}', value: 1 }],
      },
    ],
  }))

async function expectRules(evaluationSeconds: number, test: object): Promise<void> {
  // JSON is valid YAML.
  const file = join(directory, 'test.yml')
  writeFileSync(
    file,
    JSON.stringify({ rule_files: [RULES], evaluation_interval: `${evaluationSeconds}s`, tests: [test] }),
  )
  const { stdout, stderr } = await runCommand(['promtool', 'test', 'rules', file])
  expect(`${stdout}${stderr}`).toMatch(/^Unit Testing: .*\n {2}SUCCESS\s*$/)
}

/** Extrapolates the samples of the nth scrape from two real ones, assuming the same activity in every interval. */
async function scraperOf({ status, reading, later, backup, happens, up = [1, 1] }: Scenario) {
  const exporter = await createExporter()
  const own = { ...HEALTHY, ...reading, status: { ...HEALTHY.status, ...status } }
  const before = samplesIn(await exporter.text(own))
  await happens?.(exporter.measurements)
  const text = await exporter.text({ ...own, ...later })
  const after = up[0] === 1 ? samplesIn(text) : []
  const gauges = new Set(text.match(/(?<=^# TYPE )\S+(?= gauge$)/gm))
  return (n: number, now: number): Samples => {
    const samples = new Map<string, number>(up.map((value, node) => [`up{job="decree",instance="${node}"}`, value]))
    for (const [sample, value] of after) {
      const [, name = '', labels = ''] = /^(\w+)(?:\{(.*)\})?$/.exec(sample) ?? []
      const rise = gauges.has(name) ? 0 : value - (before.get(sample) ?? 0)
      samples.set(`${name}{job="decree",instance="0",${labels}}`, value + n * rise)
    }
    for (const [name, value] of Object.entries(backup?.(now) ?? {}))
      samples.set(`decree_backup_${name}{job="node",instance="0",directory="/backups"}`, value)
    return samples
  }
}

function samplesIn(text: string): Samples {
  const lines = text.split('\n').filter((line) => /^decree_/.test(line))
  return new Map(lines.map((line) => [line.slice(0, line.lastIndexOf(' ')), Number(line.split(' ').at(-1))]))
}
