import type { BuiltinCall } from '../builtins/call.ts'
import { formatFloat } from '../builtins/number-text.ts'
import { type Meter, weights } from '../builtins/weights.ts'
import { opened, type Value } from '../value.ts'
import { isList, isMap } from '../value-operations.ts'

/**
 * Serializes a value as one line of JSON. Ints keep their full precision, floats always have a decimal point or an
 * exponent, and maps keep their key order. If `call` is given, the running program's size and cost limits apply.
 *
 * Bytes are written as `{"$bytes":"<base64>"}`. A real map of that form would be mistaken for bytes, so its key is
 * written as `"\u0024bytes"`. Other JSON parsers still read that key as `$bytes`.
 */
export function writeJson(value: Value, call?: BuiltinCall): string {
  const writer = new JsonWriter(call)
  writer.value(value, 0)
  return writer.text()
}

/**
 * A JSON serializer that throws as soon as the output exceeds the size limit. Checking at the end would be too late: a
 * value that references the same element many times can expand to more text than fits in memory.
 */
class JsonWriter {
  readonly #call: BuiltinCall | undefined
  readonly #meter: Meter | undefined
  #text = ''
  #bytes = 0

  constructor(call: BuiltinCall | undefined) {
    this.#call = call
    this.#meter = call?.meter()
  }

  text(): string {
    this.#call?.weigh(this.#bytes)
    return this.#text
  }

  value(value: Value, depth: number): void {
    this.#call?.checkDepth(depth)
    this.#meter?.add(weights.jsonWritten)
    if (value === null) return this.#ascii('null')
    switch (typeof value) {
      case 'boolean':
      case 'bigint':
        return this.#ascii(String(value))
      case 'number':
        this.#meter?.add(weights.jsonPart)
        return this.#ascii(formatFloat(value))
      case 'string':
        return this.#string(value)
      default:
    }
    const content = opened(value)
    if (content instanceof Uint8Array) this.#base64(content)
    else if (isList(content)) this.#list(content, depth)
    else if (isMap(content)) this.#map(content, depth)
  }

  #list(list: readonly Value[], depth: number): void {
    this.#ascii('[')
    let isFirst = true
    for (const element of list) {
      if (!isFirst) this.#ascii(',')
      isFirst = false
      this.value(element, depth + 1)
    }
    this.#ascii(']')
  }

  #map(map: ReadonlyMap<string, Value>, depth: number): void {
    this.#ascii('{')
    let isFirst = true
    for (const [key, item] of map) {
      if (!isFirst) this.#ascii(',')
      isFirst = false
      if (map.size === 1 && key === '$bytes' && typeof item === 'string') this.#ascii('"\\u0024bytes"')
      else this.#string(key)
      this.#ascii(':')
      this.value(item, depth + 1)
    }
    this.#ascii('}')
  }

  #string(text: string): void {
    // Compute the cost for the worst case, in which the string needs escaping.
    this.#meter?.add(weights.jsonPart + text.length * weights.escaped)
    this.#call?.checkBytes(this.#bytes + text.length)
    const json = JSON.stringify(text)
    this.#add(json, this.#call === undefined ? 0 : Buffer.byteLength(json))
  }

  #base64(bytes: Uint8Array): void {
    const size = Math.ceil(bytes.byteLength / 3) * 4
    this.#meter?.add(weights.jsonPart + size)
    this.#call?.checkBytes(this.#bytes + size)
    this.#ascii('{"$bytes":"')
    this.#ascii(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('base64'))
    this.#ascii('"}')
  }

  #ascii(part: string): void {
    this.#add(part, part.length)
  }

  #add(part: string, bytes: number): void {
    this.#bytes += bytes
    this.#call?.checkBytes(this.#bytes)
    this.#text += part
  }
}
