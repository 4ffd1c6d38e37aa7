import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { backupMetricsText } from '../../client/admin/backup/freshness.ts'
import { STATUS } from '../../node/api/testing/fixture.ts'
import { createExporter, type Measurements } from '../../node/metrics/exporter.ts'
import type { Reading } from '../../node/metrics/reading.ts'
import { runCommand } from '../support/commands.ts'
import { ROOT } from './blocks.ts'

const RULES = join(ROOT, 'docs/operating/decree-alerts.yml')
const DAY_MS = 86_400_000
/** The Prometheus scrape interval, in seconds. */
const INTERVAL = 15
/** The simulated duration, which exceeds every rule's lookback window and waiting period. */
const MINUTES = 20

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
  heavyPrograms: [],
  streams: 1,
  maxBytes: 100_000,
  disk: { journalBytes: 100, freeBytes: 50_000, sizeBytes: 100_000 },
}

interface Scenario {
  readonly name: string
  readonly alerts: readonly string[]
  /** The status that the node reports. */
  readonly status?: Partial<Reading['status']>
  readonly reading?: Partial<Reading>
  /** Metrics from sources other than the nodes. */
  readonly others?: string
  /** Simulates the node's activity between two scrapes. */
  readonly happens?: (measurements: Measurements) => unknown
  /** Whether each scraped node is up. Defaults to two nodes, both up. */
  readonly up?: readonly (0 | 1)[]
}

const repeat = (times: number, run: () => void) => Array.from({ length: times }, run)

const SCENARIOS: readonly Scenario[] = [
  { name: 'a healthy cluster', alerts: [] },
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
  { name: 'leaders that fail', alerts: ['DecreeLeaderLost'], happens: ({ leading }) => leading(false) },
  {
    name: 'damaged data',
    alerts: ['DecreeDataFault'],
    status: { faults: [{ key: 'k', other: null }] },
  },
  { name: 'backups that have stopped', alerts: ['DecreeBackupOld'], others: backupMetricsText('/backups', 0, 60_000) },
  {
    name: 'a recording that has stopped',
    alerts: ['DecreeBackupBehind'],
    others: backupMetricsText('/backups', 0, 86_400_000, 0),
  },
  { name: 'a wrong clock', alerts: ['DecreeClockOff'], status: { clockAheadMs: 3_000 } },
  {
    name: 'an expiring certificate',
    alerts: ['DecreeCertificateExpires'],
    // The clock in promtool tests starts at the Unix epoch, so this certificate expires in ten days.
    status: { process: { ...STATUS.process!, tls: { optional: false, expiresMs: 10 * DAY_MS } } },
  },
]

it('the alert rules are valid, and the scenarios cover all of them', async () => {
  const { status, stdout } = await runCommand(['promtool', 'check', 'rules', RULES])
  expect(status).toBe(0)
  expect(stdout).toContain('SUCCESS')
  const names = [...readFileSync(RULES, 'utf8').matchAll(/^ +- alert: (\w+)$/gm)].map(([, name]) => name)
  expect([...new Set(SCENARIOS.flatMap(({ alerts }) => alerts))].sort()).toEqual(names.sort())
})

describe('the alerts that fire for', () => {
  let directory: string

  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'decree-alerts-'))
  })

  afterAll(() => rmSync(directory, { recursive: true }))

  it.each(SCENARIOS.map((scenario) => [scenario.name, scenario] as const))('%s', async (_name, scenario) => {
    const { status, reading, others = '', happens, up = [1, 1], alerts } = scenario
    const exporter = await createExporter()
    const own = { ...HEALTHY, ...reading, status: { ...HEALTHY.status, ...status } }
    const before = (await exporter.text(own)) + others
    await happens?.(exporter.measurements)
    const series = up[0] !== 1 ? [] : seriesOf(before, (await exporter.text(own)) + others)
    const answers = up.map((value, n) => ({ series: `up{job="decree",instance="${n}"}`, values: `${value}x100` }))
    const test = {
      rule_files: [RULES],
      evaluation_interval: `${INTERVAL}s`,
      tests: [
        {
          interval: `${INTERVAL}s`,
          input_series: [...series, ...answers],
          promql_expr_test: [
            {
              expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
              eval_time: `${MINUTES}m`,
              exp_samples: alerts.map((alert) => ({ labels: `{alertname="${alert}"}`, value: 1 })),
            },
          ],
        },
      ],
    }
    // JSON is valid YAML.
    const file = join(directory, 'test.yml')
    writeFileSync(file, JSON.stringify(test))
    const { stdout, stderr } = await runCommand(['promtool', 'test', 'rules', file])
    expect(`${stdout}${stderr}`).toMatch(/^Unit Testing: .*\n {2}SUCCESS\s*$/)
  })
})

/** Extrapolates a node's time series from two scrapes, assuming the same activity in every scrape interval. */
function seriesOf(before: string, after: string): readonly { readonly series: string; readonly values: string }[] {
  const earlier = samplesIn(before)
  const types = new Map([...after.matchAll(/^# TYPE (\S+) (\S+)$/gm)].map(([, name = '', type = '']) => [name, type]))
  return [...samplesIn(after)].map(([sample, value]) => {
    const [, name = '', labels = ''] = /^(\w+)(?:\{(.*)\})?$/.exec(sample) ?? []
    const rise = types.get(name) === 'gauge' ? 0 : value - (earlier.get(sample) ?? 0)
    const all = [labels, 'job="decree"', 'instance="0"'].filter((label) => label !== '')
    return { series: `${name}{${all.join()}}`, values: `${value}+${rise}x100` }
  })
}

function samplesIn(text: string): ReadonlyMap<string, number> {
  const lines = text.split('\n').filter((line) => /^decree_/.test(line))
  return new Map(lines.map((line) => [line.slice(0, line.lastIndexOf(' ')), Number(line.split(' ').at(-1))]))
}
