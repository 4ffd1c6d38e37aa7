import { programOf, type Request, type State, type StoredValue, stateOf } from '../program/requests.ts'
import type { Page } from '../program/scan.ts'
import type { ProgramResult } from '../session/call.ts'
import { encodeValue } from '../value.ts'
import { asString } from '../wire/parts.ts'

/** A page of a scan that was read. */
interface RangeRead {
  readonly prefix: string
  readonly from: string | null
  readonly to: string | null
  readonly after: string | null
  readonly reverse: boolean
  /** The number of entries found. */
  readonly count: number
  /** The last key, if more entries may follow it; otherwise null. */
  readonly last: string | null
  readonly at: bigint
  /** The page's revisions above `at`, by key. Empty unless the state is inexact. */
  readonly later: Readonly<Record<string, bigint>>
}

type Committed = Extract<ProgramResult, { readonly $case: 'committed' }>

/**
 * Aborts if something that was read has changed. A range is unchanged if it has the same number of entries, the same
 * last key where the page was full, and no entry that was written after the read.
 */
const checkBy = (scan: string) => `
for key, seen in $keys { if revision key != seen { abort key; } }
for range in $ranges {
  ${scan}
  if len(entries) != range.count { abort range.prefix; }
  if range.last != null && entries[range.count - 1][0] != range.last { abort range.prefix; }
  for key, value in entries { if revision key > range.at { if revision key != range.later[key] { abort key; } } }
}
`
const CHECK = checkBy('entries = scan (range.prefix) after (range.after) limit (range.limit);')

/** The check for scans with `from`, `to` or `reverse`. It is used only when needed, since older servers reject it. */
const CHECK_WITH_BOUNDS = checkBy(`
  if range.reverse {
    entries = scan (range.prefix) from (range.from) to (range.to) after (range.after) reverse limit (range.limit);
  } else {
    entries = scan (range.prefix) from (range.from) to (range.to) after (range.after) limit (range.limit);
  }
`)

/**
 * All reads of a transaction, which must reflect a single state of the store. A read that may come from a different
 * state is accepted only after a check confirms that all reads are valid in the current state.
 */
export class ReadSet {
  /** The key or prefix where a change was found; empty if there is none. */
  changedAt = ''
  readonly #request: Request
  readonly #keys = new Map<string, bigint>()
  readonly #ranges: RangeRead[] = []
  /** The state that all accepted reads show; null before the first read. */
  #state: State | null = null
  /** The number of reads that were added, and the number that the last successful check covered. */
  #added = 0
  #checked = 0
  /** The tail of a promise chain that validates reads one at a time. */
  #turn: Promise<unknown> = Promise.resolve()

  constructor(request: Request) {
    this.#request = request
  }

  /** Reads a key with `read`, and adds it. Returns null if something that was read has changed. */
  async addKey(key: string, read: () => Promise<StoredValue>): Promise<StoredValue | null> {
    const before = this.#state
    const stored = await read()
    const { revision, at, isExact } = stored
    this.#keys.set(key, revision)
    // If the key was read after `state` but last written before it, then it had the same value in `state`. This does
    // not hold for an absent key, which may have been deleted in between.
    const isOlder = (state: State) =>
      (state === before || (state.isExact && at > state.at)) && revision > 0n && revision <= state.at
    return (await this.#accept({ at, isExact }, isOlder)) ? stored : null
  }

  /** Adds a page of a scan. Returns false if something that was read has changed. */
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
    const hasBounds = ranges.some(({ from, to, reverse }) => from !== null || to !== null || reverse)
    return {
      text: hasBounds ? CHECK_WITH_BOUNDS : CHECK,
      parameters: { keys: encodeValue([...this.#keys], 'keys'), ranges: encodeValue(ranges, 'ranges') },
    }
  }

  /**
   * Accepts or rejects the read that was just added. `isValidIn` returns whether the read is known to be valid in
   * another state.
   */
  #accept(seen: State, isValidIn: (state: State) => boolean): Promise<boolean> {
    this.#added += 1
    const number = this.#added
    return this.#inTurn(async () => {
      this.#state ??= seen
      const state = this.#state
      const isSame = state === seen || (state.isExact && seen.isExact && state.at === seen.at)
      if (isSame || number <= this.#checked || isValidIn(state)) return true
      // The check also covers the reads that are waiting for their turn.
      const covered = this.#added
      const { text, parameters } = this.check
      const answer = await this.#request(programOf(text, parameters))
      if (!this.isUnchanged(answer)) return false
      this.#state = stateOf(answer)
      this.#checked = covered
      return true
    })
  }

  /** Whether a program that begins with `check` found all reads unchanged. */
  isUnchanged(answer: ProgramResult): answer is Committed {
    if (answer.$case === 'committed') return true
    this.changedAt = asString(answer.value.value) ?? this.changedAt
    return false
  }

  #inTurn(add: () => boolean | Promise<boolean>): Promise<boolean> {
    const added = this.#turn.then(add)
    this.#turn = added.catch(() => undefined)
    return added
  }
}
