import { RestoreSource } from '../../proto/gen/decree/v1/store.ts'

/**
 * A session records the results of requests, so that a retry gets the same response. There are six kinds:
 * - `client`: opened explicitly and used for many requests.
 * - `execute`: covers a single `Execute` call.
 * - `lattiStore`: covers a single call to the LattiStore compatibility API.
 * - `reads`: a placeholder for a stream that has not opened a session. It records nothing.
 * - `restore`: records the progress of restoring a backup.
 * - `source`: records which backup a complete restore has read. It never expires.
 */
export type SessionKind = 'client' | 'execute' | 'lattiStore' | 'reads' | 'restore' | 'source'

/** The one-letter name prefix for each kind of session, as used in stored records and in messages between nodes. */
const LETTERS: Readonly<Record<SessionKind, string>> = {
  client: 's',
  execute: 'x',
  lattiStore: 'l',
  reads: 'r',
  restore: 'b',
  source: 'o',
}

/**
 * Builds the name that identifies a session in requests and stored records. `id` must be unique among sessions of the
 * same kind.
 */
export function sessionName(kind: SessionKind, id: string | number | bigint): string {
  return `${LETTERS[kind]}${id}`
}

export function isOfKind(kind: SessionKind, name: string): boolean {
  return name.startsWith(LETTERS[kind])
}

/** Extracts the id from a name created by `sessionName`. */
export function sessionId(name: string): string {
  return name.slice(1)
}

/** Decodes the newest of the `source` sessions. Each stores its record as the result of request 1. */
export function latestSource(
  sessions: readonly (readonly [string, { readonly results: ReadonlyMap<number, Uint8Array> } | undefined])[],
): RestoreSource | undefined {
  const [latest] = sessions.toSorted(([a], [b]) => Number(sessionId(b)) - Number(sessionId(a)))
  const result = latest?.[1]?.results.get(1)
  return result && RestoreSource.decode(result)
}
