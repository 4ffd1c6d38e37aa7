import assert from 'node:assert/strict'
import { encodePatch, openStore, type Storage, type Store } from '../store/index.ts'
import { withTimeout } from './until.ts'

const CONFIG = { cluster: 'c0ffee', version: 1, members: [{ id: '0123456789abcdef', address: 'node-1:50051' }] }
const BALLOT = { counter: 1, node: '0123456789abcdef' }
/** The number of distinct keys. It is small, so that most writes are overwrites. */
const KEYS = 40
/** These thresholds are so low that a checkpoint is almost always in progress. */
const OPTIONS = { checkpointRows: 7, sliceRows: 2, checkpointsOnClose: false }

/**
 * A reference model of the store. The nth write always has the same content, so the number of writes is enough to
 * compute the expected state.
 */
export class StoreModel {
  /** The number of writes that the store has reported as durable. */
  #durable = 0
  #begun = 0
  /**
   * A generation counter that is incremented before each crash. The model ignores write completions from earlier
   * generations.
   */
  #generation = 0

  /** Opens the store, and checks that it contains every durable write and no partial writes. */
  async open(storage: Storage): Promise<Store> {
    const store = await withTimeout(openStore(storage, OPTIONS), 'the store is not open')
    const { revision } = store.view
    assert.ok(
      revision >= this.#durable,
      `write ${this.#durable} was durable, but the store ends with write ${revision}`,
    )
    assert.ok(revision <= this.#begun, `the store has write ${revision}, but the last one was ${this.#begun}`)
    assert.equal(store.restored.marks.applied, revision)
    for (let key = 0; key < KEYS; key += 1) {
      // The revision that last wrote this key.
      const latest = revision - ((((revision - key) % KEYS) + KEYS) % KEYS)
      const entry = store.view.get(`key${key}`)
      assert.equal(
        entry?.value ?? null,
        latest > 0 ? valueAt(latest) : null,
        `key${key} is wrong after write ${revision}`,
      )
    }
    this.#durable = revision
    this.#begun = revision
    return store
  }

  /** Makes the model ignore the results of all writes still in progress. Call this before simulating a crash. */
  abandonPendingWrites(): void {
    this.#generation += 1
  }

  /** Performs `count` more writes, and resolves when they are durable. */
  write(store: Store, count: number): Promise<void> {
    return withTimeout(this.begin(store, count), 'a write is not durable')
  }

  /** Like `write`, but without a timeout. Keeps five writes in flight. */
  async begin(store: Store, count: number): Promise<void> {
    const end = this.#begun + count
    const generation = this.#generation
    const work = async () => {
      while (this.#begun < end && generation === this.#generation) {
        this.#begun += 1
        const slot = this.#begun
        await store.write(writesOf(slot))
        if (generation === this.#generation) this.#durable = Math.max(this.#durable, slot)
      }
    }
    await Promise.all(Array.from({ length: 5 }, work))
  }
}

/** Returns the value to write in `slot`. Every eleventh value is null, which deletes the key. */
function valueAt(slot: number): string | null {
  return slot % 11 === 0 ? null : `value ${slot} `.repeat(1 + (slot % 5) * 100)
}

function writesOf(slot: number): Parameters<Store['write']>[0] {
  const entries = new Map([[`key${slot % KEYS}`, { revision: slot, version: 0, value: valueAt(slot) }]])
  const body = encodePatch({ revision: slot, timeMs: slot, entries, sessions: new Map() })
  const decree = { header: { config: CONFIG, collectable: 0, count: 1 }, body }
  return [
    { type: 'accepted', ballot: BALLOT, slot, origin: BALLOT, decree },
    { type: 'merge', slot, decree },
    { type: 'marks', complete: slot, from: 1, applied: slot, floor: 0 },
  ]
}
