import { expect, test } from 'vitest'
import { decodePatch } from '../../store/index.ts'
import type { Response } from '../requests.ts'
import { LoneCluster, type Sent } from '../testing/lone-cluster.ts'

const T = 1_700_000_000_000

const resultOf = ({ responses }: Sent): unknown =>
  responses.map((response: Response) => (response.type === 'committed' ? response.value : response))[0]

function cluster(): LoneCluster {
  const made = new LoneCluster().lead()
  made.wallClockMs = T
  return made
}

test("now() returns the host's time at execution, and the decree's timestamp is no earlier", () => {
  const one = cluster()
  const first = one.run('l1', 1, 'put a A; now')
  one.wallClockMs = T + 7
  const second = one.run('l2', 1, 'put a A; now')
  one.wallClockMs = T + 3
  one.propose()
  expect(decodePatch(one.inFlight ?? new Uint8Array()).timeMs).toBe(T + 7)
  one.choose()
  expect([resultOf(first), resultOf(second)]).toEqual([BigInt(T), BigInt(T + 7)])
})

test('now() holds still when the clock goes back: within a batch, across batches, in reads and after a merge', () => {
  const one = cluster()
  const sent: Sent[] = []
  const ask = (text: string) => {
    one.wallClockMs -= 1_000
    sent.push(one.run(`l${sent.length}`, 1, text))
  }
  one.wallClockMs = T + 1_000
  ask('put a A; now')
  ask('put a A; now')
  one.propose()
  ask('put a A; now')
  ask('now')
  one.choose()
  one.decree()
  one.confirm()
  ask('put a A; now')
  one.decree()
  expect(sent.map(resultOf)).toEqual(sent.map(() => BigInt(T)))
  expect(one.view.timeMs).toBe(T)
})

test('now() does not go backwards under a new leader, whether or not the decree in flight survives', () => {
  for (const survives of [true, false]) {
    const one = cluster()
    one.run('l1', 1, 'put a A; now')
    one.decree()
    one.wallClockMs = T + 500
    one.run('l2', 1, 'put b B; now')
    one.propose()
    one.wallClockMs = T - 90_000
    one.reelect(survives)
    const sent = one.run('l3', 1, 'put c C; now')
    if (survives) one.choose()
    one.decree()
    expect(resultOf(sent)).toBe(BigInt(T + 500))
  }
})

test('each request gets a new UUID from the host, and a retry gets the same one', () => {
  const one = cluster()
  const sent = ['l1', 'l2'].map((session) => one.run(session, 1, 'put a A; uuid'))
  const again = one.run('l1', 1, 'put a A; uuid')
  one.decree()
  expect([...sent, again].map(resultOf)).toEqual(['uuid 1', 'uuid 2', 'uuid 1'])
})
