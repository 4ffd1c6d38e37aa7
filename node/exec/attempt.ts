import type { LeaderState } from './leader-state.ts'
import type { NotParsed } from './programs/stored-programs.ts'
import type { Respond, Response } from './requests.ts'

/** Why a request must wait in the `Backlog`. */
export type Postponement =
  /** The request does not fit into the current batch. */
  | { readonly type: 'full' }
  /** The request needs more time than is left in this turn of the event loop. */
  | { readonly type: 'later' }
  /** The request needs a key whose owner is being deleted, or more deletions of overdue keys. */
  | { readonly type: 'blocked'; readonly by: 'owner' | 'overdue' }

/** The result of `execute`. Unless it is `done`, the request has had no effect, and the caller must retry it. */
export type Attempt =
  | { readonly type: 'done' }
  /** A stored program must be parsed first. */
  | { readonly type: 'parse'; readonly program: NotParsed }
  | Postponement

export const DONE: Attempt = { type: 'done' }
export const FULL: Attempt = { type: 'full' }

/**
 * Sends `response` once consensus has confirmed the leader's current state. The response is not recorded in the
 * session, so a retry of the request can still run.
 */
export function respondUnrecorded({ reads, layers }: LeaderState, respond: Respond, response: Response): Attempt {
  reads.add(respond, response, layers.newestUnchosen)
  return DONE
}
