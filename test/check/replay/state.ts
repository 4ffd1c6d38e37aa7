import type { ProgramView, ScanRange, ViewEntry, Written } from '../../../lang/index.ts'
import { naiveScan } from '../../../lang/testing/scanned.ts'

/** An in-memory key-value store that can be rolled back to an earlier state. */
export class State implements ProgramView {
  /** The store revision that the next program will see, which is the revision of the last write transaction. */
  revision = 0
  readonly #entries = new Map<string, ViewEntry>()
  readonly #journal: { readonly key: string; readonly before: ViewEntry | undefined }[] = []

  get(key: string): ViewEntry | undefined {
    return this.#entries.get(key)
  }

  scan(...range: ScanRange): readonly (readonly [key: string, entry: ViewEntry])[] {
    return naiveScan(this.#entries, ...range)
  }

  apply(writes: ReadonlyMap<string, Written>, revision: number): void {
    for (const [key, { value, version }] of writes) {
      this.#journal.push({ key, before: this.#entries.get(key) })
      this.#entries.set(key, { value, version, revision })
    }
  }

  /** A savepoint for the current state. Pass it to `rollBackTo` to undo all later writes. */
  get moment(): number {
    return this.#journal.length
  }

  rollBackTo(moment: number): void {
    while (this.#journal.length > moment) {
      const change = this.#journal.pop()
      if (change === undefined) return
      if (change.before === undefined) this.#entries.delete(change.key)
      else this.#entries.set(change.key, change.before)
    }
  }
}
