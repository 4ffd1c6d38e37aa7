import { status } from '@grpc/grpc-js'
import { reasonOf } from '../../../proto/util/reason.ts'
import type { Codec } from './call.ts'
import { EtcdError, tooLarge } from './errors.ts'
import { LIMITS } from './limits.ts'

/** The maximum size of a JSON request. It exceeds the gRPC limit by a third, to allow for base64 encoding. */
const TEXT_BYTES_MAX = (LIMITS.requestBytesMax * 4) / 3

const [QUOTE, BACKSLASH, OPEN, CLOSE] = Buffer.from('"\\{}')

/**
 * Parses a body that is a sequence of JSON objects, and yields each request as soon as it is complete. Throws an
 * `EtcdError` if a request is malformed or too large.
 */
export async function* parseRequests(body: AsyncIterable<Buffer>, type: Codec<unknown>): AsyncGenerator<unknown, void> {
  let parts: Buffer[] = []
  let bytes = 0
  let depth = 0
  let isInString = false
  let isEscaped = false
  for await (const chunk of body) {
    let start = 0
    for (let at = 0; at < chunk.length; at += 1) {
      const byte = chunk[at]
      if (++bytes > TEXT_BYTES_MAX) throw tooLarge('requestBytesMax')
      if (isEscaped) isEscaped = false
      else if (byte === QUOTE) isInString = !isInString
      else if (isInString) isEscaped = byte === BACKSLASH
      else if (byte === OPEN) depth += 1
      else if (byte === CLOSE && --depth <= 0) {
        yield parse(Buffer.concat([...parts, chunk.subarray(start, at + 1)]).toString(), type)
        parts = []
        bytes = 0
        start = at + 1
      }
    }
    parts.push(chunk.subarray(start))
  }
  const rest = Buffer.concat(parts).toString()
  if (rest.trim() !== '') yield parse(rest, type)
}

/**
 * Matches long integers, such as 64-bit ids, so that they can be quoted before `JSON.parse` rounds them. The pattern
 * cannot match inside a string, because strings in these requests are base64 and contain no colons.
 */
const LARGE_NUMBERS = /(:\s*)(-?\d{16,})(?=\s*[,}])/g

function parse(text: string, type: Codec<unknown>): unknown {
  try {
    const given = withSnakeCaseNames(JSON.parse(text.replace(LARGE_NUMBERS, '$1"$2"'))) ?? {}
    const request = type.fromJSON(given)
    checkField('request', given, request)
    return request
  } catch (error) {
    throw new EtcdError(status.INVALID_ARGUMENT, `malformed request: ${reasonOf(error)}`)
  }
}

/** Converts field names to snake case, because some clients send `rangeEnd` instead of `range_end`. */
function withSnakeCaseNames(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withSnakeCaseNames)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [snakeCase(name), withSnakeCaseNames(part)]))
}

/** Converts a camel-case field name to snake case. `memberID` stays unchanged, because etcd spells it that way. */
function snakeCase(name: string): string {
  return name.replace(/(?<=[a-z])[A-Z](?![A-Z])/g, (letter) => `_${letter.toLowerCase()}`)
}

const BASE64 = /^[\w+/\r\n-]*={0,2}$/

/**
 * Validates a field's JSON type, because the generated decoder does not. For example, the decoder skips invalid
 * characters in base64, and reads the string `"false"` as true.
 */
function checkField(name: string, given: unknown, decoded: unknown): void {
  if (given === undefined || given === null) return
  const expect = (isValid: boolean, what: string): void => {
    if (!isValid) throw new Error(`${name} must be ${what}`)
  }
  if (decoded instanceof Uint8Array) return expect(typeof given === 'string' && BASE64.test(given.trimEnd()), 'base64')
  if (typeof decoded === 'boolean') return expect(typeof given === 'boolean', 'true or false, without quotes')
  if (typeof decoded === 'bigint') {
    return expect(BigInt.asIntN(64, decoded) === decoded && /^-?\d+$/.test(String(given)), 'a 64-bit integer')
  }
  // Only enum fields decode to a `number`, and the decoder returns -1 for an unknown enum value.
  if (typeof decoded === 'number') return expect(decoded >= 0, 'a known value')
  if (typeof decoded !== 'object' || decoded === null) return
  const isList = Array.isArray(decoded)
  expect(typeof given === 'object' && Array.isArray(given) === isList, isList ? 'a list' : 'an object')
  for (const [property, part] of Object.entries(decoded)) {
    const [field, value] = isOneOf(part) ? [part.$case, part.value] : [property, part]
    const key = snakeCase(field)
    checkField(isList ? name : key, (given as Readonly<Record<string, unknown>>)[key], value)
  }
}

function isOneOf(part: unknown): part is { readonly $case: string; readonly value: unknown } {
  return typeof part === 'object' && part !== null && '$case' in part
}
