import { type RequestKind, SessionCall } from '../session/call.ts'

/** A call whose result is ignored. */
export function idleCall(
  allowedMs: number,
  kind: RequestKind = { $case: 'open', value: {} },
  session?: number,
): SessionCall {
  return new SessionCall({ kind, bytes: 1, mayWrite: true, session, resolve: () => {}, reject: () => {} }, allowedMs)
}

/** A stub for `Channel.watch`, which the session tests never call. */
export const NO_WATCHES = {
  watch: (): never => {
    throw new Error('this channel does not support watches')
  },
}
