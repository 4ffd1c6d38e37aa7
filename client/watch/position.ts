/** A point in the history of one cluster. Applications see it as text, which must stay readable in later versions. */
export interface Position {
  readonly revision: number
  /** Undefined for a plain revision, or if the server reports no id, as on PostgreSQL up to 0.7.0. */
  readonly cluster?: string | undefined
}

/** A cluster's id is a SHA-256 hash, or a UUID on PostgreSQL. */
export const POSITION = /^(\d+)(?:@([\w-]{1,64}))?$/

export function formatPosition({ revision, cluster }: Position): string {
  return cluster ? `${revision}@${cluster}` : String(revision)
}

/** Returns undefined unless `given` is a revision or a result of `formatPosition`. */
export function parsePosition(given: unknown): Position | undefined {
  const [, digits, cluster] = (typeof given !== 'object' && POSITION.exec(String(given))) || []
  const revision = Number(digits)
  return Number.isSafeInteger(revision) ? { revision, cluster } : undefined
}
