import { programOf, type Request, type State, type StoredValue, stateOf } from '../program/requests.ts'
import type { Page } from '../program/scan.ts'
import type { ProgramResult } from '../session/call.ts'
import { encodeValue } from '../value.ts'
import { asString } from '../wire/parts.ts'

/** One page of scan results that the transaction has read. */
interface RangeRead {
  readonly prefix: string
  readonly from: string | null
  readonly to: string | null
  readonly after: string | null
  readonly reverse: boolean
  /** The number of entries found. */
  readonly count: number
  /** The page's last key, or null if the page reached the end of the range. */
  readonly last: string | null
  readonly at: bigint
  /**
   * A scan can return entries that are newer than revision `at` (see `State.isExact`). We record their revisions here,
   * so that validation does not mistake those entries for conflicts.
   */
  readonly later: Readonly<Record<string, bigint>>
}

type Committed = Extract<ProgramResult, { readonly $case: 'committed' }>

/**
 * The validation program, which aborts if any key or range that the transaction read has changed.
 *
 * For a range, comparing the revisions and the number of entries is not enough. If a key is deleted from a full page, a
 * key from the next page moves up and the count stays the same. So we also compare the page's last key.
 */
const CHECK = `
for key, seen in $keys { if revision key != seen { abort key; } }
for range in $ranges {
  if range.reverse {
    entries = scan (range.prefix) from (range.from) to (range.to) after (range.after) reverse limit (range.limit);
  } else {
    entries = scan (range.prefix) from (range.from) to (range.to) after (range.after) limit (range.limit);
  }
  if len(entries) != range.count { abort range.prefix; }
  if range.last != null && entries[range.count - 1][0] != range.last { abort range.prefix; }
  for key, value in entries { if revision key > range.at { if revision key != range.later[key] { abort key; } } }
}
`

/**
 * Tracks a transaction's reads and ensures that they form a consistent snapshot. If the store may have changed between
 * two reads, the server revalidates all reads before the new one is accepted.
 */
export class ReadSet {
  /** The key or prefix that failed validation, or an empty string if none has. */
  changedAt = ''
  readonly #request: Request
  readonly #keys = new Map<string, bigint>()
  readonly #ranges: RangeRead[] = []
  /** The store state that all accepted reads are consistent with, or null before the first read. */
  #state: State | null = null
  /** `#added` counts all reads so far. `#checked` counts the reads covered by the last successful validation. */
  #added = 0
  #checked = 0
  /** The tail of a promise chain that validates reads one at a time. */
  #queueTail: Promise<unknown> = Promise.resolve()

  constructor(request: Request) {
    this.#request = request
  }

  /**
   * Reads a key by calling `read`, adds the key to the read set, and returns the result. Returns null on a conflict,
   * that is, if something that the transaction has read has since changed.
   */
  async addKey(key: string, read: () => Promise<StoredValue>): Promise<StoredValue | null> {
    const before = this.#state
    const stored = await read()
    const { revision, at, isExact } = stored
    this.#keys.set(key, revision)
    // We can skip validation if the key is known to be unchanged since the snapshot that the earlier reads used. A
    // missing key (revision 0) does not qualify, because it may have just been deleted.
    const isOlder = (state: State) =>
      (state === before || (state.isExact && at > state.at)) && revision > 0n && revision <= state.at
    return (await this.#accept({ at, isExact }, isOlder)) ? stored : null
  }

  /** Adds a page of scan results to the read set. Returns false if validation finds a stale read. */
  addRange(range: Omit<RangeRead, 'count' | 'at' | 'later'>, { entries, at, isExact }: Page): Promise<boolean> {
    const later = entries.filter(({ revision }) => revision > at).map(({ key, revision }) => [key, revision] as const)
    this.#ranges.push({ ...range, count: entries.length, at, later: Object.fromEntries(later) })
    return this.#accept({ at, isExact }, () => false)
  }

  /** The text and parameters of the program that validates all reads. More statements can be appended to the text. */
  get check() {
    const ranges = this.#ranges.map((range) => ({
      ...range,
      limit: range.last === null ? range.count + 1 : range.count,
    }))
    return {
      text: CHECK,
      parameters: { keys: encodeValue([...this.#keys], 'keys'), ranges: encodeValue(ranges, 'ranges') },
    }
  }

  /**
   * Returns whether a new read is consistent with the earlier reads. If necessary, asks the server to validate all
   * reads.
   *
   * `seen` is the snapshot that the new read used. `isValidIn` returns true if the read is known to have the same
   * result in a given snapshot.
   */
  #accept(seen: State, isValidIn: (state: State) => boolean): Promise<boolean> {
    this.#added += 1
    const number = this.#added
    return this.#enqueue(async () => {
      this.#state ??= seen
      const state = this.#state
      const isSame = state === seen || (state.isExact && seen.isExact && state.at === seen.at)
      if (isSame || number <= this.#checked || isValidIn(state)) return true
      // This request validates every read added so far, including the reads still queued behind this one.
      const covered = this.#added
      const { text, parameters } = this.check
      const response = await this.#request(programOf(text, parameters))
      if (!this.isUnchanged(response)) return false
      this.#state = stateOf(response)
      this.#checked = covered
      return true
    })
  }

  /** Returns whether the reads passed validation. `response` is the response to a validation or commit request. */
  isUnchanged(response: ProgramResult): response is Committed {
    if (response.$case === 'committed') return true
    this.changedAt = asString(response.value.value) ?? this.changedAt
    return false
  }

  #enqueue(add: () => boolean | Promise<boolean>): Promise<boolean> {
    const added = this.#queueTail.then(add)
    this.#queueTail = added.catch(() => undefined)
    return added
  }
}
