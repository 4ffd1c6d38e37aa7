import { reasonOf } from '../../../proto/util/reason.ts'
import { respondUnrecorded } from '../attempt.ts'
import type { ExecutionContext } from '../host.ts'
import type { LeaderState } from '../leader-state.ts'
import type { Layer } from '../pending/layers.ts'
import { failed, RETRY_RESPONSE, type Respond, type Response } from '../requests.ts'
import { decodeResult } from './result-encoding.ts'
import { lookUp } from './session-records.ts'

/**
 * Answers a retried request from the results recorded in its session, so that the request does not run twice. Returns
 * true if a response was sent or queued, in which case the caller must not execute the request.
 */
export function tryRespondFromRecord(
  leaderState: LeaderState,
  session: string,
  number: number,
  respond: Respond,
  context: ExecutionContext,
): boolean {
  const known = lookUp(leaderState.layers, session, number)
  switch (known.type) {
    case 'new':
      return false
    case 'recorded': {
      respondFromRecord(leaderState, known.result, known.layer, respond, context)
      return true
    }
    // The next two cases reject the request based on session state that could be stale or uncommitted. The rejection
    // therefore waits in the read queue until our leadership is confirmed and the state is committed.
    case 'settled':
      respondUnrecorded(leaderState, respond, SETTLED)
      return true
    case 'expired':
      respondUnrecorded(leaderState, respond, EXPIRED)
      return true
    default:
      return known satisfies never
  }
}

function respondFromRecord(
  leaderState: LeaderState,
  result: Uint8Array,
  layer: Layer | null,
  respond: Respond,
  context: ExecutionContext,
): void {
  const { options, respond: deliver } = context
  const bytes = result.byteLength
  if (layer !== null && !layer.chosen) {
    // The original request is not committed yet, so the retry must wait too. Every waiting retry holds a copy of the
    // result, so limit the total size of these copies.
    if (layer.responsesBytes + bytes > options.responsesBytesMax) return deliver(respond, RETRY_RESPONSE)
    layer.responsesBytes += bytes
    layer.responses.push({ respond, response: decodeRecorded(result) })
  } else if (!leaderState.established) {
    if (leaderState.heldBytes + bytes > options.responsesBytesMax) return deliver(respond, RETRY_RESPONSE)
    leaderState.heldBytes += bytes
    leaderState.held.push({ respond, response: decodeRecorded(result) })
  } else deliver(respond, decodeRecorded(result))
}

function decodeRecorded(result: Uint8Array): Response {
  try {
    return decodeResult(result)
  } catch (error) {
    return failed('internal', `the recorded result is unreadable: ${reasonOf(error)}`, 'unknown')
  }
}

const SETTLED = failed(
  'settled',
  'the client has acknowledged this request, so its result is no longer held',
  'unknown',
)

const EXPIRED = failed('session_expired', 'the session does not exist, or has expired through inactivity', 'unknown')
