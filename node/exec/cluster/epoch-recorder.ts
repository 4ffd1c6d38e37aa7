import { EPOCHS_MAX } from '../../../proto/wire/epochs.ts'
import { epochSession, readEpochs } from '../../codec/lineage.ts'
import { isOfKind } from '../../codec/session-name.ts'
import type { ExecutorHost } from '../host.ts'
import type { Layers } from '../pending/layers.ts'

/**
 * Begins an epoch with a node's first revision after its start, or after an election. A rollback of all nodes includes
 * a start, so the revisions that it reuses belong to a new epoch. A handoff begins none, because it is frequent.
 */
export class EpochRecorder {
  readonly #host: Pick<ExecutorHost, 'newEpochId'>
  #stage: 'due' | 'proposed' | 'chosen' = 'due'

  constructor(host: Pick<ExecutorHost, 'newEpochId'>) {
    this.#host = host
  }

  /** Called at the start of a term. A proposal of an earlier term may have been lost. */
  leading(isHandoff: boolean): void {
    if (!isHandoff || this.#stage === 'proposed') this.#stage = 'due'
  }

  /** Called just before the batch is sealed. */
  record(layers: Layers): void {
    const { building } = layers
    if (this.#stage !== 'due' || building.revision === building.base.revision) return
    const id = this.#host.newEpochId?.()
    if (id === undefined) return
    for (const name of epochSessions(layers).slice(0, 1 - EPOCHS_MAX)) building.drop(name)
    building.session(epochSession({ first: building.base.revision + 1, id }))
    this.#stage = 'proposed'
  }

  /** Called when a batch of this term is chosen. */
  chosen(): void {
    if (this.#stage === 'proposed') this.#stage = 'chosen'
  }
}

/** Returns the epochs' sessions, oldest first. The store may not have merged the previous leader's last decree yet. */
function epochSessions({ view, fromTop }: Layers): readonly string[] {
  const names = new Set(readEpochs(view).map(epochSession))
  for (const [name, { dropped }] of fromTop.toReversed().flatMap(({ sessions }) => [...sessions])) {
    if (dropped) names.delete(name)
    else if (isOfKind('epoch', name)) names.add(name)
  }
  return [...names]
}
