import { type Epoch, RestoreSource } from '../../proto/gen/decree/v1/store.ts'
import { isOfKind, type SessionKind, sessionId, sessionName } from './session-name.ts'

// Where a store's history comes from: its epochs, and its latest restore. Both are recorded as sessions, which are
// replicated like entries, but need no revision and are not part of a backup.

const REVISION_DIGITS = String(Number.MAX_SAFE_INTEGER).length

type Results = { readonly results: ReadonlyMap<number, Uint8Array> }

/** The part of a `ReadView` that this file needs. */
interface Sessions {
  session(id: string): Results | undefined
  sessionTimes(after: string): Iterable<readonly [id: string, timeMs: number | undefined]>
}

/** A complete restore. `revision` is the last revision that the restore has used. */
export interface CompleteRestore {
  readonly revision: number
  readonly source: RestoreSource
}

/** The session's name contains the whole epoch, so that a damaged row loses nothing. The names sort by revision. */
export function epochSession({ first, id }: Epoch): string {
  return sessionName('epoch', `${String(first).padStart(REVISION_DIGITS, '0')} ${id}`)
}

/** Returns the store's epochs, oldest first. */
export function readEpochs(view: Sessions): readonly Epoch[] {
  return namesOf(view, 'epoch').map((name) => {
    const [first, id = ''] = sessionId(name).split(' ')
    return { first: Number(first), id }
  })
}

/** Returns the last restore that was complete at `revision`. */
export function readRestore(view: Sessions, revision = Number.POSITIVE_INFINITY): CompleteRestore | undefined {
  const names = namesOf(view, 'source').filter((name) => Number(sessionId(name)) <= revision)
  return latestCompleteRestore(names.map((name) => [name, view.session(name)]))
}

/** Decodes the newest of the `source` sessions. Each stores its record as the result of request 1. */
export function latestCompleteRestore(
  sessions: readonly (readonly [name: string, Results | undefined])[],
): CompleteRestore | undefined {
  const [[name = '', session] = []] = sessions.toSorted(([a], [b]) => Number(sessionId(b)) - Number(sessionId(a)))
  const result = session?.results.get(1)
  return result && { revision: Number(sessionId(name)), source: RestoreSource.decode(result) }
}

function namesOf(view: Sessions, kind: SessionKind): readonly string[] {
  const names: string[] = []
  for (const [name, timeMs] of view.sessionTimes(sessionName(kind, ''))) {
    if (!isOfKind(kind, name)) break
    if (timeMs !== undefined) names.push(name)
  }
  return names
}
