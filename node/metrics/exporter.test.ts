import { beforeAll, describe, expect, it } from 'vitest'
import { STATUS } from '../api/testing/fixture.ts'
import { createExporter, type Exporter } from './exporter.ts'
import type { Reading } from './reading.ts'
import { describeNotReady } from './reading.ts'

const SELF = '127.0.0.1:50051'
const PEER = '127.0.0.2:50051'
const OTHER = '127.0.0.3:50051'
const MEMBERS = [SELF, PEER, OTHER].map((address, index) => ({ id: index === 0 ? STATUS.id! : `${index}`, address }))
const peer = (address: string, silentMs: number | null) => ({ address, silentMs, roundTripMs: 1 })

const READING: Reading = {
  status: { ...STATUS, members: MEMBERS, peers: [peer(PEER, 400), peer(OTHER, null)] },
  lagSlots: 12,
  underWay: 3,
  live: { queries: 0, runs: 0, lagMs: 0, bytes: 0 },
  failureTotals: new Map([['m.f', 3]]),
  heavyPrograms: [{ label: 'm.f', text: 'm.f', ratio: 0.6, use: '', agoMs: 0 }],
  programTotals: [],
  sharedTotals: [],
  callers: [],
  certificates: [],
  streams: 2,
  maxBytes: Number.POSITIVE_INFINITY,
  disk: { journalBytes: 100, freeBytes: 200, sizeBytes: 300 },
}

describe('the metrics page', () => {
  let exporter: Exporter

  beforeAll(async () => {
    exporter = await createExporter()
  })

  /** Returns the samples of a metric. `name` omits the prefix `decree_`. */
  async function samples(name: string, reading: Reading | null = READING): Promise<readonly string[]> {
    const text = await exporter.text(reading)
    return text.split('\n').filter((line) => line.startsWith(`decree_${name}{`) || line.startsWith(`decree_${name} `))
  }

  it('contains the values that the node reports', async () => {
    expect(await samples('lag_slots')).toEqual(['decree_lag_slots 12'])
    expect(await samples('watches')).toEqual(['decree_watches 6'])
    expect(await samples('data_full')).toEqual(['decree_data_full 1'])
    expect(await samples('members_reachable')).toEqual(['decree_members_reachable 2'])
    expect(await samples('role')).toContain('decree_role{role="leader"} 1')
    expect(await samples('program_cache_lookups_total')).toEqual([
      'decree_program_cache_lookups_total{result="text_hit"} 5',
      'decree_program_cache_lookups_total{result="shape_hit"} 4',
      'decree_program_cache_lookups_total{result="miss"} 3',
    ])
  })

  it('drops the series of removed members', async () => {
    const both = [`decree_peer_reachable{peer="${PEER}"} 1`, `decree_peer_reachable{peer="${OTHER}"} 0`]
    expect(await samples('peer_reachable')).toEqual(both)
    const status = { ...READING.status, peers: [peer(OTHER, 2_500)] }
    expect(await samples('peer_reachable', { ...READING, status })).toEqual(both.slice(1))
  })

  it('omits metrics without a value, and all node metrics during startup', async () => {
    expect(await samples('data_max_bytes', { ...READING, maxBytes: 5 })).toEqual(['decree_data_max_bytes 5'])
    expect(await samples('data_max_bytes')).toEqual([])
    expect(await samples('disk_free_bytes', { ...READING, disk: null })).toEqual([])
    expect(await samples('keys', null)).toEqual([])
    expect(await samples('process_start_time_seconds', null)).toHaveLength(1)
  })

  it('reports durations in seconds, and counts redirected calls without timing them', async () => {
    const { measurements } = exporter
    measurements.transaction('committed', 2)
    measurements.transaction('redirected', 500)
    measurements.roundTrip(PEER, 1.5)
    measurements.leading(false)
    expect(await samples('transactions_total')).toEqual(
      expect.arrayContaining([
        'decree_transactions_total{outcome="committed"} 1',
        'decree_transactions_total{outcome="redirected"} 1',
      ]),
    )
    expect(await samples('call_duration_seconds_sum')).toEqual(['decree_call_duration_seconds_sum 0.002'])
    expect(await samples('peer_round_trip_seconds_sum')).toEqual([
      `decree_peer_round_trip_seconds_sum{peer="${PEER}"} 0.0015`,
    ])
    expect(await samples('leader_changes_total')).toContain('decree_leader_changes_total{planned="false"} 1')
  })
})

describe('node readiness', () => {
  const why = (more: Partial<typeof STATUS>) => describeNotReady({ ...READING.status, ...more })

  it('requires a reachable majority', () => {
    expect(why({})).toBeNull()
    expect(why({ peers: [peer(PEER, 5_000), peer(OTHER, null)] })).toBe('No majority is reachable: 1 of 3 members.')
    // One member out of two is not a majority.
    expect(why({ members: MEMBERS.slice(0, 2), peers: [peer(PEER, null)] })).toMatch(/1 of 2/)
    expect(why({ members: MEMBERS.slice(0, 1), peers: [] })).toBeNull()
  })

  it('requires the node to be a member of a formed cluster', () => {
    expect(why({ members: [] })).toBe('The cluster is not formed yet.')
    expect(describeNotReady({ ...READING.status, members: [] }, [PEER, OTHER])).toBe(
      `The cluster is not formed yet: this node is waiting for ${PEER}, ${OTHER}.`,
    )
    expect(why({ members: MEMBERS.slice(1) })).toBe('This node is not a member of the cluster yet.')
  })
})
