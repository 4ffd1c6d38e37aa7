import { hash } from 'node:crypto'
import { isCounter } from '../../../lang/indexes/catalog.ts'
import { compareKeys } from '../../../lang/value-operations.ts'
import type { PatchEntry } from '../../../proto/gen/decree/v1/record.ts'
import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import { ChangeSorter, mergeCursors } from '../change-sorter.ts'
import type { Origin } from './change-file.ts'
import { type BackupCheck, type BackupFile, openBackup } from './reader.ts'
import { Recount } from './recount.ts'
import { shiftExpiry } from './source.ts'

const PAGE_ENTRIES = 1_000
const PAGE_BYTES = 2 ** 20

/** A state in the cluster's time, which was `aheadMs` ahead of the clocks. */
type Reached = Omit<Origin, 'cluster'> & { readonly aheadMs: number }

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
  async open(path: string, reached: Reached, onChecked: BackupCheck['onChecked']): Promise<BackupFile> {
    let added = 0
    let hasOwners = false
    let isCorrected = false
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
    // The hash identifies the state, so that an interrupted restore resumes only with the same one. Corrections can
    // change the entries' positions.
    const { revision, timeMs, epoch, aheadMs } = reached
    const identity = `${epoch ?? base.head.cluster} ${revision}${isCorrected ? ' corrected' : ''}`
    return {
      recovered: { revision, time: new Date(timeMs) },
      head: { ...base.head, revision, timeMs: timeMs - aheadMs, timeAheadMs: aheadMs, expires: true, tracked: true },
      trailer: { entries: base.trailer.entries + added, sha256: hash('sha256', identity) },
      mayHaveOwners: base.mayHaveOwners || hasOwners,
      read: () => this.#read(base, aheadMs),
      close: () => base.close().finally(() => this.close()),
    }
  }

  close(): void {
    this.#changes.close()
    this.#corrections.close()
  }

  /** The changes have expiry times in the cluster's time, and the backup has those of the clocks when it was taken. */
  async *#read(base: BackupFile, aheadMs: number): AsyncGenerator<readonly PatchEntry[]> {
    const baseShiftMs = (base.head.timeAheadMs ?? 0) - aheadMs
    const next = mergeCursors([this.#changes.cursor(), this.#corrections.cursor()])
    let change = next()
    const page: PatchEntry[] = []
    let bytes = 0
    /** Returns whether the page is full. */
    const fill = (entry: PatchEntry, shiftMs = -aheadMs): boolean => {
      if (entry.value === undefined) return false
      bytes = (page.length === 0 ? 0 : bytes) + entry.value.length
      return page.push(shiftExpiry(entry, shiftMs)) >= PAGE_ENTRIES || bytes >= PAGE_BYTES
    }
    for await (const entries of base.read()) {
      for (const entry of entries) {
        for (; change && compareKeys(change.key, entry.key) < 0; change = next()) if (fill(change)) yield page.splice(0)
        if (change?.key !== entry.key && fill(entry, baseShiftMs)) yield page.splice(0)
      }
    }
    for (; change; change = next()) if (fill(change)) yield page.splice(0)
    if (page.length > 0) yield page
  }
}
