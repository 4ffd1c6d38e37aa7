import { expect, test } from 'vitest'
import { type Config, Core, type MessageBody, NO_BALLOT } from '../core/index.ts'
import { ContactMonitor } from './watching.ts'

const CONFIG: Config = {
  cluster: 'c0ffee',
  version: 1,
  members: ['a', 'b', 'c'].map((id) => ({ id, address: `${id}:1` })),
}
const MARKS = { complete: 10, from: 11, applied: 10, floor: 0 }
const LEADER = { counter: 1, node: 'b' }

/** A test node that starts with all slots up to 10 applied. */
class Node {
  readonly #core = new Core('a', {
    config: CONFIG,
    promised: NO_BALLOT,
    accepted: null,
    marks: MARKS,
    sync: null,
    recent: [],
  })
  readonly #contact = new ContactMonitor()

  receive(body: MessageBody): void {
    this.#core.step({ type: 'message', message: { cluster: 'c0ffee', from: 'b', to: 'a', body } })
  }

  /** Delivers a heartbeat that reports the slots up to `chosen` as decided. */
  heartbeat(chosen: number): void {
    this.receive({ type: 'heartbeat', ballot: LEADER, chosen, round: 1, collectable: 0 })
  }

  merge(slot: number): void {
    const header = { config: CONFIG, collectable: 0, count: 1 }
    this.receive({ type: 'chosen', slot, decree: { header, body: new Uint8Array([slot]) } })
  }

  tick(): string | null {
    this.#core.step({ type: 'tick' })
    return this.#contact.tick(this.#core, true)
  }
}

test('after a restart or a partition, a node serves watches only once it has merged the slots it missed', () => {
  const node = new Node()
  expect(node.tick()).toContain('lost')
  node.heartbeat(11)
  expect(node.tick()).toContain('catching up')
  node.merge(11)
  expect(node.tick()).toBeNull()
  for (let ticks = 0; ticks <= 100; ticks += 1) node.tick()
  expect(node.tick()).toContain('lost')
  node.heartbeat(12)
  expect(node.tick()).toContain('catching up')
  node.merge(12)
  expect(node.tick()).toBeNull()
})

test('a lagging node keeps serving watches for at most a second', () => {
  const node = new Node()
  node.heartbeat(10)
  expect(node.tick()).toBeNull()
  for (let ticks = 0; ticks <= 100; ticks += 1) {
    node.heartbeat(11)
    expect(node.tick()).toBeNull()
  }
  node.heartbeat(11)
  expect(node.tick()).toContain('catching up')
})
