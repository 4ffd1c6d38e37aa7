import type { Engine } from '../../node/engine/engine.ts'
import type { PeerMessage } from '../../node/peer/index.ts'
import { Failure } from './failure.ts'
import type { World } from './world.ts'

/** Passes a message to the node `name`, and checks that it stores no decree or chunk that it should have dropped. */
export function deliverChecked(
  name: string,
  engine: Engine,
  message: PeerMessage,
  isBacklogged: boolean,
  { witness }: World,
): void {
  const state = engine.core?.state
  if (state === undefined || message.type !== 'core') return engine.receive(message)
  const { from, body } = message.message
  const { accepted, token, sync, syncMark, leader, knownChosen } = state
  const { complete } = state.marks
  engine.receive(message)
  if (body.type === 'accept' && isBacklogged) {
    witness.record('decree reached a backlogged node')
    if (state.accepted !== accepted) throw new Failure('invariants', `${name} accepted a decree despite its backlog`)
  }
  if (body.type !== 'syncChunk' || state.token === token) return
  if (isBacklogged) {
    witness.record('backlogged node continued a series')
    if (!sync?.token) throw new Failure('invariants', `${name} stored a single chunk despite its backlog`)
  }
  const hadBetterSource = leader !== null && leader !== from && leader !== state.id && complete < knownChosen
  const wasUseful = complete < (syncMark?.upTo ?? 0)
  if (hadBetterSource && wasUseful && state.syncMark !== null && state.syncMark.upTo <= complete)
    throw new Failure('liveness', `${name} made its snapshot useless with a chunk from a lagging node`)
}
