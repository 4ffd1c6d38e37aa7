import { createRows, type Document, isDocumentWith, textOf } from './documents.ts'

/** The initial balance of every account. Transfer amounts are small by comparison. */
const BALANCE = 1_000

const DIGITS = 12

/**
 * The key space of a benchmark. Each key has an index. The ordinary keys come first, followed by a single hot key,
 * which all callers contend for in the `append-hot` workload. If accounts are enabled, they come last, with one account
 * per ordinary key.
 *
 * Each value has a number embedded in it, which is used to match reads with writes. In a string, this "value number" is
 * the trailing digits. In a document, it is the field `n`. In an account, it is the balance.
 */
export class Keys {
  readonly ordinary: number
  readonly hot: number
  /** The size of a value; for a document, the size of its JSON text. */
  readonly valueBytes: number
  readonly hasAccounts: boolean
  readonly prefix: string
  /** The `rows` field, which is the same in every document. Null if the values are strings. */
  readonly #rows: Document['rows'] | null

  constructor({ keys, valueBytes, rows, hasAccounts, prefix }: KeyOptions) {
    this.prefix = prefix
    this.ordinary = keys
    this.hot = keys
    this.#rows = rows === undefined ? null : createRows(rows)
    this.valueBytes = rows === undefined ? valueBytes : textOf(this.value(0)).length
    this.hasAccounts = hasAccounts
  }

  /** The total number of keys, including the hot key and the accounts. */
  get count(): number {
    return this.ordinary + 1 + (this.hasAccounts ? this.ordinary : 0)
  }

  /** A prefix that matches the ordinary keys, but not the hot key or the accounts. */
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

  /** Returns the index of the key called `name`. Throws an Error if the benchmark has no such key. */
  keyOf(name: string): number {
    const [, kind, digits] = /^(key|account) (\d+)$/.exec(name.slice(this.prefix.length)) ?? []
    const n = Number(digits)
    if (kind === undefined || n >= this.ordinary) throw new Error(`There is no key ${JSON.stringify(name)}.`)
    return kind === 'key' ? n : this.account(n)
  }

  /** Returns the number embedded in the key's initial value. */
  firstNumber(key: number): number {
    return this.isAccount(key) ? BALANCE : 0
  }

  firstValue(key: number): string | number | Document {
    return this.isAccount(key) ? BALANCE : this.value(0)
  }

  /** Builds a string or document with `number` embedded in it. This is the inverse of `numberOf`. */
  value(number: number): string | Document {
    return this.#rows === null ? paddedNumber(number).padStart(this.valueBytes, '.') : { n: number, rows: this.#rows }
  }

  /**
   * Extracts the number embedded in a value. A document may be passed as JSON text. Throws an Error if the value is not
   * in the benchmark's format.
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
    throw new Error(`${this.nameOf(key)} held ${JSON.stringify(value)}, which no caller wrote.`)
  }
}

export interface KeyOptions {
  /** The number of keys, not counting the hot key and the accounts. */
  readonly keys: number
  readonly valueBytes: number
  /** If set, values are documents with this many rows, and `valueBytes` is ignored. */
  readonly rows?: number | undefined
  readonly hasAccounts: boolean
  /** A prefix for every key. It prevents key collisions when several benchmark targets share a store. */
  readonly prefix: string
}

/** The minimum value size, in bytes. */
export const VALUE_BYTES_MIN = 16

/** Returns `number` as zero-padded text. An `append` operation adds this text to a value. */
export function paddedNumber(number: number): string {
  return String(number).padStart(DIGITS, '0')
}
