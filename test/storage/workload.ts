import { SETTINGS, type Settings } from '../../node/store/sorted/settings.ts'
import { type RowChange, TABLES, type Table, type TableRow } from '../../node/store/tables.ts'
import type { Random } from '../support/random.ts'
import type { Model } from './model.ts'

/** Longer than any key that the node stores. */
const KEY_BYTES_MAX = 2_100
/** The bytes at which prefixes and successors are special. */
const ALPHABET = ['\x00', '\x01', 'a', 'b', '\xfe', '\xff']

/** Settings with which a few rows fill many blocks and files. */
export function tinySettings(random: Random): Settings {
  const pageBytes = random.pick([16, 32, 64])
  const chunkBytes = pageBytes * random.pick([1, 2, 4])
  return {
    ...SETTINGS,
    blockBytes: random.pick([1, 40, 100, 300]),
    restartRows: random.pick([1, 2, 3, 8]),
    filterBitsPerKey: random.pick([1, 12]),
    fileBytes: random.pick([200, 600, 2_000]),
    pageBytes,
    chunkBytes,
    stripeBytes: chunkBytes * random.pick([1, 4, 16]),
    cacheBytes: random.pick([16, 1_600, 3_200, 400_000]),
    openFilesMax: random.pick([1, 4, 1_000]),
    mergedRunsMin: random.pick([2, 3, 3, 5]),
    garbageShareMax: random.pick([0.25, 0.25, 2, 100]),
    gapRowsMin: random.pick([1, 2, 8]),
    turnBytes: chunkBytes * random.pick([2, 8, 64]),
    restMs: random.pick([0, 2, 20]),
    unsyncedBytesMax: random.pick([200, 100_000]),
    retryMs: 50,
  }
}

/** Draws changes. Each seed mixes its own patterns: hot keys, appends, a queue, odd keys and range deletions. */
export class Workload {
  readonly #random: Random
  readonly #tables: readonly Table[]
  readonly #patterns: readonly ('hot' | 'odd' | 'long' | 'append' | 'consume' | 'purge')[]
  readonly #largeValueBytes: number
  readonly #deletedShare: number
  #values = 0
  #appended = 0

  constructor(random: Random, largeValueBytes: number) {
    this.#random = random
    this.#tables = random.shuffled(TABLES).slice(0, 1 + random.below(3))
    const patterns = ['hot', 'odd', 'odd', 'long', 'append', 'append', 'append', 'consume', 'purge'] as const
    this.#patterns = random.shuffled(patterns).slice(0, 3 + random.below(patterns.length))
    this.#largeValueBytes = largeValueBytes
    this.#deletedShare = random.pick([0.05, 0.3, 0.5])
  }

  /** Returns a key that has been used, or could be. */
  key(): readonly [Table, string] {
    const random = this.#random
    const key = random.chance(0.4)
      ? queueKey(random.below(this.#appended + 1))
      : this.#keyOf(random.pick(['hot', 'odd', 'long']))
    return [random.pick(this.#tables), key]
  }

  /** Returns the changes of one checkpoint. A key may occur several times. */
  changes(model: Model): readonly RowChange[] {
    return Array.from({ length: this.#random.below(4) }, () => this.#batch(model)).flat()
  }

  /** Returns rows for a bulk load. `id` makes their keys new, and they lie between the usual ones. */
  newRows(id: number): readonly TableRow[] {
    return Array.from({ length: this.#random.below(this.#random.pick([3, 60])) }, (_, index) => {
      const [table, key] = this.key()
      return { table, key: Buffer.from(`${key}+${id}.${index}`, 'latin1'), value: this.#value() }
    })
  }

  #batch(model: Model): readonly RowChange[] {
    const random = this.#random
    const table = random.pick(this.#tables)
    const pattern = random.pick(this.#patterns)
    const count = 1 + random.below(random.pick([3, 15, 50]))
    const change = (key: string, isDeleted: boolean): RowChange => ({
      table,
      key: Buffer.from(key, 'latin1'),
      value: isDeleted ? null : this.#value(),
    })
    if (pattern === 'append') return Array.from({ length: count }, () => change(queueKey(this.#appended++), false))
    if (pattern === 'consume' || pattern === 'purge') {
      const keys = model
        .keys(table)
        .filter((key) => key !== 'checkpoint' && (pattern === 'purge' || key.startsWith('q')))
      const start = pattern === 'purge' ? random.below(keys.length) : 0
      return keys.slice(start, start + count).map((key) => change(key, true))
    }
    const draw = () => (random.chance(0.1) ? queueKey(random.below(this.#appended + 1)) : this.#keyOf(pattern))
    return Array.from({ length: pattern === 'long' ? 2 : count }, () =>
      change(draw(), random.chance(this.#deletedShare)),
    )
  }

  #keyOf(pattern: 'hot' | 'odd' | 'long'): string {
    const random = this.#random
    if (pattern === 'hot') return `hot/${random.below(12)}`
    const odd = Array.from({ length: random.below(4) }, () => random.pick(ALPHABET)).join('')
    return pattern === 'odd' ? odd : 'l'.repeat(random.pick([63, 127, 200, KEY_BYTES_MAX])) + odd.slice(0, 1)
  }

  /** Each value that is not empty begins with a unique marker. See `markerOf`. */
  #value(): Buffer {
    const random = this.#random
    if (random.chance(0.03)) return Buffer.alloc(0)
    const value = Buffer.alloc(
      random.chance(0.01) ? random.below(this.#largeValueBytes) : random.below(40),
      `${this.#values}.`,
    )
    return Buffer.concat([Buffer.from(`<${this.#values++}:${random.below(2 ** 32)}>`), value])
  }
}

export function markerOf(value: string): string | undefined {
  return /^<\d+:\d+>/.exec(value)?.[0]
}

function queueKey(index: number): string {
  return `q/${String(index).padStart(5, '0')}`
}
