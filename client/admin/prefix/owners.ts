import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { DecreeError } from '../../errors.ts'
import { expiryPages } from '../../program/expiry-pages.ts'
import { listOf, programOf, type Request } from '../../program/requests.ts'
import { type FoundEntry, scanPages } from '../../program/scan.ts'
import { asString } from '../../wire/parts.ts'

/**
 * An entry and the key that owns it. `owner` is empty or absent if the entry has no owner. It is `HIDDEN_OWNER` if the
 * access token does not permit reading the owner key.
 */
export interface EntryWithOwner extends FoundEntry {
  readonly owner?: string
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

/**
 * Whether a program exceeded one of the language's limits. A full disk produces the same error code, but only errors
 * about a language limit have a `subject`.
 */
export function isTooLarge(error: unknown): boolean {
  return error instanceof DecreeError && error.code === 'limit_exceeded' && error.subject !== undefined
}

const PAGE = `
found = scan $prefix after $after limit $limit;
revisions = [];
ends = [];
owners = [];
for key, value in found {
  stored = entry(key);
  revisions = append(revisions, stored.revision);
  ends = append(ends, stored.expires);
  owners = append(owners, stored.owner);
}
return [found, revisions, ends, owners];
`

/** Yields pages of the entries under a prefix, with their expiry times and owners. `notify` receives warnings. */
export async function* pagesWithOwners(
  request: Request,
  prefix: string,
  notify: (sentence: string) => void = () => {},
): AsyncGenerator<readonly EntryWithOwner[], void, undefined> {
  if (!(await supportsOwners(request))) {
    for await (const { entries } of expiryPages(request, prefix, notify)) yield entries
    return
  }
  // Each response also lists the entries' owners, but `scanPages` discards that list. Wrap `request` to capture it.
  let owners: readonly WireValue[] = []
  const notingOwners: Request = async (program) => {
    const answer = await request(program)
    owners = listOf(listOf(answer.value.value)[3])
    return answer
  }
  for await (const { entries } of scanPages(notingOwners, prefix, {}, PAGE)) {
    yield entries.map((entry, index) => ({ ...entry, owner: asString(owners[index]) ?? '' }))
  }
}
