import { type sendUnaryData, status } from '@grpc/grpc-js'
import { reasonOf } from '../../proto/util/reason.ts'
import type { WireReader } from '../../proto/wire/reader.ts'
import { LIMITS } from '../shared/limits.ts'
import { readerOf } from './frame-reader.ts'
import { type Intake, requestUnits } from './intake.ts'
import type { Rejection } from './response-stream.ts'

/** Wraps a method to reject requests larger than 64 KiB. Use it for methods whose requests are always small. */
export function limitRequestSize<M, D extends { readonly requestDeserialize: (message: Buffer) => M }>(method: D): D {
  const requestDeserialize = (message: Buffer): M => {
    if (message.length <= LIMITS.clientAtOnceBytesMax) return method.requestDeserialize(message)
    throw new Error(`a request of ${message.length} bytes, more than ${LIMITS.clientAtOnceBytesMax}`)
  }
  return { ...method, requestDeserialize }
}

/**
 * Decodes a unary call's request with `read`, and passes the result to `act`. A large request first waits in the
 * `intake` queue. If `read` throws, the call fails with INVALID_ARGUMENT and the error's message.
 */
export function receiveMessage<M, T>(
  message: Buffer,
  intake: Intake,
  send: sendUnaryData<T>,
  read: (reader: WireReader, end: number) => M,
  act: (message: M) => void,
): void {
  const take = () => {
    decode(() => read(readerOf(message), message.length), send, act)
    return requestUnits(message.length)
  }
  if (message.length <= LIMITS.clientAtOnceBytesMax) take()
  else intake.add(take)
}

/** Calls `act` with the result of `read`. If `read` throws, calls `reject` with an INVALID_ARGUMENT status instead. */
export function decode<M>(read: () => M, reject: (rejection: Rejection) => void, act: (message: M) => void): void {
  let message: M
  try {
    message = read()
  } catch (error) {
    return reject({ code: status.INVALID_ARGUMENT, details: `the request cannot be decoded: ${reasonOf(error)}.` })
  }
  act(message)
}
