import { describe, expect, it } from 'vitest'
import type { Request, Response } from '../../node/exec/index.ts'
import { DEFAULT_HISTORY_BOUNDS } from '../../node/history/index.ts'
import type { Machine, MachineOptions } from './machine.ts'
import { LONG_TICKS } from './truth.ts'
import { World } from './world.ts'

/**
 * The round-trip times between three regions, from the CASPaxos paper. Each row is `[region, region, ms]`. The leader
 * is in region 0.
 */
const ROUND_TRIPS_MS = [
  [0, 1, 21.8],
  [0, 2, 169],
  [1, 2, 189.2],
] as const

const MACHINE: Omit<MachineOptions, 'isForwarding'> = {
  core: { rotateTicks: 0 },
  executor: {},
  watches: {},
  retention: {},
  history: DEFAULT_HISTORY_BOUNDS,
  historyShare: 1,
  store: {
    checkpointBytes: 10_000_000,
    checkpointRows: 100_000,
    checkpointRecords: 2_000,
    sliceRows: 200,
    sliceBytes: 100_000,
    slicesMax: 16,
    changedKeysBytes: 1_000_000,
    rowCacheBytes: 2 ** 16,
    offeredBytesMin: 0,
    segmentBytes: 1_000_000,
    firstSegmentBytes: 1_000_000,
  },
  chunkBytes: 500_000,
  clockRate: 1,
  isResting: false,
  comparisonTicks: 100,
  parseMs: 1,
  workStepMs: 0,
  turnMs: 0,
  parserDies: 0,
}

/** The network delay between a caller and its local node, in ms. Callers also pause for this long between calls. */
const LOCAL_DELAY_MS = 0.1

const INCREMENT = 'put $key get $key + 1;'

/**
 * Starts one caller per region, and returns each caller's median latency in ms. Each caller has its own key and runs
 * the program `text` on that key repeatedly. Requests go to the caller's local node if `isForwarding` is set, and
 * otherwise directly to the leader.
 */
async function medianLatencies(isForwarding: boolean, text = INCREMENT): Promise<readonly number[]> {
  const world = new World(
    1,
    3,
    { batchBytesMax: 4_000_000, sessionIdleMs: 3_600_000, renewalMs: 10_000, absentTicks: LONG_TICKS },
    () => ({ ...MACHINE, isForwarding }),
    null,
  )
  const { schedule, machines, network } = world
  network.behavior.delayMs = LOCAL_DELAY_MS
  for (const machine of machines) {
    machine.disk.behavior.commitMs = 0.3
    machine.start()
  }
  await schedule.run(10_000, () => machines.some(({ leads }) => leads))
  const regions = [...machines].sort((a, b) => Number(b.leads) - Number(a.leads))
  const nameOf = (region: number) => regions[region]?.name ?? ''
  for (const [one, other, ms] of ROUND_TRIPS_MS) network.setLinkDelay(nameOf(one), nameOf(other), ms / 2)
  // Nodes use the lowest recent sample as their round-trip estimate. We have just slowed the links down, so wait for
  // the old, fast samples to expire.
  await schedule.run(schedule.now + 5_000)

  const waits = regions.map((beside): readonly number[] => {
    const asked = isForwarding ? beside : (regions[0] ?? beside)
    const travel = (from: Machine, to: Machine, arrive: () => void) =>
      from === to ? schedule.after(LOCAL_DELAY_MS, arrive) : network.send(from.name, to.name, arrive)
    const waited: number[] = []
    let session = ''
    const ask = (number: number): void => {
      const fromMs = schedule.now
      const parameters = new Map([['key', beside.name]])
      const kind: Request['kind'] = session === '' ? { type: 'open' } : { type: 'program', text, parameters }
      const responded = (response: Response): void => {
        if (response.type === 'opened') session = `s${response.session}`
        else if (response.type === 'committed') waited.push(schedule.now - fromMs)
        else throw new Error(`answered ${response.type}`)
        schedule.after(LOCAL_DELAY_MS, () => ask(number + 1))
      }
      const rejected = (): never => {
        throw new Error('the node is not listening')
      }
      travel(beside, asked, () =>
        asked.submit(
          { session, number, acked: number, deadlineMs: 0, kind },
          5_000,
          (response) => travel(asked, beside, () => responded(response)),
          rejected,
        ),
      )
    }
    ask(1)
    return waited
  })
  await schedule.run(schedule.now + 6_000)
  return waits.map((waited) => waited.toSorted((a, b) => a - b)[Math.floor(waited.length / 2)] ?? Number.NaN)
}

describe('latency across three regions with one caller in each', () => {
  it('is a round trip to the leader plus one to its quorum if callers contact the leader directly', async () => {
    const [first = 0, second = 0, third = 0] = await medianLatencies(false)
    expect(first).toBeLessThan(21.8 + 2)
    expect(second).toBeGreaterThan(2 * 21.8)
    expect(third).toBeGreaterThan(169 + 21.8)
  })

  it('is one round trip for a forwarded read, because the forwarding node confirms the leader', async () => {
    const [first = 0, second = 0, third = 0] = await medianLatencies(true, 'get $key;')
    expect(first).toBeLessThan(21.8 + 2)
    expect(second).toBeLessThan(21.8 + 2)
    expect(third).toBeLessThan(169 + 2)
  })

  it('is one round trip for a write that the local node forwards', async () => {
    const [first = 0, second = 0, third = 0] = await medianLatencies(true)
    expect(first).toBeLessThan(21.8 + 2)
    expect(second).toBeLessThan(21.8 + 2)
    // The round trip to the leader takes 169 ms. The leader proposes one slot at a time, so the request may wait
    // another 21.8 ms for the previous slot to be chosen.
    expect(third).toBeLessThan(169 + 21.8)
  })
})
