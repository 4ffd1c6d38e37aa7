import { setTimeout as pause } from 'node:timers/promises'
import { type PeerTransportFactory, RebuildPoll } from '../peer/index.ts'
import { newIdentity } from '../runtime/identity.ts'
import type { Settings } from '../settings/index.ts'
import type { ServerLog } from './log.ts'

const ROUND_MS = 250
/** The node reports what it is waiting for after this many rounds, and then once a minute. */
const FIRST_WARNING_ROUND = 8
const WARNING_ROUNDS = 240

/**
 * Resolves once the other members have confirmed that they can rebuild this node (see `RebuildPoll`). `listen` must
 * make the node reachable, because members respond on their own connections.
 */
export async function waitUntilRebuildable(
  { address, addresses }: Pick<Settings, 'address' | 'addresses'>,
  peers: PeerTransportFactory,
  listen: () => Promise<unknown>,
  log: ServerLog,
): Promise<void> {
  const poll = new RebuildPoll(newIdentity(), address, addresses)
  let isConfirmed = false
  const transport = peers(address, {
    received: (message) => {
      isConfirmed ||= poll.receive(message)
    },
    unreachable: () => undefined,
    misbehaved: (peer, why) => log.error({ peer }, why),
  })
  try {
    await listen()
    for (let round = 0; !isConfirmed; round += 1) {
      if (round % WARNING_ROUNDS === FIRST_WARNING_ROUND) {
        log.warn(
          { awaited: poll.awaited },
          'keeping the damaged data until a majority of the members is running without damage',
        )
      }
      poll.ask((to, message) => transport.send(to, message))
      await pause(ROUND_MS)
    }
  } finally {
    await transport.close()
  }
}
