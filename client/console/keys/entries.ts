import { lifecycleOf } from '../../../lang/keys.ts'
import { fetchApi, Problem } from '../api/ask.ts'
import { isSameValue, membersOf } from '../api/json-text.ts'
import { read, TIMEOUT_MS } from '../api/read.ts'

/** A key with its value and metadata. */
export interface WholeEntry {
  readonly key: string
  /** The value as JSON text. Numbers keep their full precision. */
  readonly json: string
  /** The key's version. It is 0 when the key is created, and each later write adds 1. */
  readonly version: string
  /** The revision of the key's last write. Used to detect changes. */
  readonly revision: string
  /** The expiry time in ms since 1970, or null if the key never expires. */
  readonly expiresMs: number | null
  /**
   * The owner key. Deleting the owner also deletes this key. Null if there is no owner, or `HIDDEN_OWNER` if the access
   * token may not read the owner.
   */
  readonly owner: string | null
}

/** The properties that determine when a key is deleted automatically. */
type Lifetime = Pick<WholeEntry, 'expiresMs' | 'owner'>

/**
 * A program that reads a key and returns its metadata as a map. Putting the key's value inside the map could exceed the
 * nesting limit, so we take the value from the response's `reads` field instead.
 */
const READ = `
if !exists $key { return null; }
get $key;
found = entry($key);
return {version: found.version, revision: found.revision, expires: found.expires, owner: found.owner};
`

/** Reads a key's value and metadata. Returns null if the key does not exist. */
export async function readEntry(key: string, signal?: AbortSignal): Promise<WholeEntry | null> {
  const response = await read(READ, { key }, signal)
  const found = response.get('value') ?? 'null'
  if (found === 'null') return null
  const members = membersOf(found)
  const textOf = (name: string) => members.get(name) ?? 'null'
  return {
    key,
    json: membersOf(response.get('reads') ?? '{}').get(key) ?? 'null',
    version: textOf('version'),
    revision: textOf('revision'),
    expiresMs: JSON.parse(textOf('expires')),
    owner: JSON.parse(textOf('owner')),
  }
}

/**
 * The outcome of a write. On success, `revision` is the key's new revision. On a conflict, `theirs` is the current
 * entry, or null if the key does not exist.
 */
export type Outcome = { readonly revision: string } | { readonly theirs: WholeEntry | null }

/**
 * Writes a JSON value if the key is still at `revision`. If `revision` is null, the key must not exist. `current`
 * contains the key's existing expiry time and owner.
 */
export async function writeEntry(
  key: string,
  json: string,
  revision: string | null,
  { expiresMs, owner }: Lifetime = { expiresMs: null, owner: null },
  current: Lifetime | null = null,
): Promise<Outcome> {
  // If only the value is changing, run a program that preserves the key's owner. A PUT request would have to specify
  // the owner, which our access token might not be allowed to read.
  if (revision !== null && expiresMs === null && current?.expiresMs === null && current.owner === owner) {
    const response = await run(REPLACE, key, revision, json)
    if (response.get('value') === 'true') return { revision: response.get('revision') ?? '' }
    return outcomeOfConflict(key, json)
  }
  if (lifecycleOf({ expiresMs, owner }) === 'ownerHidden') {
    throw new Error(
      'This key belonged to an owner that your access token may not read, so it cannot be attached again.',
    )
  }
  const headers = revision === null ? { 'if-none-match': '*' } : { 'if-match': `"${revision}"` }
  const end = new URLSearchParams(
    expiresMs !== null ? { ttlMs: String(Math.max(1, expiresMs - Date.now())) } : owner !== null ? { owner } : {},
  )
  try {
    const response = await fetchApi(`${pathOf(key)}&${end}`, { method: 'PUT', body: json, headers })
    return { revision: membersOf(await response.text()).get('revision') ?? '' }
  } catch (error) {
    if (!isConflict(error)) throw error
    return outcomeOfConflict(key, json)
  }
}

async function outcomeOfConflict(key: string, json: string): Promise<Outcome> {
  const now = await readEntry(key)
  // An earlier attempt may have succeeded without our seeing the response. If the key already has our value, report
  // success.
  return now !== null && isSameValue(now.json, json) ? now : { theirs: now }
}

const REPLACE = 'if revision $key != $revision { return false; } put $key $value ttl keep; return true;'

const DELETE_UNLESS_OWNER = `
if revision $key != $revision { return !exists $key; }
keys = owned($key);
if len(keys) > 0 { return {count: len(keys), examples: slice(keys, 0, 5)}; }
delete $key;
return true;
`

/** Runs `REPLACE` or `DELETE_UNLESS_OWNER`, and returns the fields of the JSON response. */
async function run(
  program: string,
  key: string,
  revision: string,
  json?: string,
): Promise<ReadonlyMap<string, string>> {
  const parameters = `"key":${JSON.stringify(key)},"revision":${revision}${json === undefined ? '' : `,"value":${json}`}`
  const body = `{"program":${JSON.stringify(program)},"parameters":{${parameters}}}`
  const response = await fetchApi(`v1/run?warnings=false&timeoutMs=${TIMEOUT_MS}`, { method: 'POST', body })
  return membersOf(await response.text())
}

/** The keys that would be deleted together with their owner. */
export interface OwnedKeys {
  /** The number of owned keys, or null if there are too many for one program to count. */
  readonly count: number | null
  readonly examples: readonly string[]
}

/**
 * Deletes the key if it is still at `revision`. Returns true if the key is gone, or false if it exists at another
 * revision. If the key owns other keys, deletes nothing and returns a summary of the owned keys.
 */
export async function deleteEntry(key: string, revision: string): Promise<boolean | OwnedKeys> {
  try {
    const response = await run(DELETE_UNLESS_OWNER, key, revision)
    return JSON.parse(response.get('value') ?? 'false')
  } catch (error) {
    if (error instanceof Problem && error.code === 'limit_exceeded') return { count: null, examples: [] }
    throw error
  }
}

/**
 * If `key` is still at `revision`, deletes it together with the keys that it owns. Returns true if `key` is gone, or
 * false if it exists at another revision.
 */
export async function deleteWithOwnedKeys(key: string, revision: string): Promise<boolean> {
  try {
    await fetchApi(pathOf(key), { method: 'DELETE', headers: { 'if-match': `"${revision}"` } })
    return true
  } catch (error) {
    if (!isConflict(error)) throw error
    return error.revision === 0
  }
}

function isConflict(error: unknown): error is Problem {
  return error instanceof Problem && error.code === 'precondition_failed'
}

/**
 * Returns the API URL for a key. The key goes in the query string, which proxies leave unchanged. A proxy may decode
 * and normalize the URL path, so a key in the path could turn into a different key.
 */
function pathOf(key: string): string {
  return `v1/kv?${new URLSearchParams({ key, timeoutMs: String(TIMEOUT_MS) })}`
}
