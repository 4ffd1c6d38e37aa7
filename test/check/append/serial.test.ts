import { expect, test } from 'vitest'
import { Random } from '../../support/random.ts'
import type { MicroOperation } from '../event.ts'
import type { Operation } from '../history.ts'
import { does, HistoryBuilder } from '../testing/history-builder.ts'
import { checkAppends } from './append.ts'
import { elementsOf } from './lists.ts'

/**
 * Generates a small history whose reads return random results. The checker must accept the history if and only if some
 * serial execution produces those results.
 */

function randomHistory(random: Random): HistoryBuilder {
  const events = new HistoryBuilder()
  const open = new Set<number>()
  let element = 0
  for (let event = 0; event < 11; event += 1) {
    const process = random.below(3)
    if (open.delete(process)) {
      events.ok(process)
      continue
    }
    const steps = Array.from({ length: 1 + random.below(2) }, (): MicroOperation => {
      const key = random.pick(['x', 'y'])
      if (random.chance(0.5)) {
        element += 1
        return ['append', key, element]
      }
      const elements = Array.from({ length: element }, (_, index) => index + 1).filter(() => random.chance(0.4))
      return ['r', key, random.chance(0.2) ? elements.reverse() : elements]
    })
    if (random.chance(0.15)) {
      const freshProcess = 10 + event
      events.begin(freshProcess, does(...steps)).info(freshProcess)
      continue
    }
    open.add(process)
    events.begin(process, does(...steps))
  }
  for (const process of open) events.ok(process)
  return events
}

type Lists = ReadonlyMap<string, readonly unknown[]>

function execute({ ops, sees }: Operation, before: Lists): Lists | undefined {
  const lists = new Map(before)
  for (const op of ops) {
    const list = lists.get(op[1]) ?? []
    if (op[0] === 'append') lists.set(op[1], [...list, op[2]])
    else if (op[0] === 'r' && sees && elementsOf(op[2]).join() !== list.join()) return undefined
  }
  return lists
}

/** Whether the operations can be executed serially. Tries all orders. */
function isSerial(operations: readonly Operation[], lists: Lists = new Map()): boolean {
  if (operations.every(({ outcome }) => outcome === 'unknown')) return true
  return operations.some((operation) => {
    const rest = operations.filter((other) => other !== operation)
    if (rest.some(({ completed }) => completed < operation.invoked)) return false
    const after = execute(operation, lists)
    return after !== undefined && isSerial(rest, after)
  })
}

test('the checker accepts a history if and only if it can be executed serially', () => {
  const found = { serial: 0, other: 0 }
  for (let seed = 0; seed < 6_000; seed += 1) {
    const { operations } = randomHistory(new Random(seed)).history()
    const expected = isSerial(operations)
    found[expected ? 'serial' : 'other'] += 1
    const { valid } = checkAppends(operations)
    expect({ seed, valid }).toEqual({ seed, valid: expected })
  }
  expect(Math.min(found.serial, found.other)).toBeGreaterThan(200)
})
