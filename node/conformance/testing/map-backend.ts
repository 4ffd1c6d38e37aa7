import type { Backend, Pair } from '../../store/index.ts'

/** An in-memory backend that can crash. A write becomes durable a few event loop turns after it starts. */
export class MapBackend implements Backend {
  readonly name = 'the map'
  readonly #pairs: Map<string, Pair>
  /** Applies a write to the stored key-value pairs. Tests substitute faulty versions to simulate backend bugs. */
  readonly #change: (pairs: Map<string, Pair>, changes: readonly Pair[]) => void
  #hasCrashed = false

  constructor(change = apply, pairs = new Map<string, Pair>()) {
    this.#change = change
    this.#pairs = pairs
  }

  async open() {
    return {
      pairs: [...this.#pairs.values()],
      write: async (changes: readonly Pair[]) => {
        await new Promise((resolve) => setImmediate(resolve))
        if (this.#hasCrashed) return new Promise<void>(() => undefined)
        this.#change(this.#pairs, changes)
        await new Promise((resolve) => setImmediate(resolve))
      },
      close: async () => undefined,
    }
  }

  /** Abandons all pending writes. Returns a new backend containing the durable data. */
  crash(): MapBackend {
    this.#hasCrashed = true
    return new MapBackend(this.#change, new Map(this.#pairs))
  }
}

export function apply(pairs: Map<string, Pair>, changes: readonly Pair[]): void {
  for (const pair of changes) {
    if (pair.value === null) pairs.delete(pair.key)
    else pairs.set(pair.key, pair)
  }
}
