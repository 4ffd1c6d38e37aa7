import type { CompleteRestore, KnownRestore } from '../gen/decree/v1/store.ts'

/** What a server knows about its cluster. The id is undefined until the server has joined one. */
export interface ClusterIdentity {
  readonly cluster?: string | undefined
  readonly latestRestore?: CompleteRestore | undefined
}

/** Whether a client that knows of the restore `known` must not use this server. */
export function isReplaced({ cluster, latestRestore }: ClusterIdentity, known: KnownRestore): boolean {
  // A lagging node of the restored cluster may not know of the restore yet.
  if (cluster === undefined || cluster === known.cluster) return false
  if (latestRestore === undefined || latestRestore.revision === known.revision) return known.replaced.includes(cluster)
  return latestRestore.revision < known.revision
}
