import { stripVTControlCharacters } from 'node:util'
import { describe, expect, it } from 'vitest'
import { DOWN, silent } from '../../admin/doctor/testing/case.ts'
import { A, B, C, healthy } from '../../admin/doctor/testing/statuses.ts'
import type { Interval } from '../../admin/top/interval.ts'
import { topJson } from '../../admin/top/json.ts'
import type { NodeSample } from '../../admin/top/poll.ts'
import { renderTop as view } from './view.ts'

const IDLE: Interval = { committed: 0, aborted: 0, failed: 0, durations: [], programs: [], callers: [] }
const BUSY: Interval = {
  committed: 1_234.56,
  aborted: 12,
  failed: 0.5,
  durations: [
    { ms: 1.28, count: 900 },
    { ms: 7.168, count: 300 },
  ],
  programs: [
    { text: 'for key, value in scan $prefix { put key \x1b[2J value; }', runs: 10, cost: 7_500 },
    { text: 'get $key;', runs: 1_000, cost: 2_500 },
  ],
  callers: [],
}
const LOAD = {
  upMs: 1,
  committed: 0,
  aborted: 0,
  failed: 0,
  waiting: 3,
  durations: [],
  programs: [],
  heavy: [],
  indexGaps: [],
  callers: [],
  overload: undefined,
  failures: [],
}

const NODES: readonly NodeSample[] = healthy({
  [A]: { load: LOAD, peers: silent(C) },
  [B]: { load: LOAD, peers: silent(C) },
  [C]: DOWN,
}).map((server) => ({ server, interval: server.address === A ? BUSY : server.reached ? IDLE : null }))

const WIDE = { columns: 120, rows: 24, hasColours: false }

describe('the view', () => {
  it('shows the nodes and the most expensive programs', () => {
    expect(view(NODES, WIDE)).toEqual([
      '2 of 3 nodes are up, 10.0.0.1:50051 leads',
      '1,247 transactions/s, p50 1.3 ms, p99 7.2 ms, 12 aborted/s, 0.5 failed/s',
      '',
      '  node            role      tx/s   p50     p99     waiting  lag  disk    data     memory  clients',
      '* 10.0.0.1:50051  leader    1,247  1.3 ms  7.2 ms  3        0    1.2 ms  977 KiB  95 MiB  5',
      '  10.0.0.2:50051  follower  0      -       -       3        0    1.2 ms  977 KiB  95 MiB  5',
      '  10.0.0.3:50051  unreachable: connection refused',
      '',
      '  cost  runs/s  per run  program',
      '  75 %  10      750      for key, value in scan $prefix { put key \\u{1b}[2J value; }',
      '  25 %  1,000   2.5      get $key;',
    ])
  })

  it.each([
    [60, 24],
    [40, 10],
    [20, 9],
    [10, 24],
    [8, 3],
    [1, 1],
  ])('fits into %d columns and %d rows', (columns, rows) => {
    const lines = view(NODES, { columns, rows, hasColours: false })
    expect(Math.max(...lines.map((line) => line.length))).toBeLessThanOrEqual(columns)
    expect(lines.length).toBeLessThanOrEqual(rows)
  })

  it('uses colours only if they are enabled', () => {
    const coloured = view(NODES, { ...WIDE, hasColours: true })
    expect(coloured[6]).toBe('\x1b[31m  10.0.0.3:50051  unreachable: connection refused\x1b[0m')
    expect(coloured.at(-1)).toContain('\x1b[34mget\x1b[0m')
    expect(coloured.map((line) => stripVTControlCharacters(line))).toEqual(view(NODES, WIDE))
  })
})

it('topJson formats a sample as one JSON object', () => {
  const { nodes, ...cluster } = JSON.parse(topJson(NODES))
  expect(cluster).toEqual({
    callers: [],
    findings: [expect.objectContaining({ code: 'node-down', severity: 'attention' })],
    healthy: true,
    summary: '2 of 3 nodes are up, 10.0.0.1:50051 leads',
    leader: A,
    up: 2,
    members: 3,
    committed: 1_234.6,
    aborted: 12,
    failed: 0.5,
    p50Ms: 1.28,
    p99Ms: 7.168,
    programs: BUSY.programs,
    failures: [],
  })
  expect(nodes[0]).toMatchObject({ address: A, reached: true, role: 'leader', committed: 1_234.6, waiting: 3, lag: 0 })
  expect(nodes[2]).toEqual({ address: C, reached: false, why: 'connection refused' })
})

it('adds up the failures of all nodes, and lists those that continue first', () => {
  const old = [1, 2, 3, 4, 5].map((n) => ({ program: `m.p${n}`, code: 'overflow', count: 100 * n, agoMs: 600_000 }))
  const current = { program: 'm.now', code: 'type_error', file: '\x1b.decree', line: 3, count: 2, agoMs: 3_000 }
  const servers = healthy({
    [A]: { load: { ...LOAD, failures: [...old, current] } },
    [B]: { load: { ...LOAD, failures: [current] } },
  })
  const lines = view(
    servers.map((server) => ({ server, interval: IDLE })),
    WIDE,
  )
  expect([...lines.slice(8, 11), lines.at(-1)]).toEqual([
    '  failed  program  error       at               last',
    '  4       m.now    type_error  \\u{1b}.decree:3  3 seconds ago',
    '  500     m.p5     overflow    -                10 minutes ago',
    '  --json lists 1 more',
  ])
})
