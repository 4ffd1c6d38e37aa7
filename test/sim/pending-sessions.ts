import { decodePatch, type Store } from '../../node/store/index.ts'
import { Failure } from './failure.ts'
import type { World } from './world.ts'

/** Reading a session merges it, so checking every slot would keep the deferred merge from being tested. */
const CHECKED_SLOT = 20

/**
 * Checks that a session reflects a decree immediately after the write, while its patch is still pending. Clients rarely
 * notice a failure, because a leader finishes merging before it executes a request.
 */
export function checkPendingSessions({ view }: Store, writes: Parameters<Store['write']>[0], world: World): void {
  for (const write of writes) {
    if (write.type !== 'merge' || write.slot !== CHECKED_SLOT) continue
    for (const id of decodePatch(write.decree.body).sessions.keys()) {
      if ((view.session(id)?.slot ?? write.slot) >= write.slot) continue
      world.checkSoon(() => {
        throw new Failure('invariants', `a read of the session ${id} missed slot ${write.slot}`)
      })
    }
  }
}
