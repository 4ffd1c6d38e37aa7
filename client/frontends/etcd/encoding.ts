import { type Event, RangeResponse, WatchResponse } from '../../../proto/gen/etcd.ts'
import { WireWriter } from '../../../proto/wire/writer.ts'
import type { Codec } from './call.ts'

/** A range is encoded in parts of about this size, which stay in the CPU's cache and which the allocator can reuse. */
const PART_BYTES = 64 * 1024
/** A writer keeps its buffer, so it is replaced after a part that exceeds this size. */
const KEPT_BYTES_MAX = 4 * 2 ** 20

/** etcd's integers are bigints, but most of them are small enough for the writer's fast path for numbers. */
class ResponseWriter extends WireWriter {
  override int64(value: string | number | bigint): this {
    const number = Number(value)
    return super.int64(Number.isSafeInteger(number) ? number : value)
  }
}

let writer = new ResponseWriter()

type Encode<Encoded> = (type: Codec<unknown>, response: unknown) => Encoded

/** Makes `encode` reuse its result if the streams of a crowd send equal watch responses one after another. */
function sharingEvents<Encoded>(encode: Encode<Encoded>): Encode<Encoded> {
  const latest = new WeakMap<Event, { readonly response: WatchResponse; readonly encoded: Encoded }>()
  return (type, message) => {
    const response = message as WatchResponse
    const first = type === WatchResponse ? response.events[0] : undefined
    if (first === undefined) return encode(type, message)
    const known = latest.get(first)
    if (known !== undefined && areEqual(known.response, response)) return known.encoded
    const encoded = encode(type, response)
    latest.set(first, { response, encoded })
    return encoded
  }
}

/** Compares two responses that contain events. Their other fields are constant. */
function areEqual(a: WatchResponse, b: WatchResponse): boolean {
  const isAlike = a.watchId === b.watchId && a.header?.revision === b.header?.revision && a.fragment === b.fragment
  return isAlike && a.events.length === b.events.length && a.events.every((event, n) => event === b.events[n])
}

/** Encodes a response of a JSON stream. Clients read the stream line by line. */
export const encodeLine = sharingEvents((type, response) =>
  Buffer.from(`${JSON.stringify({ result: type.toJSON(response) })}\n`),
)

/** Encodes a response. The message is the concatenation of the returned parts. */
export const encodeResponse = sharingEvents((type, response): readonly Uint8Array[] => {
  const parts = type === RangeResponse ? splitRange(response as RangeResponse) : [response]
  return parts.map((part) => {
    // An encoder that threw has left an incomplete message behind.
    writer.discard()
    type.encode(part, writer)
    const bytes = writer.finishShared()
    if (bytes.length > KEPT_BYTES_MAX) writer = new ResponseWriter()
    return bytes
  })
})

/** Splits a response into messages that protobuf merges again when they are concatenated. */
function splitRange(response: RangeResponse): readonly RangeResponse[] {
  let last: RangeResponse = { ...response, kvs: [] }
  const parts = [last]
  let bytes = 0
  for (const entry of response.kvs) {
    if (bytes >= PART_BYTES) {
      last = { header: undefined, kvs: [], more: false, count: 0n }
      parts.push(last)
      bytes = 0
    }
    last.kvs.push(entry)
    bytes += entry.key.length + entry.value.length
  }
  return parts
}
