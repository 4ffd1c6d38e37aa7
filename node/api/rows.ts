import type { Guard } from '../../lang/index.ts'
import { HIDDEN_OWNER } from '../../lang/keys.ts'
import { limits } from '../../lang/limits.ts'
import { CommittedTag, ResponseTag, RowsTag } from '../../proto/gen/decree/v1/store.tags.ts'
import type { RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import { encodedBy } from '../../proto/wire/encode.ts'
import { TOKEN_SUBJECT } from '../../proto/wire/error-codes.ts'
import { type Gatekeeper, UNRESTRICTED_HOLDER } from '../access/index.ts'
import { withSubject } from '../codec/result.ts'
import { type Failure, failed, type Request, type Respond } from '../exec/requests.ts'
import { futureRevision, type History, type Page } from '../history/index.ts'
import { writeEntry } from '../store/index.ts'

/**
 * Answers a range query from this node's local data.
 *
 * The local data may be stale. So we first call `confirm`, which runs an empty program on the leader to learn the
 * current revision. We read the range once this node has caught up to that revision.
 */
export function serveRows(
  history: History,
  gatekeeper: Gatekeeper | null,
  { caller, deadlineMs }: Request,
  query: RowsQuery,
  { confirm, respond }: { readonly confirm: (respond: Respond) => void; readonly respond: Respond },
): void {
  const holderNow = () =>
    caller === undefined || gatekeeper === null ? UNRESTRICTED_HOLDER : gatekeeper.holderOf(caller)
  const ifAllowed = (proceed: (guard: Guard | undefined) => void): void => {
    const holder = holderNow()
    if (holder === null)
      return respond(withSubject(failed('not_allowed', 'the access token is not valid'), TOKEN_SUBJECT))
    const refusal = validateQuery(query, holder.guard)
    if (refusal === null) proceed(holder.guard)
    else respond(refusal)
  }
  const finish = (result: Page | Failure): void => {
    if ('code' in result) return respond(result)
    // Check the token again, since it may have been revoked while we waited. The client must not see data written after
    // the revocation.
    ifAllowed((guard) => {
      const { revision } = history.window
      const response = { type: 'committed', revision, reads: new Map(), value: null, complete: true } as const
      respond(response, encodePage(revision, result, guard))
    })
  }
  const read = (revisionMin: number): void =>
    ifAllowed(() => history.read({ query, revisionMin, deadlineMs, respond: finish }))
  // A past revision never changes, so we can serve it without asking the leader. If access tokens are in use, we still
  // have to ask, because only the leader knows whether a token has just been revoked.
  const isMerged = query.revision > 0 && query.revision <= history.window.revision
  if (query.local || (isMerged && holderNow() === UNRESTRICTED_HOLDER)) return read(0)
  confirm((response, encoded) => {
    if (response.type !== 'committed') respond(response, encoded)
    else if (query.revision > response.revision) respond(futureRevision(query.revision, response.revision))
    else read(query.revision || response.revision)
  })
}

function validateQuery({ ranges }: RowsQuery, guard: Guard | undefined): Failure | null {
  for (const { prefix, from, to } of ranges) {
    // Allow one extra byte, because a client appends U+0000 to a key to mean "just after this key".
    if ([prefix, from, to].some((key) => Buffer.byteLength(key) > limits.keyBytesMax + 1)) {
      return failed('limit_exceeded', `the prefix and the bounds of a range can have up to ${limits.keyBytesMax} bytes`)
    }
    if (prefix.includes('\0')) return failed('invalid_key', 'a prefix must not contain U+0000')
    if (guard?.mayScan(prefix) === false) {
      const message = `the access token may not read all keys that start with ${JSON.stringify(prefix)}`
      return { ...failed('not_allowed', message), readable: guard.readable ?? [] }
    }
  }
  return null
}

/** Encodes a page as a `Response` without a request number. `current` is this node's latest revision. */
function encodePage(current: number, { revision, entries, more, count }: Page, guard: Guard | undefined): Uint8Array {
  return encodedBy((writer) => {
    writer.uint32(ResponseTag.committed).fork()
    writer.uint32(CommittedTag.revision).uint64(current).uint32(CommittedTag.complete).bool(true)
    writer.uint32(CommittedTag.rows).fork().uint32(RowsTag.revision).uint64(revision)
    for (const [key, entry] of entries) {
      const isHidden = entry.owner !== undefined && guard?.mayRead(entry.owner) === false
      writeEntry(writer, RowsTag.entries, key, isHidden ? { ...entry, owner: HIDDEN_OWNER } : entry)
    }
    writer.uint32(RowsTag.more).bool(more).uint32(RowsTag.count).uint64(count).join().join()
  })
}
