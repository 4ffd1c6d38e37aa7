import type { BulkDriver } from '../../admin/background.ts'
import type { BulkRequester } from '../../admin/prefix/programs.ts'
import { isTooLarge } from '../../program/batches.ts'
import { programPages } from '../../program/pages.ts'
import { listOf, programOf, stateOf } from '../../program/requests.ts'
import { decodeValue, encodeValue } from '../../value.ts'
import { asInt, asList, asString } from '../../wire/parts.ts'

/**
 * Before deleting an owner, such as a lease, we check its keys for concurrent writes. If the owner has more than this
 * many keys, we skip the check to stay within the cost limit for programs.
 */
export const OWNED_KEYS_MAX = 1_000

/** The entries affected by deleting a prefix. */
export interface PrefixExtent {
  /** The number of entries whose keys start with the prefix. */
  readonly entries: number
  /**
   * The number of entries outside the prefix that are deleted along with their owners. Entries that belong to
   * `largeOwners` are not counted.
   */
  readonly outside: number
  /** The owners under the prefix that have more than `OWNED_KEYS_MAX` keys each. */
  readonly largeOwners: readonly string[]
}

/** The result of `countPrefix`: a preview of what deleting the prefix would remove. */
export interface PrefixCount extends PrefixExtent {
  /** An example of a key outside the prefix that would also be deleted. */
  readonly example: string | undefined
  /** The revision of the cluster when the count began. */
  readonly revision: bigint
}

/**
 * Builds a program that scans one page of keys and runs `statements` for each key. The statements must set `result`,
 * which is returned with the key.
 */
const pageProgram = (statements: string) => `
found = [];
for key, value in scan $prefix after $after limit $limit {
  ${statements}
  found = append(found, [key, result]);
}
return found;
`

function pagesOf(driver: BulkDriver, run: Parameters<typeof programPages>[0]) {
  return driver.pages(
    (size) => programPages(run, null, Number.POSITIVE_INFINITY, size),
    ({ rows }) => rows.length,
  )
}

/** Counts the entries under `prefix`, and any other entries that they own. Throws a DecreeError on failure. */
export async function countPrefix(
  { request, driver }: BulkRequester,
  prefix: string,
  onProgress: (counted: number) => void = () => {},
): Promise<PrefixCount> {
  let entries = 0
  let outside = 0
  let revision = 0n
  let example: string | undefined
  const largeOwners: string[] = []
  const text = pageProgram('result = owned(key);')
  // If even a single-entry page is too large, the entry owns more keys than one request can return. Retry without
  // fetching the owned keys.
  const pages = pagesOf(driver, (page) => {
    const parameters = { prefix: encodeValue(prefix, 'prefix'), ...page }
    return request(programOf(text, parameters)).catch((error: unknown) => {
      if (asInt(page.limit) !== 1n || !isTooLarge(error)) throw error
      return request(programOf(pageProgram('result = null;'), parameters))
    })
  })
  for await (const { after, response, rows } of pages) {
    if (after === null) revision = stateOf(response).at
    entries += rows.length
    onProgress(entries)
    for (const { key, columns } of rows) {
      const owned = asList(columns[0])
      if (owned === undefined || owned.length > OWNED_KEYS_MAX) {
        largeOwners.push(key)
        continue
      }
      const others = owned.map(asString).filter((each) => !each?.startsWith(prefix))
      outside += others.length
      example ??= others[0]
    }
  }
  return { entries, outside, largeOwners, example, revision }
}

/**
 * Deletes one page of keys, except for keys written after `$revision`, and for owners of such keys. `result` holds two
 * counts: the deletions inside the prefix, and those of owned keys outside it.
 *
 * A key may already have been deleted with its owner earlier in the page. Such a key has revision 0 and is skipped.
 */
const DELETE = pageProgram(`
  result = [0, 0];
  at = revision key;
  if at > 0 && at <= $revision && !contains($skipped, key) {
    keys = owned(key);
    outside = 0;
    for each in keys {
      at = max(at, revision each);
      if !starts(each, $prefix) { outside = outside + 1; }
    }
    if at <= $revision { result = [1 + len(keys) - outside, outside]; delete key; }
  }
`)

const DELETE_LARGE_OWNER =
  'at = revision $key; if at == 0 || at > $revision { return false; } delete $key; return true;'

/**
 * Deletes the entries under `prefix`, and returns a summary of what was deleted. Safe to interrupt and repeat. Throws a
 * DecreeError on failure.
 *
 * `count` is the preview from `countPrefix`. Entries written since that preview are kept, with one exception. If an
 * owner has more than `OWNED_KEYS_MAX` keys, checking them all would cost too much. Deleting that owner therefore
 * deletes even its recently written keys.
 */
export async function deletePrefix(
  { request, driver }: BulkRequester,
  prefix: string,
  count: PrefixCount,
  onProgress: (deleted: number) => void = () => {},
): Promise<PrefixExtent> {
  let entries = 0
  let outside = 0
  const revision = encodeValue(count.revision, 'revision')
  const skipped = encodeValue(count.largeOwners, 'skipped')
  const parameters = { prefix: encodeValue(prefix, 'prefix'), revision, skipped }
  for await (const { rows } of pagesOf(driver, (page) => request(programOf(DELETE, { ...parameters, ...page })))) {
    for (const { columns } of rows) {
      const [inside, others] = listOf(columns[0]).map(asInt)
      entries += Number(inside)
      outside += Number(others)
    }
    onProgress(entries + outside)
  }
  // Delete the large owners last, so that their keys still exist when the loop above counts entries.
  const largeOwners: string[] = []
  for (const key of count.largeOwners) {
    const { value } = await request(programOf(DELETE_LARGE_OWNER, { key: encodeValue(key, 'key'), revision }))
    if (decodeValue(value.value) === true) largeOwners.push(key)
    onProgress(entries + outside + largeOwners.length)
  }
  return { entries: entries + largeOwners.length, outside, largeOwners }
}
