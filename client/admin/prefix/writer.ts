import { ATOMIC_RECORDS_MAX, detachFromNewOwners, exchangeValues } from './exchange.ts'
import type { BulkRequester } from './programs.ts'
import {
  createWriteBatcher,
  deleteUnlessOwner,
  type Outcome,
  type Write,
  type WriteBatcher,
  writeOwned,
  writeUnowned,
} from './writes.ts'

export interface WriterOptions {
  /** Whether this is a dry run, in which `ownedPuts` only finds the blocked writes. */
  readonly check: boolean
  /** Whether the caller will call `exchange`. */
  readonly willExchange: boolean
  /** Receives the number of entries written so far. */
  readonly onWritten: (written: number) => void
}

/** Sends the writes of a prefix restore in batches, and keeps those that fail, so that they can be retried. */
export class PrefixWriter {
  /** The number of entries that were written or deleted. */
  written = 0
  /** The writes that an index has rejected, each with the reason. */
  readonly rejected: NonNullable<Outcome['rejected']>[number][] = []
  /** The deletions of keys that still own other keys. */
  readonly undeleted: Write[] = []
  /** The writes of owned entries whose owner cannot be used. They are not retried. */
  readonly ownerless: { readonly key: string; readonly owner: string; readonly isMissing: boolean }[] = []
  /** Takes the entries that have no owner. */
  readonly puts: WriteBatcher
  readonly ownedPuts: WriteBatcher
  readonly deletions: WriteBatcher
  readonly #requester: BulkRequester
  readonly #onWritten: WriterOptions['onWritten']
  #willExchange: boolean

  constructor(requester: BulkRequester, { check, willExchange, onWritten }: WriterOptions) {
    const { request, driver } = requester
    this.#requester = requester
    this.#onWritten = onWritten
    this.#willExchange = willExchange
    this.puts = createWriteBatcher(driver, async (writes) => {
      this.#record(await writeUnowned(request, writes, this.#isPrecise))
    })
    this.ownedPuts = createWriteBatcher(driver, async (writes) => {
      const blocked = this.#record(await writeOwned(request, writes, check, this.#isPrecise))
      for (const { key, owner, revision } of blocked) this.ownerless.push({ key, owner, isMissing: revision === 0n })
    })
    this.deletions = createWriteBatcher(driver, async (writes) => {
      this.undeleted.push(...this.#record(await deleteUnlessOwner(request, writes)))
    })
  }

  /** The keys of all writes that have failed. */
  get failedKeys(): ReadonlySet<string> {
    const failed = [...this.ownerless, ...this.undeleted, ...this.rejected.map(([write]) => write)]
    return new Set(failed.map(({ key }) => key))
  }

  /** The keys that an undeleted key owned may be gone by now. */
  async retryDeletions(): Promise<void> {
    for (const write of this.undeleted.splice(0)) await this.deletions.add(write)
    await this.deletions.flush()
  }

  /** A later write may have freed a unique value. */
  retryRejected(): Promise<void> {
    return this.#putAll(this.#takeRejected())
  }

  /** Retries the rejected writes for as long as some of them succeed. */
  async settleRejected(): Promise<void> {
    for (let before = -1; this.rejected.length > 0 && this.written > before; ) {
      before = this.written
      await this.retryRejected()
    }
  }

  /** Writes the rejected records that hold each other's unique values, and the entries that those records own. */
  async exchange(awaitingOwner: readonly Write[]): Promise<void> {
    this.#willExchange = false
    const left = [...this.#takeRejected(), ...awaitingOwner]
    const detached = this.undeleted.length > 0 ? await detachFromNewOwners(this.#requester.request, left) : left
    await this.retryDeletions()
    const onChanged = (count: number) => this.#onWritten(this.written + count)
    await this.#putAll(await exchangeValues(this.#requester, detached, onChanged))
    await this.retryDeletions()
  }

  /** Singling out a rejected write takes two requests or more, so an exact restore postpones whole batches if many fail. */
  get #isPrecise(): boolean {
    return !this.#willExchange || this.rejected.length <= ATOMIC_RECORDS_MAX
  }

  /** Records an outcome, and returns its blocked writes. */
  #record({ written, blocked, rejected = [] }: Outcome): readonly Write[] {
    this.written += written
    this.rejected.push(...rejected)
    this.#onWritten(this.written)
    return blocked
  }

  /** Reversing the order resolves a chain of moved values in two rounds. */
  #takeRejected(): readonly Write[] {
    const writes = this.rejected.splice(0).map(([write]) => write)
    return writes.reverse()
  }

  async #putAll(writes: readonly Write[]): Promise<void> {
    for (const write of writes) if (write.owner === '') await this.puts.add(write)
    await this.puts.flush()
    for (const write of writes) if (write.owner !== '') await this.ownedPuts.add(write)
    await this.ownedPuts.flush()
  }
}
