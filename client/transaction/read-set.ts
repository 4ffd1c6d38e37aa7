import { programOf, type Request, type StoredValue } from '../program/requests.ts'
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
  for key, value in entries { if revision key > range.at { abort key; } }
}
`
const CHECK = checkBy('entries = scan (range.prefix) after (range.after) limit (range.limit);')

/** Only for transactions that need it, because older servers do not know all these words. */
const CHECK_WITH_BOUNDS = checkBy(`
  if range.reverse {
    entries = scan (range.prefix) from (range.from) to (range.to) after (range.after) reverse limit (range.limit);
  } else {
    entries = scan (range.prefix) from (range.from) to (range.to) after (range.after) limit (range.limit);
  }
`)

/**
 * All reads of a transaction, which must show one state of the store. A read of a newer state is added only if a check
 * proves that all earlier reads are still valid in a newer state.
 */
export class ReadSet {
  /** The key or prefix where a change was found; empty if there is none. */
  changedAt = ''
  readonly #request: Request
  readonly #keys = new Map<string, bigint>()
  readonly #ranges: RangeRead[] = []
  /** The revision of the state that all reads show; null before the first read. */
  #at: bigint | null = null
  /** Reads are added one at a time. */
  #turn: Promise<unknown> = Promise.resolve()

  constructor(request: Request) {
    this.#request = request
  }

  /**
   * Adds a key. `revision` is that of its last write, or 0 if the key is absent; `at` is that of the state. Returns false if
   * something that was read has changed.
   */
  addKey(key: string, { revision, at }: Pick<StoredValue, 'revision' | 'at'>): Promise<boolean> {
    return this.#inTurn(() => {
      this.#keys.set(key, revision)
      // The key was last written before the state `#at`, so its value is the same there. For an absent key this is
      // unknown, because it may have been deleted since.
      const isOlder = this.#at !== null && at > this.#at && revision > 0n && revision <= this.#at
      return isOlder ? true : this.#include(at)
    })
  }

  /** Returns false if something that was read has changed. */
  addRange(range: RangeRead): Promise<boolean> {
    return this.#inTurn(() => {
      this.#ranges.push(range)
      return this.#include(range.at)
    })
  }

  /** The program that checks all reads: the text, with which others can begin, and its parameters. */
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

  async #include(at: bigint): Promise<boolean> {
    this.#at ??= at
    if (at === this.#at) return true
    const { text, parameters } = this.check
    const answer = await this.#request(programOf(text, parameters))
    if (!this.isUnchanged(answer)) return false
    this.#at = BigInt(answer.value.revision)
    return true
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
