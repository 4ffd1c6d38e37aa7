import { parseExactKey } from '../key-parts.ts'
import { limits } from '../limits.ts'
import type { Value } from '../value.ts'
import { hasLayout, parseDefinition, recordPrefix } from './definition.ts'
import { type Derived, deriveEntries, type Index } from './entries.ts'

/** The hidden key of the catalog, and the prefix of all keys that belong to indexes. It is short because they are many. */
export const CATALOG_KEY = '\0x'

/** Whether the key is an entry or a counter of an index, or records the progress of a build. */
export function isIndexEntry(key: string): boolean {
  return key.charCodeAt(0) === 0 && key.startsWith(`${CATALOG_KEY}/`)
}

export function isCounter(key: string): boolean {
  return isIndexEntry(key) && /^..\/\d+#/.test(key)
}

/** Splits the key of an entry or a counter into its encoded values, and whatever follows them. */
export function encodedColumns(key: string): readonly string[] {
  return key.replace(/^..\/\d+./, '').split('\0')
}

export function prefixesOf(id: number): Pick<Index, 'prefix' | 'counterPrefix'> {
  return { prefix: `${CATALOG_KEY}/${id}/`, counterPrefix: `${CATALOG_KEY}/${id}#` }
}

export type StoredIndex = Pick<Index, 'id' | 'name' | 'state' | 'text'>

/** The indexes of a store. */
export class Catalog {
  static readonly EMPTY = new Catalog([])
  /** Stands for a catalog that is unreadable on every node. */
  static readonly LOST = new Catalog([])
  /** An SQL store reads its catalog in every transaction, so the result of `decode` is reused. */
  static #latest = { value: null as Value, catalog: Catalog.EMPTY }

  readonly all: readonly Index[]
  readonly #byText: ReadonlyMap<string, Index>
  /** The indexes that writes maintain, by the first part of their keys. The empty string stands for a variable part. */
  readonly #maintained = new Map<string, Index[]>()

  /** Throws an Error if a definition is invalid. */
  constructor(indexes: readonly StoredIndex[]) {
    this.all = indexes.map(({ id, name, state, text }) => {
      // A deployment changes the catalog twice for each index that it adds.
      const definition = Catalog.#latest.catalog.find(text)?.definition ?? parseDefinition(text)
      return { id, name, state, text, definition, ...prefixesOf(id) }
    })
    this.#byText = new Map(this.all.map((index) => [index.text, index]))
    for (const index of this.all.filter(({ state }) => state !== 'removing')) {
      const first = firstPart(recordPrefix(index.definition))
      this.#maintained.set(first, [...(this.#maintained.get(first) ?? []), index])
    }
  }

  /** Decodes the value of `CATALOG_KEY`. Throws an Error if it is malformed. */
  static decode(value: Value): Catalog {
    if (value === null) return Catalog.EMPTY
    if (value === Catalog.#latest.value) return Catalog.#latest.catalog
    const indexes: readonly StoredIndex[] = JSON.parse(typeof value === 'string' ? value : '')
    const isValid = ({ id, name, state }: StoredIndex) =>
      Number.isInteger(id) && id > 0 && id <= limits.indexesMax && typeof name === 'string' && STATES.includes(state)
    if (!indexes.every(isValid) || new Set(indexes.map(({ id }) => id)).size < indexes.length)
      throw new Error('the list of indexes is invalid')
    Catalog.#latest = { value, catalog: new Catalog(indexes) }
    return Catalog.#latest.catalog
  }

  /** Returns the value for `CATALOG_KEY`, which is null if there are no indexes. */
  static encode(indexes: readonly StoredIndex[]): Value {
    return indexes.length === 0 ? null : JSON.stringify(indexes, ['id', 'name', 'state', 'text'])
  }

  /** Finds an index by the text of its definition. */
  find(text: string): Index | undefined {
    return this.#byText.get(text)
  }

  /** Returns the maintained indexes that the key's first part does not rule out, if there are any. */
  candidatesFor(key: string): readonly Index[] | undefined {
    if (this.#maintained.size === 0) return undefined
    const first = firstPart(key)
    const fixed = first === '' ? undefined : this.#maintained.get(first)
    const variable = this.#maintained.get('')
    return fixed && variable ? [...fixed, ...variable] : (fixed ?? variable)
  }

  /** Returns a function that derives the key's entries from its value, or undefined if no index covers the key. */
  deriverFor(key: string): ((value: Value) => Derived) | undefined {
    const candidates = this.candidatesFor(key)
    const parts = candidates && parseExactKey(key)
    if (candidates === undefined || parts === undefined) return undefined
    const indexes = candidates.filter(({ definition }) => hasLayout(parts, definition))
    return indexes.length === 0 ? undefined : (value) => deriveEntries(indexes, key, parts, value)
  }
}

const STATES: readonly Index['state'][] = ['building', 'ready', 'removing']

function firstPart(key: string): string {
  const end = key.indexOf('/')
  return end < 0 ? key : key.slice(0, end)
}
