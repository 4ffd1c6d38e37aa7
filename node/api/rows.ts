import type { Guard } from '../../lang/index.ts'
import type { RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import { TOKEN_SUBJECT } from '../../proto/wire/error-codes.ts'
import { type Gatekeeper, UNRESTRICTED_HOLDER } from '../access/index.ts'
import { withSubject } from '../codec/result.ts'
import { type Failure, failed, type Request, type Respond } from '../exec/requests.ts'
import {
  EXECUTOR_RANGES_MAX,
  futureRevision,
  type History,
  type Page,
  pageResult,
  validateQuery,
} from '../history/index.ts'

/** Whether the query needs a past state, or a state that lasts for several turns of the event loop. */
export function needsHistory({ needsHistory, revision, count, ranges }: RowsQuery): boolean {
  return needsHistory || revision > 0 || count || ranges.length > EXECUTOR_RANGES_MAX
}

/**
 * Answers a range query from this node's local data.
 *
 * The local data may be stale. So we first call `confirm`, which asks the leader for the current revision. We read the
 * range once this node has caught up to that revision.
 */
export function serveRows(
  history: History,
  gatekeeper: Gatekeeper | null,
  { caller, deadlineMs }: Request,
  query: RowsQuery,
  { confirm, respond }: { readonly confirm: (respond: Respond) => void; readonly respond: Respond },
): void {
  const holderNow = () =>
    caller === undefined || gatekeeper === null ? UNRESTRICTED_HOLDER : gatekeeper.authenticate(caller)
  const ifAllowed = (proceed: (guard: Guard | undefined) => void): void => {
    const holder = holderNow()
    if (holder === null)
      return respond(withSubject(failed('not_allowed', 'the access token is not valid'), TOKEN_SUBJECT))
    const rejection = validateQuery(query, holder.guard)
    if (rejection === null) proceed(holder.guard)
    else respond(rejection)
  }
  const finish = (result: Page | Failure): void => {
    if ('code' in result) return respond(result)
    // Check the token again, since it may have been revoked while we waited. The client must not see data written after
    // the revocation.
    ifAllowed((guard) => respond(pageResult(result, history.window.revision, guard)))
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
