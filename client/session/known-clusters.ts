import type { KnownRestore } from '../../proto/gen/decree/v1/store.ts'
import { type ClusterIdentity, isReplaced } from '../../proto/wire/replaced.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import type { Ending } from './channel.ts'

/** A source's id comes from a backup file. A longer one belongs to no cluster, and could make nodes reject the hello. */
const ID_LENGTH_MAX = 64

/**
 * Remembers the clusters that a connection has met, so that it never returns to one that a restore has replaced. Only a
 * restore replaces clusters. Otherwise a stray empty node could lock an application out of its cluster.
 */
export class KnownClusters {
  /** The newest restore that a server has announced. */
  restore: KnownRestore = { revision: 0, cluster: '', replaced: [] }
  /** Called after each change of `restore`. */
  readonly listeners = new Set<() => void>()
  #seen: readonly string[] = []

  get hasMetSeveral(): boolean {
    return this.#seen.length > 1
  }

  /** Records a server's announcement. Returns false if the server's cluster has been replaced. */
  admit(identity: ClusterIdentity): boolean {
    if (isReplaced(identity, this.restore)) return false
    const { cluster, latestRestore } = identity
    if (cluster === undefined) return true
    if (!this.#seen.includes(cluster)) this.#seen = newestIds([...this.#seen, cluster])
    if (latestRestore === undefined || latestRestore.revision <= this.restore.revision) return true
    const earlier = [...this.restore.replaced, ...this.#seen, latestRestore.source?.cluster ?? cluster]
    const replaced = newestIds(earlier.filter((id) => id !== cluster))
    this.restore = { revision: latestRestore.revision, cluster, replaced }
    for (const listener of this.listeners) listener()
    return true
  }
}

function newestIds(ids: readonly string[]): string[] {
  return [...new Set(ids)].filter(({ length }) => length <= ID_LENGTH_MAX).slice(-LIMITS.replacedClustersMax)
}

/** The ending of a stream to a replaced cluster. It is not fatal, because the address may serve a new cluster later. */
export function replacedEnding(address: string, arrived: boolean): Ending {
  const message = `${address} belongs to a cluster that a restore has replaced (restart the application to accept it)`
  return { error: new DecreeError('unreachable', message), fatal: false, arrived }
}
