import {
  assert,
  type Ballot,
  compareBallots,
  type DurableState,
  type MessageBody,
  type Vote,
  voteOf,
  type Write,
} from '../core/index.ts'

/** How long a deferred write waits for another write to share a sync with. */
export const DEFERRED_TICKS_MAX = 10

/**
 * Whether a batch only merges the decree in the node's accepted slot, and can therefore share the next vote's sync.
 *
 * To the core, the delay looks like a slow disk: the slot is not reported as complete until the merge is durable. A
 * change of configuration is persisted immediately, because a removed node is about to exit.
 */
export function isDeferrable([first, ...others]: readonly Write[], acceptedSlot: number | undefined): boolean {
  if (first?.type !== 'merge' || first.slot !== acceptedSlot || first.decree.header.next !== undefined) return false
  return others.every(({ type }) => type === 'marks' || type === 'forget')
}

/**
 * Asserts that a node's messages report only state that would survive a crash. The core is supposed to hold each
 * message back until that state is durable. This class double-checks the core by tracking the writes that the storage
 * has confirmed.
 */
export class DurableWrites {
  #token = 0
  #promised: Ballot
  #vote: Vote
  #complete: number

  constructor({ promised, accepted, marks }: Pick<DurableState, 'promised' | 'accepted' | 'marks'>) {
    this.#promised = promised
    this.#vote = voteOf(accepted)
    this.#complete = marks.complete
  }

  /** A number that increases with the node's durable promises and votes, and never decreases. */
  get progress(): number {
    return this.#promised.counter + this.#vote.slot
  }

  /** Called when the storage reports that the writes identified by `token` are durable. */
  add(token: number, writes: readonly Write[]): void {
    assert(token === this.#token + 1, 'writes become durable in order', { token, previous: this.#token })
    this.#token = token
    for (const write of writes) {
      if (write.type === 'promised') this.#promised = write.ballot
      else if (write.type === 'accepted') this.#vote = voteOf(write)
      else if (write.type === 'marks') this.#complete = write.complete
    }
  }

  /** Asserts that the state reported in a message is durable. Call this before sending any message from the core. */
  assertCovers(body: MessageBody): void {
    if (body.type === 'voted') {
      const durable = this.#vote
      const isDurable = durable.slot >= body.slot && compareBallots(durable.ballot, body.ballot) >= 0
      assert(isDurable, 'a vote follows a durable write', { sent: body, durable })
    }
    // A node must store a ballot durably before using the ballot in a message. Otherwise, after a crash, the node could
    // reuse the same ballot for a different decree.
    if (body.type === 'promise' || body.type === 'prepare' || body.type === 'accept') {
      const { type, ballot } = body
      const durable = this.#promised
      assert(compareBallots(durable, ballot) >= 0, 'a ballot is used after a durable promise', {
        type,
        ballot,
        durable,
      })
    }
    if ('complete' in body) {
      const { type, complete } = body
      const durable = this.#complete
      assert(complete <= durable, 'a node reports only durable slots as complete', { type, complete, durable })
    }
  }
}
