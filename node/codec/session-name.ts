/**
 * A session records the results of requests, so that a retry gets the same response. There are seven kinds:
 * - `client`: opened explicitly and used for many requests.
 * - `execute`: covers a single `Execute` call.
 * - `lattiStore`: covers a single call to the LattiStore API.
 * - `reads`: a placeholder for a stream that has not opened a session. It records nothing.
 * - `restore`: records the progress of restoring a backup.
 * - `source`: records which backup a complete restore has read. It never expires.
 * - `epoch`: names an epoch. It is dropped when `EPOCHS_MAX` later ones exist.
 */
export type SessionKind = 'client' | 'execute' | 'lattiStore' | 'reads' | 'restore' | 'source' | 'epoch'

/** The one-letter name prefix for each kind of session, as used in stored records and in messages between nodes. */
const LETTERS: Readonly<Record<SessionKind, string>> = {
  client: 's',
  execute: 'x',
  lattiStore: 'l',
  reads: 'r',
  restore: 'b',
  source: 'o',
  epoch: 'e',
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

/** Whether a session does not expire when it is idle. */
export function isPermanent(name: string): boolean {
  return isOfKind('source', name) || isOfKind('epoch', name)
}
