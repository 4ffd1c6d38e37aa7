import type { HandOffResponse } from '../../proto/gen/decree/v1/store.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import { type AdminHandler, modulesResponse, restoreResponse, tokensResponse } from '../api/index.ts'
import { readBackup } from '../backup.ts'
import type { Engine } from '../engine/engine.ts'
import type { Log } from '../engine/event-log.ts'
import { after } from '../shared/event-loop.ts'
import { LIMITS } from '../shared/limits.ts'
import type { Store } from '../store/index.ts'
import { reclaimableBytesOf } from './status.ts'

/** How long a leadership transfer waits for confirmation that the successor has taken over, in ms. */
const TRANSFER_MS_MAX = 2_000
const POLL_MS = 5

/** Handles administrative requests. Any node can serve a backup or compact its file, but all other requests must go to the leader. */
export function createAdminHandler(engine: Engine, store: Store, log: Log): AdminHandler {
  const leader = (): string => engine.leader?.address ?? ''
  let backups = 0
  return {
    transfer: (to) => transfer(engine, to, log),
    changeMembers: (request) => {
      if (engine.core?.role !== 'leader')
        return { leader: leader(), why: 'this node is not the leader.', temporary: true }
      const response = engine.changeMembers(request)
      if (response.type !== 'refused') return { leader: leader(), why: '', temporary: false }
      return { leader: leader(), why: response.why, temporary: response.isTemporary }
    },
    // `changeTokens`, `manageModules` and `restore` resolve once the outcome is final or this node loses leadership.
    changeTokens: (request, caller) =>
      new Promise((resolve) => {
        engine.administer({ type: 'tokens', request, caller }, (response) =>
          resolve(tokensResponse(leader(), response)),
        )
      }),
    manageModules: (request, caller) =>
      new Promise((resolve) => {
        engine.administer({ type: 'modules', request, caller }, (response) =>
          resolve(modulesResponse(leader(), response)),
        )
      }),
    async *backup(request = { revision: 0 }) {
      if (backups >= LIMITS.backupsMax) {
        log.warn({ limit: LIMITS.backupsMax }, 'rejected a backup, because too many are in progress')
        throw new Error(`${LIMITS.backupsMax} backups are already in progress on this node; try again later`)
      }
      // The store may lag behind the executor. Wait for the executor's revision, so that the backup includes every
      // transaction that this node has acknowledged.
      const revision = Math.max(request.revision, engine.executor.revision)
      backups += 1
      try {
        yield* readBackup(store, engine.config?.cluster ?? '', { ...request, revision })
      } finally {
        backups -= 1
      }
    },
    compact: async (signal) => {
      log.info({ free: reclaimableBytesOf(engine.capacity.usage) }, 'compacting the data files')
      try {
        return { ...(await store.compact(signal)), why: '' }
      } catch (error) {
        log.warn({}, `the data files could not be compacted: ${reasonOf(error)}`)
        return { bytesBefore: 0, bytesAfter: 0, why: reasonOf(error) }
      }
    },
    restore: ({ undo, ...chunk }) =>
      new Promise((resolve) => {
        engine.administer(
          undo ? { type: 'undoRestore', requestId: chunk.requestId } : { type: 'restore', chunk },
          (response) => resolve({ leader: leader(), ...restoreResponse(response) }),
        )
      }),
  }
}

/**
 * Transfers leadership to another member. During the transfer, this node still accepts requests, and redirects them
 * once the new leader is known.
 */
async function transfer(engine: Engine, to: string, log: Log): Promise<HandOffResponse> {
  const own = engine.leader?.address ?? ''
  const reject = (why: string): HandOffResponse => ({ leader: engine.leader?.address ?? '', why })
  if (engine.core?.role !== 'leader') return reject('this node is not the leader.')
  const members = engine.config?.members ?? []
  const member = members.find(({ address }) => address === to)
  const addresses = members.map(({ address }) => address).sort()
  if (to !== '' && member === undefined) {
    return reject(`${to} is not a member of this cluster. Its members are ${addresses.join(', ')}.`)
  }
  if (to === own) return { leader: own, why: '' }
  engine.handOff(member?.id)
  if (!engine.isHandingOver) {
    const which = to === '' ? 'no other member can take over now: each' : `${to} cannot take over now: it`
    return reject(`${which} is unreachable, behind the others, or slow. See \`decree-client status\`.`)
  }
  log.info({ to: to === '' ? undefined : to }, 'handing off leadership at the request of an operator')
  const untilMs = performance.now() + TRANSFER_MS_MAX
  while (performance.now() < untilMs) {
    const { leader } = engine
    if (!engine.isHandingOver && leader !== null && leader.address !== own) return { leader: leader.address, why: '' }
    await after(POLL_MS)
  }
  return reject(`${to === '' ? 'the other member' : to} did not take over in time.`)
}
