import { ResponseTag, ServerFrameTag } from '../../proto/gen/decree/v1/store.tags.ts'
import { Response as WireResponse } from '../../proto/gen/decree/v1/store.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import { encoded, encodedBy, encodeToSharedBuffer } from '../../proto/wire/encode.ts'
import { encodeFullResult } from '../codec/result.ts'
import { failed, type Response } from '../exec/requests.ts'

/**
 * Encodes a response without its request number.
 *
 * If a result is nested too deeply to encode, we send an error instead. Unless the program aborted, the error reports
 * the outcome as `unknown`, because we cannot determine here whether the program wrote anything.
 */
export function encodeResponse(response: Response): Uint8Array {
  if (response.type === 'opened') {
    return encoded(WireResponse, { number: 0, kind: { $case: 'opened', value: { session: response.session } } })
  }
  if (response.type === 'redirect') {
    const { leader, proposed } = response
    const value = { address: leader?.address ?? '', leader: leader?.id ?? '', proposed }
    return encoded(WireResponse, { number: 0, kind: { $case: 'redirect', value } })
  }
  try {
    return encodeFullResult(response)
  } catch (error) {
    const outcome = response.type === 'aborted' ? 'none' : 'unknown'
    return encodeFullResult(failed('limit_exceeded', `the result cannot be sent: ${reasonOf(error)}.`, outcome))
  }
}

/** Adds the request number to a response that was encoded without one. */
export function encodeNumbered(number: number, response: Uint8Array): Uint8Array {
  return encodedBy((writer) => writer.uint32(ResponseTag.number).uint64(number).raw(response))
}

/**
 * Encodes a server frame that contains a single response. `response` must be encoded without a request number, because
 * this function adds `number`.
 */
export function encodeResponseFrame(number: number, response: Uint8Array): Uint8Array {
  return encodeToSharedBuffer((writer) =>
    writer.uint32(ServerFrameTag.responses).fork().uint32(ResponseTag.number).uint64(number).raw(response).join(),
  )
}
