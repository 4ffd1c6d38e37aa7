import { COMPRESSION_ERROR, DEFAULT_TABLE_BYTES, Violation } from './frames.ts'

export type Field = readonly [name: string, value: string]

/** The static table (RFC 7541, appendix A). A name without `=` has an empty value. */
const STATIC: readonly Field[] = `
  :authority | :method=GET | :method=POST | :path=/ | :path=/index.html | :scheme=http | :scheme=https | :status=200 |
  :status=204 | :status=206 | :status=304 | :status=400 | :status=404 | :status=500 | accept-charset |
  accept-encoding=gzip, deflate | accept-language | accept-ranges | accept | access-control-allow-origin | age | allow |
  authorization | cache-control | content-disposition | content-encoding | content-language | content-length |
  content-location | content-range | content-type | cookie | date | etag | expect | expires | from | host | if-match |
  if-modified-since | if-none-match | if-range | if-unmodified-since | last-modified | link | location | max-forwards |
  proxy-authenticate | proxy-authorization | range | referer | refresh | retry-after | server | set-cookie |
  strict-transport-security | transfer-encoding | user-agent | vary | via | www-authenticate`
  .split('|')
  .map((field) => {
    const [name = '', value = ''] = field.trim().split('=')
    return [name, value]
  })

/** The overhead of a dynamic table entry, in addition to its name and value. */
const ENTRY_BYTES = 32

/** The headers that the peer can reference by index: the static table, followed by the dynamic table. */
export class HeaderTable {
  readonly #bytesMax: number
  /** The entries of the dynamic table, newest first. */
  readonly #dynamic: Field[] = []
  #capacityBytes: number
  #bytes = 0

  /** `bytesMax` is the maximum size of the dynamic table, as announced to the peer. */
  constructor(bytesMax = 0) {
    this.#bytesMax = bytesMax
    this.#capacityBytes = bytesMax
  }

  /** Returns the header at a 1-based index. Throws a `Violation` if there is no such entry. */
  at(index: number): Field {
    const field = index <= STATIC.length ? STATIC[index - 1] : this.#dynamic[index - STATIC.length - 1]
    if (field === undefined) throw new Violation('an invalid header table index', COMPRESSION_ERROR)
    return field
  }

  add(field: Field): void {
    this.#dynamic.unshift(field)
    this.#bytes += bytesOf(field)
    this.#evict()
  }

  resize(bytes: number): void {
    // The default size applies until the peer has read our settings.
    if (bytes > Math.max(this.#bytesMax, DEFAULT_TABLE_BYTES))
      throw new Violation('a header table that is too large', COMPRESSION_ERROR)
    this.#capacityBytes = Math.min(bytes, this.#bytesMax)
    this.#evict()
  }

  #evict(): void {
    while (this.#bytes > this.#capacityBytes) this.#bytes -= bytesOf(this.#dynamic.pop() ?? ['', ''])
  }
}

/** The size of a field, as HTTP/2 counts it. */
export function bytesOf([name, value]: Field): number {
  return name.length + value.length + ENTRY_BYTES
}
