import { createRows, type Document, isDocumentWith, textOf } from './documents.ts'

/** Initial balance of every account. The amounts of transfers are small compared with it. */
const BALANCE = 1_000

const DIGITS = 12

/**
 * The keys of a benchmark, identified by number: first the ordinary ones, then the hot key, then the accounts (as many
 * as ordinary keys), if there are any. Every value has a number: the last digits of a string, the field `n` of a
 * document, or the balance of an account.
 */
export class Keys {
  readonly ordinary: number
  readonly hot: number
  /** The size of a value; for a document, the size of its JSON text. */
  readonly valueBytes: number
  readonly hasAccounts: boolean
  readonly prefix: string
  /** The rows that all documents share; null if the values are strings. */
  readonly #rows: Document['rows'] | null

  constructor({ keys, valueBytes, rows, hasAccounts, prefix }: KeyOptions) {
    this.prefix = prefix
    this.ordinary = keys
    this.hot = keys
    this.#rows = rows === undefined ? null : createRows(rows)
    this.valueBytes = rows === undefined ? valueBytes : textOf(this.value(0)).length
    this.hasAccounts = hasAccounts
  }

  /** Number of keys. */
  get count(): number {
    return this.ordinary + 1 + (this.hasAccounts ? this.ordinary : 0)
  }

  /** A prefix that matches only the ordinary keys. */
  get ordinaryPrefix(): string {
    return `${this.prefix}key `
  }

  account(n: number): number {
    return this.ordinary + 1 + n
  }

  isAccount(key: number): boolean {
    return key > this.hot
  }

  nameOf(key: number): string {
    if (key < this.ordinary) return `${this.ordinaryPrefix}${key}`
    return `${this.prefix}${key === this.hot ? 'hot' : `account ${key - this.ordinary - 1}`}`
  }

  /** The number of the key with this name. Throws an Error if the benchmark has no such key. */
  keyOf(name: string): number {
    const [, kind, digits] = /^(key|account) (\d+)$/.exec(name.slice(this.prefix.length)) ?? []
    const n = Number(digits)
    if (kind === undefined || n >= this.ordinary) throw new Error(`There is no key ${JSON.stringify(name)}.`)
    return kind === 'key' ? n : this.account(n)
  }

  /** The number of the key's initial value. */
  firstNumber(key: number): number {
    return this.isAccount(key) ? BALANCE : 0
  }

  firstValue(key: number): string | number | Document {
    return this.isAccount(key) ? BALANCE : this.value(0)
  }

  /** The value with this number. */
  value(number: number): string | Document {
    return this.#rows === null ? piece(number).padStart(this.valueBytes, '.') : { n: number, rows: this.#rows }
  }

  /**
   * Returns the number that identifies a value. A document may be passed as JSON text. Throws an Error if the benchmark
   * cannot have written the value.
   */
  numberOf(key: number, value: unknown): number {
    if (this.isAccount(key)) {
      const balance = typeof value === 'string' ? Number(value) : value
      if (Number.isSafeInteger(balance)) return Number(balance)
    } else if (this.#rows !== null) {
      const document: unknown = typeof value === 'string' ? JSON.parse(value) : value
      if (isDocumentWith(this.#rows, document)) return document.n
    } else if (typeof value === 'string' && value.length === this.valueBytes) {
      const number = Number(value.slice(-DIGITS))
      if (Number.isSafeInteger(number)) return number
    }
    throw new Error(`${this.nameOf(key)} held ${JSON.stringify(value)}, which nobody wrote.`)
  }
}

export interface KeyOptions {
  /** Number of keys from which most workloads choose. */
  readonly keys: number
  readonly valueBytes: number
  /** If set, values are documents with this many rows, and `valueBytes` is ignored. */
  readonly rows?: number | undefined
  readonly hasAccounts: boolean
  /** A prefix for every key, which separates benchmark targets that share a store. */
  readonly prefix: string
}

/** The smallest size of a value. */
export const VALUE_BYTES_MIN = 16

/** The text that an append adds, which contains the value's number. */
export function piece(number: number): string {
  return String(number).padStart(DIGITS, '0')
}
