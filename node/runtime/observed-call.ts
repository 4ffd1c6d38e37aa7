import type { Position } from '../../lang/source.ts'
import {
  isProtocolStep,
  isTrialRead,
  type NamedCall,
  type ProgramCall,
  type Request,
  type Respond,
  type Result,
} from '../exec/requests.ts'

/** Receives each answered call of a sent or stored program, with a result that has not been redacted. */
export type OnCall = (call: ProgramCall | NamedCall, result: Result, abortedAt?: Position) => void

/** Reports a call when it is answered, and therefore only once, however often the executor runs its program. */
export function observeCall(request: Request, respond: Respond, onCall: OnCall): readonly [Request, Respond] {
  const { kind } = request
  if (!('parameters' in kind)) return [request, respond]
  let unredacted: Result | undefined
  const onUnredacted = (result: Result): void => {
    unredacted = result
  }
  let abortedAt: Position | undefined
  const onAbort = (position: Position): void => {
    abortedAt = position
  }
  const report: Respond = (response, encoded) => {
    respond(response, encoded)
    if (response.type === 'opened' || response.type === 'redirect' || isProtocolStep(response, isTrialRead(request)))
      return
    onCall(kind, unredacted?.type === response.type ? unredacted : response, abortedAt)
  }
  return [{ ...request, onUnredacted, onAbort }, report]
}
