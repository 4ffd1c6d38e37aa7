/** A point in the history of one cluster. Applications see it as text, which must stay readable in later versions. */
export interface Position {
  readonly revision: number
  /**
   * Names the cluster, and the revision's epoch if it has one (see `lineageOf`). Undefined for a plain revision, or if
   * the server reports no id.
   */
  readonly lineage?: string | undefined
}

/** A cluster's id is a SHA-256 hash, or a UUID on PostgreSQL. */
export const POSITION = /^(\d+)(?:@([\w-]{1,64}))?$/
/** The part of a cluster's id that fits beside an epoch. */
const CLUSTER_LENGTH = 47

export function lineageOf(cluster: string, epoch: string | undefined): string {
  return epoch === undefined ? cluster : `${cluster}_${epoch}`
}

/** Reverses `lineageOf`. If the lineage comes from `parsePosition`, the cluster's id can be shortened. */
export function splitLineage(lineage: string | undefined): { cluster: string | undefined; epoch: string | undefined } {
  const [cluster, epoch] = lineage?.split('_') ?? []
  return { cluster, epoch }
}

export function isSameCluster(one: Position | undefined, other: Position | undefined): boolean {
  const [a, b] = [one, other].map((each) => splitLineage(each?.lineage).cluster?.slice(0, CLUSTER_LENGTH))
  return a === b
}

export function formatPosition({ revision, lineage }: Position): string {
  const { cluster, epoch } = splitLineage(lineage)
  if (!cluster) return String(revision)
  return `${revision}@${epoch === undefined ? cluster : lineageOf(cluster.slice(0, CLUSTER_LENGTH), epoch)}`
}

/** Returns undefined unless `given` is a revision or a result of `formatPosition`. */
export function parsePosition(given: unknown): Position | undefined {
  const [, digits, lineage] = (typeof given !== 'object' && POSITION.exec(String(given))) || []
  const revision = Number(digits)
  return Number.isSafeInteger(revision) ? { revision, lineage } : undefined
}
