import { describe, expect, test, vi } from 'vitest'
import { LIMITS } from '../shared/limits.ts'
import { Intake, requestUnits } from './intake.ts'

const until = (condition: () => void) => vi.waitFor(condition, { timeout: 50_000, interval: 2 })

/** Counts event loop turns until `stop` is called. */
function countTurns(): { readonly now: () => number; readonly stop: () => void } {
  let turns = 0
  let isStopped = false
  const count = () => {
    turns += 1
    if (!isStopped) setImmediate(count)
  }
  setImmediate(count)
  return {
    now: () => turns,
    stop: () => {
      isStopped = true
    },
  }
}

describe('Intake', () => {
  test('serves clients round-robin, and limits the work per event loop turn', async () => {
    const intake = new Intake(() => 0)
    const turns = countTurns()
    const read: { readonly who: string; readonly turn: number; readonly units: number }[] = []
    const client = (who: string, left: number) => {
      intake.add((units) => {
        const taken = Math.min(units, left)
        read.push({ who, turn: turns.now(), units: taken })
        if (taken < left) client(who, left - taken)
        return taken
      })
    }
    const chunk = LIMITS.clientAtOnceBytesMax
    client('a', 20 * chunk)
    client('b', 2 * chunk)
    expect(read).toEqual([])
    await until(() => expect(read).toHaveLength(22))
    turns.stop()
    expect(
      read
        .slice(0, 6)
        .map(({ who }) => who)
        .join(''),
    ).toBe('ababaa')
    const byTurn = new Map<number, number>()
    for (const { turn, units } of read) byTurn.set(turn, (byTurn.get(turn) ?? 0) + units)
    expect(byTurn.size).toBe(Math.ceil((22 * chunk) / LIMITS.clientTurnBytesMax))
    expect(Math.max(...byTurn.values())).toBe(LIMITS.clientTurnBytesMax)
  })

  test("ends the turn after a request that exceeds the turn's budget", async () => {
    const intake = new Intake(() => 0)
    const turns = countTurns()
    const read: number[] = []
    for (let times = 0; times < 3; times++) {
      intake.add(() => {
        read.push(turns.now())
        return requestUnits(LIMITS.messageBytesMax)
      })
    }
    await until(() => expect(read).toHaveLength(3))
    turns.stop()
    expect(new Set(read).size).toBe(3)
  })

  test('resumes when work is added after it has gone idle', async () => {
    const intake = new Intake(() => 0)
    for (let times = 0; times < 2; times++) {
      let units = 0
      intake.add((given) => {
        units = given
        return given
      })
      await until(() => expect(units).toBe(LIMITS.clientAtOnceBytesMax))
    }
  })
})
