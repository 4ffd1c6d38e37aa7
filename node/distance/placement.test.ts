import { describe, expect, it } from 'vitest'
import type { Config } from '../core/index.ts'
import { Placement } from './placement.ts'
import { createRoundTrips, type RoundTrips } from './round-trips.ts'

const WEST = '000000000000000a'
const MIDDLE = '000000000000000b'
const FAR = '000000000000000c'
const CONFIG: Config = {
  cluster: 'c',
  version: 1,
  members: [
    { id: WEST, address: 'west:1' },
    { id: MIDDLE, address: 'middle:1' },
    { id: FAR, address: 'far:1' },
  ],
}
const ROUND_TRIP_MS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  west: { west: 0.3, middle: 21.8, far: 169 },
  middle: { west: 21.8, middle: 0.3, far: 189.2 },
  far: { west: 169, middle: 189.2, far: 0.3 },
}

/** Returns the round-trip times known to the node `self`: its own measurements and those reported by its peers. */
function roundTrips(self: string): RoundTrips {
  const trips = createRoundTrips(
    self,
    () => undefined,
    () => 0,
  )
  const between = (one: string, other: string) => ROUND_TRIP_MS[nameOf(one)]?.[nameOf(other)] ?? 0
  for (const { id } of CONFIG.members) {
    if (id === self) continue
    const response = CONFIG.members
      .filter((other) => other.id !== id)
      .map((other) => ({ node: other.id, ms: between(id, other.id) }))
    trips.onPing({ cluster: 'c', from: id, to: self, sentAtUs: 0, clockMs: 0, response }, CONFIG, between(self, id))
  }
  return trips
}

const nameOf = (id: string) => CONFIG.members.find((member) => member.id === id)?.address.split(':')[0] ?? ''

/**
 * Simulates callers in the given regions, at the given rates in calls per second. Returns the member to which `self`
 * hands off leadership, and the number of seconds until the handoff.
 */
function decide(
  self: string,
  calls: Readonly<Record<string, number>>,
  known: readonly string[] = ['west', 'middle', 'far'],
  avoided: readonly string[] = [],
) {
  const placement = new Placement()
  const trips = roundTrips(self)
  for (let second = 1; second <= 20; second += 1) {
    for (const [region, count] of Object.entries(calls)) {
      const distances = new Map(known.map((name) => [`${name}:1`, ROUND_TRIP_MS[region]?.[name] ?? 0]))
      placement.recordClientLatencies({ calls: count, distances }, CONFIG, trips)
    }
    const to = placement.chooseLeader(self, CONFIG, trips, avoided)
    if (to !== null) return { to: nameOf(to), second }
  }
  return null
}

describe('leader placement', () => {
  it('picks the node that minimizes the mean call latency', () => {
    expect(decide(MIDDLE, { west: 40, middle: 5, far: 5 })?.to).toBe('west')
    expect(decide(WEST, { middle: 40, west: 4 })?.to).toBe('middle')
    expect(decide(FAR, { west: 10, middle: 10, far: 10 })?.to).toBe('west')
  })

  it('moves the leader only after three consecutive checks', () => {
    expect(decide(MIDDLE, { west: 40 })?.second).toBe(3)
  })

  it('does not move the leader for a small gain', () => {
    // Moving the leader to `far` gains nothing. The callers there would save a 169 ms round trip, but the leader would
    // need just as long to reach a majority.
    expect(decide(WEST, { far: 40 })).toBeNull()
    expect(decide(WEST, { west: 20, middle: 22 })).toBeNull()
    expect(decide(WEST, { west: 40 })).toBeNull()
  })

  it('does not move the leader if there are few or no calls', () => {
    expect(decide(MIDDLE, { west: 0 })).toBeNull()
    expect(decide(MIDDLE, {})).toBeNull()
    expect(decide(MIDDLE, { west: 0.5 })).toBeNull()
  })

  it('assumes that requests are forwarded if a caller can reach only one node', () => {
    expect(decide(MIDDLE, { west: 40 }, ['west'])?.to).toBe('west')
  })

  it('discards its statistics when another node leads', () => {
    const placement = new Placement()
    const trips = roundTrips(MIDDLE)
    const near = () =>
      placement.recordClientLatencies(
        {
          calls: 40,
          distances: new Map(Object.entries(ROUND_TRIP_MS.west ?? {}).map(([name, ms]) => [`${name}:1`, ms])),
        },
        CONFIG,
        trips,
      )
    near()
    expect(placement.chooseLeader(MIDDLE, CONFIG, trips)).toBeNull()
    near()
    placement.reset()
    expect(placement.chooseLeader(MIDDLE, CONFIG, trips)).toBeNull()
    near()
    expect(placement.chooseLeader(MIDDLE, CONFIG, trips)).toBeNull()
  })

  it('ignores invalid round-trip times', () => {
    const placement = new Placement()
    const trips = roundTrips(MIDDLE)
    for (let checks = 0; checks < 5; checks += 1) {
      for (const ms of [Number.NaN, -1, Number.POSITIVE_INFINITY]) {
        placement.recordClientLatencies({ calls: 99, distances: new Map([['west:1', ms]]) }, CONFIG, trips)
      }
      expect(placement.chooseLeader(MIDDLE, CONFIG, trips)).toBeNull()
    }
  })
})

it('placement does not choose a member with a slow disk', () => {
  const known = ['west', 'middle', 'far']
  expect(decide(FAR, { west: 100 }, known, [WEST])).toEqual(decide(FAR, { middle: 100 }))
  expect(decide(FAR, { west: 100 }, known, [WEST])).not.toEqual(decide(FAR, { west: 100 }))
})
