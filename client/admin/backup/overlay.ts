import { hash } from 'node:crypto'
import { isCounter } from '../../../lang/indexes/catalog.ts'
import { compareKeys } from '../../../lang/value-operations.ts'
import type { PatchEntry } from '../../../proto/gen/decree/v1/record.ts'
import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import { ChangeSorter, mergeCursors } from '../change-sorter.ts'
import type { Coverage } from './change-file.ts'
import { type BackupCheck, type BackupFile, openBackup } from './reader.ts'
import { Recount } from './recount.ts'

const PAGE_ENTRIES = 1_000
const PAGE_BYTES = 2 ** 20

/** The changes since a full backup. */
export class Overlay {
  readonly #changes = new ChangeSorter()
  readonly #corrections = new ChangeSorter()
  #isEmpty = true
  #hasCounters = false

  add(change: KeyChange): void {
    this.#isEmpty = false
    this.#hasCounters ||= isCounter(change.key)
    this.#changes.add(change)
  }

  /** Opens the full backup as the one that would have been made at `reached`. Closing the result closes the overlay. */
  async open(path: string, reached: Coverage, onChecked: BackupCheck['onChecked']): Promise<BackupFile> {
    let [added, hasOwners, isCorrected] = [0, false, false]
    const correct = (counter: KeyChange): void => {
      isCorrected = true
      if (counter.value === undefined) added -= 1
      this.#corrections.add(counter)
    }
    const recount = this.#hasCounters ? new Recount(this.#changes.cursor(), correct) : undefined
    const next = this.#changes.cursor()
    let pending = next()
    const count = (change: KeyChange): void => {
      pending = next()
      if (change.value === undefined) return
      added += 1
      hasOwners ||= change.owner !== ''
      recount?.add(change.key, () => change)
    }
    const onKey: BackupCheck['onKey'] = (key, read) => {
      while (pending && compareKeys(pending.key, key) < 0) count(pending)
      if (pending?.key === key) added -= 1
      else recount?.add(key, read)
    }
    const base = await openBackup(path, { onChecked, onKey: this.#isEmpty ? undefined : onKey })
    try {
      while (pending) count(pending)
      recount?.finish()
    } catch (error) {
      await base.close()
      throw error
    }
    // The hash identifies the state, so that an interrupted restore resumes only with the same one. A client of 0.6.0
    // sends the state without corrections, in which the entries can have other positions.
    const identity = `${base.head.cluster} ${reached.revision}${isCorrected ? ' corrected' : ''}`
    return {
      recovered: { revision: reached.revision, time: new Date(reached.timeMs) },
      head: { ...base.head, ...reached, expires: true, tracked: true },
      trailer: { entries: base.trailer.entries + added, sha256: hash('sha256', identity) },
      mayHaveOwners: base.mayHaveOwners || hasOwners,
      read: () => this.#read(base),
      close: () => base.close().finally(() => this.close()),
    }
  }

  close(): void {
    this.#changes.close()
    this.#corrections.close()
  }

  async *#read(base: BackupFile): AsyncGenerator<readonly PatchEntry[]> {
    const next = mergeCursors([this.#changes.cursor(), this.#corrections.cursor()])
    let change = next()
    const page: PatchEntry[] = []
    let bytes = 0
    /** Returns whether the page is full. */
    const fill = (entry: PatchEntry): boolean => {
      if (entry.value === undefined) return false
      bytes = (page.length === 0 ? 0 : bytes) + entry.value.length
      return page.push(entry) >= PAGE_ENTRIES || bytes >= PAGE_BYTES
    }
    for await (const entries of base.read()) {
      for (const entry of entries) {
        for (; change && compareKeys(change.key, entry.key) < 0; change = next()) if (fill(change)) yield page.splice(0)
        if (change?.key !== entry.key && fill(entry)) yield page.splice(0)
      }
    }
    for (; change; change = next()) if (fill(change)) yield page.splice(0)
    if (page.length > 0) yield page
  }
}
