import { isDeepStrictEqual } from 'node:util'
import { isOfKind } from '../../node/codec/session-name.ts'
import type { Engine } from '../../node/engine/engine.ts'
import type { Request, Response } from '../../node/exec/index.ts'
import { withScopedSession } from '../../node/exec/sessions/scoped-session.ts'
import { Failure } from './failure.ts'
import type { World } from './world.ts'

/** A request that a node forwards to another one. */
export interface ForwardedRequest {
  readonly request: Request
  readonly timeoutMs: number
  readonly respond: (response: Response) => void
}

/** Whether the response is a redirect that the node can follow by forwarding the request to the leader. */
export function isForwardable(
  response: Response,
): response is Response & { readonly leader: { readonly address: string } } {
  return response.type === 'redirect' && response.leader !== null && !response.proposed
}

/**
 * Forwards a request to `leader`, simulating a server started with `--forward`. The forwarding node learns the result
 * from the leader's response or from the chosen decree, whichever arrives first. If messages are lost, the client may
 * never get an answer.
 *
 * `act` runs a function in the forwarding node's process, unless that process has died.
 */
export function forwardRequest(
  world: World,
  name: string,
  engine: Engine,
  { request, timeoutMs, respond }: ForwardedRequest,
  leader: string,
  act: (run: () => void) => void,
): void {
  const { network, witness, truth } = world
  const receiver = world.machineAt(leader)
  let hasResponse = false
  const release = engine.forwarded.expect(request, (response) => {
    hasResponse = true
    witness.record('answered by a follower')
    truth.decrees.servedByFollower(response)
    world.checkSoon(() => {
      if (isDeepStrictEqual(response, truth.decrees.resultOf(withScopedSession(request).session, request.number)))
        return
      throw new Failure(
        'invariants',
        `${name} answered ${request.session}/${request.number} without a matching chosen decree`,
      )
    })
    respond(response)
  })
  const responded = (response: Response): void => {
    network.send(receiver.name, name, () =>
      act(() => {
        release()
        if (hasResponse) return
        hasResponse = true
        respond(response)
      }),
    )
  }
  const backed = { ...request, backing: engine.backing ?? undefined }
  truth.decrees.forwarded(backed)
  let isDelivered = false
  // The receiver must not forward the request again, so we pass `false` to `receiver.submit` below.
  network.send(name, receiver.name, () => {
    // A one-shot request is deduplicated for ten minutes of cluster time. After a clock jump, a copy may be too late.
    if (isDelivered && world.hasClockJumped && isOfKind('execute', request.session)) return
    isDelivered = true
    let isSynchronous = true
    const respond = (response: Response): void => {
      const isRead = response.type === 'committed' && isOfKind('reads', request.session)
      if (isSynchronous && isRead) witness.record('read confirmed by the forwarding node')
      responded(response)
    }
    receiver.submit(backed, timeoutMs, respond, () => responded(REDIRECT_WITHOUT_LEADER), false)
    isSynchronous = false
  })
}

const REDIRECT_WITHOUT_LEADER: Response = { type: 'redirect', leader: null, proposed: false }
