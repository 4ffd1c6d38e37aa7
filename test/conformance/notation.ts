import type { Value } from '../../lang/index.ts'

/** Expands abbreviations: `⟨text × 65⟩` repeats the text 65 times, and `⟨U+00A0⟩` is a code point. */
export function expand(text: string): string {
  const expanded = text
    .replace(/⟨U\+([0-9A-F]{4,6})⟩/g, (_, digits: string) => String.fromCodePoint(Number.parseInt(digits, 16)))
    .replace(/⟨([^⟨⟩]+?) × (\d+)⟩/g, (_, repeated: string, count: string) => repeated.repeat(Number(count)))
  if (/[⟨⟩]/.test(expanded)) throw new Error('⟨ and ⟩ must enclose "text × number" or "U+" and four digits or more')
  return expanded
}

/**
 * Parses the value at the start of `text`. Returns the value and the remaining text. Throws an Error on invalid input.
 *
 * A revision placeholder such as `@1` is replaced with `revisions[1]`, or with 1 if that element is missing.
 */
export function readValue(text: string, revisions: readonly number[] = []): readonly [value: Value, rest: string] {
  const reader = new Reader(text, revisions)
  const value = reader.value()
  return [value, text.slice(reader.at)]
}

/** Parses the whole text as one value. Throws an Error on invalid input. */
export function parseValue(text: string, revisions: readonly number[] = []): Value {
  const [value, rest] = readValue(text, revisions)
  if (rest !== '') throw new Error(`unexpected text after the value: ${JSON.stringify(shorten(rest))}`)
  return value
}

/**
 * Formats a value as it is written in the test case files. Values of different types never look alike, e.g. `1` is an
 * int and `1.0` is a float.
 */
export function formatValue(value: Value): string {
  if (value === null || typeof value === 'boolean' || typeof value === 'bigint') return String(value)
  if (typeof value === 'number') {
    const digits = Object.is(value, -0) ? '-0' : String(value)
    return /[.eIN]/.test(digits) ? digits : `${digits}.0`
  }
  if (typeof value === 'string') return JSON.stringify(value)
  if (value instanceof Uint8Array) return `<${Buffer.from(value).toString('hex').replace(/..\B/g, '$& ')}>`
  if (value instanceof Map) {
    return `{${[...value].map(([key, item]) => `${JSON.stringify(key)}: ${formatValue(item)}`).join(', ')}}`
  }
  return `[${(value as readonly Value[]).map(formatValue).join(', ')}]`
}

/** Elides the middle of a long text. */
function shorten(text: string): string {
  return text.length <= SHOWN_MAX ? text : `${text.slice(0, SHOWN_MAX / 2)}…${text.slice(-SHOWN_MAX / 2)}`
}

class Reader {
  readonly #text: string
  readonly #revisions: readonly number[]
  at = 0

  constructor(text: string, revisions: readonly number[]) {
    this.#text = text
    this.#revisions = revisions
  }

  value(): Value {
    const word = this.#take(/null|true|false/y)
    if (word !== undefined) return word === 'null' ? null : word === 'true'
    const number = this.#take(/-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y)
    if (number !== undefined) return /[.eE]/.test(number) ? Number(number) : BigInt(number)
    const revision = this.#take(/@\d+/y)
    if (revision !== undefined) return BigInt(this.#revisions[Number(revision.slice(1))] ?? revision.slice(1))
    const bytes = this.#take(/<(?:[0-9a-f]{2}(?: [0-9a-f]{2})*)?>/y)
    if (bytes !== undefined) return Uint8Array.from(Buffer.from(bytes.replace(/[<> ]/g, ''), 'hex'))
    if (this.#text[this.at] === '"') return this.#string()
    if (this.#take(/\[/y) !== undefined) return this.#items(']', () => this.value())
    if (this.#take(/\{/y) === undefined)
      throw new Error(`expected a value, found ${shorten(this.#text.slice(this.at)) || 'nothing'}`)
    const entries = this.#items('}', (): readonly [string, Value] => {
      const key = this.#string()
      this.#expect(': ')
      return [key, this.value()]
    })
    const map = new Map(entries)
    if (map.size < entries.length) throw new Error('a map has a duplicate key')
    return map
  }

  #string(): string {
    const literal = this.#take(/"(?:[^"\\]|\\.)*"/y)
    if (literal === undefined) throw new Error(`expected a string, found ${shorten(this.#text.slice(this.at))}`)
    return JSON.parse(literal)
  }

  #items<T>(end: string, read: () => T): readonly T[] {
    const items: T[] = []
    while (this.#text[this.at] !== end) {
      if (items.length > 0) {
        this.#expect(',')
        this.#take(/ /y)
      }
      items.push(read())
    }
    this.at += end.length
    return items
  }

  #expect(token: string): void {
    if (!this.#text.startsWith(token, this.at)) {
      throw new Error(`"${token}" is missing before ${JSON.stringify(shorten(this.#text.slice(this.at)))}`)
    }
    this.at += token.length
  }

  /** Consumes and returns a match at the current position. `pattern` must have the sticky flag. */
  #take(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.at
    const found = pattern.exec(this.#text)?.[0]
    if (found !== undefined) this.at += found.length
    return found
  }
}

const SHOWN_MAX = 120
