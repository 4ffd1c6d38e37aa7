import type { ServerUnaryCall } from '@grpc/grpc-js'
import { callerAt } from '../access/index.ts'
import { failed, type Request, type Respond, type Response } from '../exec/requests.ts'
import { type ApiHandler, submitTo } from './handler.ts'
import { STOPPING, timeoutMs } from './requests.ts'

/**
 * Runs a unary call in a single-use session, and passes the response to `respond`. `allowedMs` is the client's timeout,
 * or 0 if none was set.
 *
 * If the deadline passes first, the response is a `timeout` error with the outcome `unknown`. If the client disconnects
 * first, `respond` is not called.
 */
export function submitOnce(
  call: ServerUnaryCall<Buffer, unknown>,
  handler: ApiHandler,
  { session, kind }: Pick<Request, 'session' | 'kind'>,
  allowedMs: number | bigint,
  respond: Respond,
): void {
  if (handler.stopping) {
    respond(STOPPING)
    return
  }
  const waitMs = timeoutMs(allowedMs)
  let settled = false
  const settle = (response: Response | null, encoded?: Uint8Array) => {
    if (settled) return
    settled = true
    clearTimeout(timer)
    if (response !== null) respond(response, encoded)
  }
  const timer = setTimeout(() => {
    settle(failed('timeout', `the request was not answered within ${waitMs} ms.`, 'unknown'))
  }, waitMs)
  call.on('cancelled', () => settle(null))
  const deadlineMs = handler.nowMs() + waitMs
  submitTo(handler, { session, number: 1, acked: 0, deadlineMs, caller: callerAt(call), kind }, settle)
}
