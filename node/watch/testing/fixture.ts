import { type Epoch, type KeyChange, type WatchBatch, WatchResponse } from '../../../proto/gen/decree/v1/store.ts'
import { decodeValue } from '../../codec/testing/wire-value.ts'
import type { DecreeHeader } from '../../core/index.ts'
import { History, type HistoryBounds, HistoryWindow } from '../../history/index.ts'
import { encodePatch, openMemoryStore, type PatchEntry, type Store } from '../../store/index.ts'
import type { WatchDetail, WatchOptions, WatchStream } from '../index.ts'
import { Watches } from '../index.ts'

/** A transaction's writes, by key. A null value deletes the key. */
export type Writes = Readonly<Record<string, string | null | Pick<PatchEntry, 'value' | 'owner' | 'expiresMs'>>>

/** A node's store and watches. The test controls time and the event loop. */
export class TestNode {
  readonly store: Store
  readonly watches: Watches
  readonly history: History
  nowMs = 0
  slot = 0
  revision = 0
  epochs: readonly Epoch[] = []
  #complete = 0
  #applied = 0
  readonly #bodies = new Map<number, Uint8Array>()
  #turns: (() => void)[] = []

  static async open(options: Partial<WatchOptions> = {}, bounds: Partial<HistoryBounds> = {}): Promise<TestNode> {
    return new TestNode(await openMemoryStore(), options, bounds)
  }

  private constructor(store: Store, options: Partial<WatchOptions>, bounds: Partial<HistoryBounds>) {
    this.store = store
    const host = {
      rows: store.merged,
      cluster: () => 'c',
      epochs: () => this.epochs,
      soon: (run: () => void) => void this.#turns.push(run),
      workClock: () => 0,
      nowMs: () => this.nowMs,
      rejection: () => null,
      merged: () => {
        const body = this.#bodies.get(this.#complete) ?? null
        const isKnown = this.#complete === 0 || body !== null
        return { complete: this.#complete, shown: this.#applied, body, isKnown }
      },
    }
    const window = new HistoryWindow(bounds)
    store.merged.observe(window)
    this.history = new History(window, store.view, host, options.rowsAtOnce)
    this.history.open(0, 0)
    this.watches = new Watches({ ...host, history: this.history }, options)
    this.watches.tick(null)
  }

  /**
   * Encodes the transactions as the decree for the next slot. If `isWhole` is false, the decree keeps only the last
   * write to each key.
   */
  decree(transactions: readonly Writes[], isWhole = true): { readonly slot: number; readonly body: Uint8Array } {
    const entries = new Map<string, PatchEntry>()
    const replaced: [string, PatchEntry][] = []
    for (const writes of transactions) {
      this.revision += 1
      for (const [key, written] of Object.entries(writes)) {
        const entry = typeof written === 'object' && written !== null ? written : { value: written }
        const before = entries.get(key)
        if (before !== undefined && isWhole) replaced.push([key, before])
        entries.set(key, { revision: this.revision, version: 0, ...entry })
      }
    }
    this.slot += 1
    const patch = { revision: this.revision, timeMs: 1, entries, sessions: new Map(), replaced, isWhole }
    return { slot: this.slot, body: encodePatch(patch) }
  }

  /**
   * Merges the decrees into the store, and marks all slots up to `complete` as merged. Set `isSnapshot` to simulate
   * changes that arrive in a snapshot: the watches then do not receive the decrees.
   */
  merge(
    decrees: readonly { readonly slot: number; readonly body: Uint8Array }[],
    { complete = this.slot, floor = 0, isSnapshot = false } = {},
  ): void {
    const merges = decrees.map(({ slot, body }) => ({ type: 'merge', slot, decree: { header: HEADER, body } }) as const)
    this.#complete = complete
    for (const { slot, body } of decrees) {
      this.#applied = Math.max(this.#applied, slot)
      this.#bodies.set(slot, body)
    }
    const marks = {
      type: 'marks',
      complete,
      from: complete + 1,
      applied: Math.max(complete, this.#applied),
      floor,
    } as const
    void this.store.write([...merges, marks])
    this.history.wake()
    if (this.watches.isActive) this.watches.merged(isSnapshot ? [] : decrees)
  }

  /**
   * Makes a decree known to the node without merging it into the store. A node that has caught up from a snapshot needs
   * the latest decree before it can serve watches.
   */
  learn({ slot, body }: { readonly slot: number; readonly body: Uint8Array }): void {
    this.#bodies.set(slot, body)
  }

  /** Creates the next decree from these transactions and merges it. */
  write(...transactions: readonly Writes[]): void {
    this.merge([this.decree(transactions)])
  }

  /** Runs one turn of the event loop. Returns false if there was nothing to do. */
  turn(): boolean {
    const turns = this.#turns
    this.#turns = []
    for (const run of turns) run()
    return turns.length > 0
  }

  /** Advances time by `ticks`. */
  wait(ticks: number): void {
    for (let tick = 0; tick < ticks; tick += 1) this.watches.tick(null)
  }

  runPendingWork(): void {
    while (this.turn());
  }
}

const HEADER: DecreeHeader = { config: { cluster: 'c', version: 1, members: [] }, collectable: 0, count: 1 }

/** Expands each batch that is addressed to several watches into one batch per watch. */
function expandSharedBatches({ batches, revision }: WatchResponse): WatchResponse {
  const each = batches.flatMap(({ watch, also, ...batch }) => {
    return [watch, ...also].map((id) => ({ ...batch, watch: id, also: [] }))
  })
  return { batches: each, revision }
}

/** A fake client with a single watch stream. */
export class TestClient {
  readonly responses: WatchResponse[] = []
  /** The size of each response, in bytes. */
  readonly sizes: number[] = []
  why: string | null = null
  /** Whether the client reads its responses. */
  reads = true
  readonly stream: WatchStream
  readonly #node: TestNode
  #unread: (() => void)[] = []

  constructor(node: TestNode) {
    this.#node = node
    const stream = node.watches.accept({
      write: (response, written) => {
        this.responses.push(expandSharedBatches(WatchResponse.decode(Uint8Array.from(response))))
        this.sizes.push(response.length)
        this.#unread.push(written)
      },
      reject: (why) => {
        this.why = why
      },
    })
    if (typeof stream === 'string') throw new Error(stream)
    this.stream = stream
  }

  watch(prefix: string, after: number | null, id = 1, detail: WatchDetail = {}): this {
    this.#node.watches.begin(this.stream, id, prefix, after, detail)
    return this
  }

  /** Marks the responses received so far as read, so that the node can send more. */
  readOnce(): void {
    for (const written of this.#unread.splice(0)) written()
  }

  /** Consumes the received batches and formats each as `revision flags: key=value …`. */
  takeBatches(): readonly string[] {
    do {
      this.#node.runPendingWork()
      if (!this.reads) break
      this.readOnce()
    } while (this.#node.turn())
    return this.responses.splice(0).flatMap(({ batches }) => batches.map(formatBatch))
  }
}

function formatBatch({ revision, changes, merged, reset, more, again }: WatchBatch): string {
  const flags = Object.entries({ merged, reset, more, again }).flatMap(([name, isSet]) => (isSet ? [name] : []))
  return `${[revision, ...flags].join(' ')}: ${changes.map(formatChange).join(' ')}`.trim()
}

function formatChange({ key, value, previous }: KeyChange): string {
  const before = previous === undefined ? '' : `(${previous.value === undefined ? '' : decodeValue(previous.value)})`
  return (value === undefined ? `-${key}` : `${key}=${String(decodeValue(value))}`) + before
}
