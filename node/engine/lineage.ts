import type { Epoch } from '../../proto/gen/decree/v1/store.ts'
import { type CompleteRestore, readEpochs, readRestore } from '../codec/lineage.ts'
import { type ReadView, StoreError } from '../store/index.ts'

/** Caches a store's epochs and its latest restore, because requests need them, and reading them scans the sessions. */
export class Lineage {
  readonly #view: ReadView
  #readAt: number | undefined = -1
  #epochs: readonly Epoch[] = []
  #restore: CompleteRestore | undefined

  constructor(view: ReadView) {
    this.#view = view
  }

  /** Oldest first. Returns the same array until the epochs may have changed. */
  get epochs(): readonly Epoch[] {
    this.#refresh()
    return this.#epochs
  }

  get restore(): CompleteRestore | undefined {
    this.#refresh()
    return this.#restore
  }

  #refresh(): void {
    const view = this.#view
    if (this.#readAt === view.lineageChanges) return
    try {
      this.#epochs = readEpochs(view)
      this.#restore = readRestore(view)
      this.#readAt = view.lineageChanges
    } catch (thrown) {
      // Callers run outside the engine, where an error would end the process. Requests report it, and we try again.
      if (!(thrown instanceof StoreError)) throw thrown
    }
  }
}
