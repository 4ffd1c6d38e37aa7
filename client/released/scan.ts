import type { Program, RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import { DecreeError } from '../errors.ts'
import { programPages } from '../program/pages.ts'
import { programOf, type Request, readsOf, stateOf } from '../program/requests.ts'
import type { Page, PageOptions, Paging } from '../program/scan.ts'
import { encodeValue } from '../value.ts'
import { asInt, asString, NULL_VALUE } from '../wire/parts.ts'
import { requireFeature } from './probes.ts'

/** Whether a node up to 0.2.0 has rejected a range read, which is a kind of request that it does not know. */
export function isUnknownKind(error: unknown): boolean {
  return error instanceof DecreeError && error.code === 'protocol_error'
}

/** The form in which 0.2.0 accepts a range read. A node without a history responds without rows. */
export function queryAsProgram(rows: RowsQuery): Program {
  return { text: '', parameters: [], rows }
}

/** Whether the servers are recent enough to support key ownership, including the built-ins `owned` and `entry`. */
export async function supportsOwners(request: Request): Promise<boolean> {
  try {
    await request(programOf('for key in [] { return owned(key); }', {}))
    return true
  } catch (error) {
    if (error instanceof DecreeError && error.code === 'unknown_name') return false
    throw error
  }
}

/** Scans with programs, for nodes up to 0.2.0. The programs use newer syntax only if the scan needs it. */
export async function* scanWithPrograms(
  request: Request,
  prefix: string,
  { from, to, after, reverse, limit, keysOnly }: PageOptions,
  { size, needsMetadata }: Paging,
): AsyncGenerator<Page, void, undefined> {
  const isBounded = from !== undefined || to !== undefined || reverse === true
  const bounds = isBounded ? { from: encodeValue(from ?? null, 'from'), to: encodeValue(to ?? null, 'to') } : {}
  const clauses = isBounded ? `from $from to $to after $after ${reverse ? 'reverse' : ''}` : 'after $after'
  let metadata = needsMetadata ? `, expires key${(await supportsOwners(request)) ? ', entry(key).owner' : ''}` : ''
  const run: Parameters<typeof programPages>[0] = async (page) => {
    // The values are returned in `reads`, because a list could push them over the nesting limit.
    const text = `rows = [];
for key, value in scan $prefix ${clauses} limit $limit {
  ${keysOnly ? '' : 'get key;'}
  rows = append(rows, [key, revision key, version key${metadata}]);
}
return rows;`
    const sent = request(
      programOf(text, { prefix: encodeValue(prefix, 'prefix'), ...bounds, ...page }, keysOnly === true),
    )
    try {
      return await (isBounded ? requireFeature('scans with from, to or reverse', sent) : sent)
    } catch (error) {
      const isOld = error instanceof DecreeError && ['syntax_error', 'version_mismatch'].includes(error.code)
      if (!isOld || metadata === '') throw error
      // After a `syntax_error`, the cluster is too old to have any expiry times to lose.
      metadata = ''
      return run(page)
    }
  }
  for await (const { response, rows, ...ends } of programPages(run, after, limit, size)) {
    const values = readsOf(response)
    const entries = rows.map(({ key, columns: [revision, version, expires, owner] }) => ({
      key,
      value: values.get(key) ?? NULL_VALUE,
      revision: asInt(revision) ?? 0n,
      version: Number(asInt(version)),
      expiresMs: Number(asInt(expires) ?? 0),
      owner: asString(owner) ?? '',
    }))
    yield { entries, ...ends, ...stateOf(response) }
  }
}
