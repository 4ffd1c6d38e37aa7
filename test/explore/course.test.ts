import { expect, it } from 'vitest'
import type { Message } from '../../node/core/index.ts'
import { RULES } from '../../node/core/rules.ts'
import { DEFAULT_BOUNDS } from './bounds.ts'
import { Histories } from './histories.ts'
import { checkStep } from './judge.ts'
import { applyEvent, createNodeModel, type NodeEvent, type NodeModel } from './local.ts'
import { configOf, IDS, NAMES } from './names.ts'
import { messageText } from './texts.ts'

const BOUNDS = { ...DEFAULT_BOUNDS, collects: 1, ring: 0 }

/**
 * Runs three consensus cores through a scripted scenario, with the explorer's safety checks. Use it for scenarios that
 * are too long for the explorer to find.
 */
class Scenario {
  readonly #locals: NodeModel[] = IDS.map((_, index) => createNodeModel(index, BOUNDS, RULES))
  readonly #sent: Message[] = []
  readonly #histories = new Histories(configOf(BOUNDS))
  #history = this.#histories.at(0)

  local(name: string): NodeModel {
    return this.#locals['ABC'.indexOf(name)] as NodeModel
  }

  do(name: string, happening: NodeEvent): void {
    const outcome = applyEvent(this.local(name), happening, BOUNDS, RULES)
    this.#locals['ABC'.indexOf(name)] = outcome.local
    this.#sent.push(...outcome.sent)
    this.#history = checkStep(this.#histories, this.#history, outcome.local.core.state.id, outcome)
  }

  /** Completes all pending writes of the node. */
  persist(name: string): void {
    while (this.local(name).pending.length > 0) this.do(name, { type: 'persist' })
  }

  /** For each text prefix, such as `A>B accept`, delivers the most recent matching message. */
  deliver(...beginnings: readonly string[]): void {
    for (const beginning of beginnings) {
      const message = this.#sent.findLast((sent) => messageText(sent, NAMES).startsWith(beginning))
      if (message === undefined) throw new Error(`no such message was sent: ${beginning}`)
      this.do(beginning.charAt(2), { type: 'deliver', message })
    }
  }

  /** Delivers messages as `deliver` does. After each message, completes the receiver's pending writes. */
  settle(...beginnings: readonly string[]): void {
    for (const beginning of beginnings) {
      this.deliver(beginning)
      this.persist(beginning.charAt(2))
    }
  }
}

it('a deleted key stays deleted on a node that wins an election and fetches rows in the middle of a whole snapshot', () => {
  const course = new Scenario()
  course.do('A', { type: 'stand' })
  course.persist('A')
  course.settle('A>B prepare', 'B>A promise')
  course.do('A', { type: 'propose' })
  course.persist('A')
  course.settle('A>B accept 1', 'B>A voted')
  // Node A proposes slot 2, which deletes key 1. B receives the proposal but does not persist it yet. C missed slot 1,
  // so it starts to catch up.
  course.do('A', { type: 'propose' })
  course.persist('A')
  course.deliver('A>B accept 2', 'A>C accept 2')
  course.do('C', { type: 'catchUp' })
  // C becomes a candidate. In its promise, B reports that it has accepted slot 2 but has not merged any slot.
  course.do('C', { type: 'stand' })
  course.persist('C')
  course.settle('C>B prepare')
  // Slot 2 is chosen, and A drops the tombstone for key 1. C now needs a full snapshot from A to learn of the deletion.
  // C receives the first of the snapshot's two chunks.
  course.settle('B>A voted 1A slot 2')
  course.do('A', { type: 'tick' })
  course.persist('A')
  course.do('A', { type: 'collect' })
  course.settle('C>A syncRequest', 'A>C syncChunk', 'C>A syncRequest', 'A>C syncChunk')
  expect(course.local('C').core.state.sync).toMatchObject({ whole: true, cursor: '1' })
  // C wins the election and fetches missing data from B. B has not merged the deletion in slot 2 yet, so it still sends
  // key 1.
  course.settle('B>C promise', 'C>B syncRequest', 'B>C syncChunk')
  expect(course.local('C').disk.rows.get(1)?.body).toBe('1A/1')
  // Node A becomes the leader again, and C receives the rest of the snapshot.
  course.deliver('C>A heartbeat')
  course.do('A', { type: 'stand' })
  course.persist('A')
  course.settle('A>C prepare', 'C>A promise', 'A>C heartbeat')
  course.do('C', { type: 'catchUp' })
  while (course.local('C').core.state.sync !== null) course.settle('C>A syncRequest', 'A>C syncChunk')
  expect(course.local('C').disk.marks.complete).toBe(2)
  expect([...course.local('C').disk.rows.keys()]).toEqual([2])
})
