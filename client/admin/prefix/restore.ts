import type { PatchEntry } from '../../../proto/gen/decree/v1/record.ts'
import { invalid } from '../../arguments.ts'
import { formatValue } from '../../json/value.ts'
import { expiryPages } from '../../program/expiry-pages.ts'
import { programOf, type Request, unexpected } from '../../program/requests.ts'
import type { FoundEntry } from '../../program/scan.ts'
import { needingTtl } from '../../program/ttl.ts'
import { decodeValue, encodeValue } from '../../value.ts'
import { asInt, listValue, NULL_VALUE } from '../../wire/parts.ts'
import { countedBytes } from '../../wire/size.ts'
import { entriesOf, pairs, single } from '../backup/entries.ts'
import { type BackupFile, openBackup } from '../backup/reader.ts'
import { shiftedEntry } from '../backup/source.ts'
import type { Programs } from './programs.ts'

/** How the entries with a prefix differ from those of a backup. */
export interface PrefixDifferences {
  /** Entries that only the backup has. */
  readonly missing: number
  /** Entries whose values or expiry times are others than in the backup. */
  readonly different: number
  /** Entries that only the cluster has. */
  readonly added: number
  /** Entries that only the backup has, and that ended with another key. They are not restored. */
  readonly owned: number
}

/** What a restore of a prefix has found and done. */
export interface PrefixRestore extends PrefixDifferences {
  /** How many entries were written or deleted. Entries that others have written meanwhile are left as they are. */
  readonly written: number
}

/** What is written. Default: only entries that are missing. */
export interface PrefixMode {
  /** Only count the differences. */
  readonly check?: boolean | undefined
  /** Also replace entries that are different, and delete those that the backup does not have. */
  readonly exact?: boolean | undefined
}

/** What a restore of a prefix has found and done, and of when the backup is. */
export interface PrefixRestored extends PrefixRestore {
  /** When the state of the backup was the present one. */
  readonly time: Date
}

/** Opens the backup, and restores a prefix by the programs that `use` provides. Throws a DecreeError. */
export async function restorePrefixFrom(
  path: string,
  prefix: string,
  options: PrefixMode & { readonly onProgress?: ((compared: number) => void) | undefined },
  use: (act: (programs: Programs) => Promise<PrefixRestore>) => Promise<PrefixRestore>,
): Promise<PrefixRestored> {
  if (prefix === '' && options.exact) {
    const why = 'a cluster in use is never overwritten as a whole; name a prefix, or restore into a new cluster'
    throw invalid(why)
  }
  const backup = await openBackup(path)
  const act = (programs: Programs) => restorePrefix(programs, backup, prefix, options, options.onProgress)
  return { ...(await use(act).finally(backup.close)), time: new Date(backup.head.timeMs) }
}

/**
 * Brings back the entries of a backup whose keys start with `prefix`, while others use the cluster. What has expired since
 * the backup counts as absent, and keys that had an owner are left as they are. May be interrupted and repeated.
 * `onProgress` receives how many keys are compared. Throws a DecreeError.
 */
export async function restorePrefix(
  { request, aheadMs }: Programs,
  backup: Pick<BackupFile, 'read'>,
  prefix: string,
  { check = false, exact = false }: PrefixMode = {},
  onProgress: (compared: number) => void = () => {},
): Promise<PrefixRestore> {
  let writes: FoundEntry[] = []
  let [bytes, written] = [0, 0]
  const found = { missing: 0, different: 0, added: 0, owned: 0 }
  let compared = 0
  const timeMs = await timeOf(request)
  const hasExpired = ({ expiresMs = 0 }: Pick<FoundEntry, 'expiresMs'>) => expiresMs !== 0 && expiresMs <= timeMs()
  // With the times at which they expire in this cluster.
  const savedEntries = single(entriesOf(backup, prefix), (entries) => {
    return entries.map((entry) => shiftedEntry(entry, aheadMs))
  })
  // Where the cluster cannot tell when entries expire, none does.
  const presentEntries = single(
    expiryPages(request, prefix, () => {}),
    ({ entries }) => entries,
  )
  for await (const [then, now] of pairs(savedEntries, presentEntries)) {
    // It belonged to a program that ran then, and would stay for ever.
    if (then !== undefined && then.owner !== '') {
      if (now === undefined) found.owned += 1
      continue
    }
    compared += 1
    if (compared % PROGRESS_ENTRIES === 0) onProgress(compared)
    // The cluster deletes an entry some time after it has expired.
    const [saved, present] = [then && hasExpired(then) ? undefined : then, now && hasExpired(now) ? undefined : now]
    const difference = differenceOf(saved, present, aheadMs)
    if (difference === null) continue
    found[difference] += 1
    if (check || !(exact || difference === 'missing')) continue
    const write = {
      key: saved?.key ?? present?.key ?? '',
      value: saved?.value ?? NULL_VALUE,
      expiresMs: saved?.expiresMs ?? 0,
      revision: now?.revision ?? 0n,
    }
    writes.push(write)
    bytes += write.key.length + countedBytes(write.value)
    if (writes.length < ENTRIES_MAX && bytes < BYTES_MAX) continue
    written += await carryOut(request, writes)
    writes = []
    bytes = 0
  }
  written += await carryOut(request, writes)
  return { ...found, written }
}

/** The time of the cluster, by which entries expire. The clock of this machine may be wrong. */
async function timeOf(request: Request): Promise<() => number> {
  const { value } = await request({ text: 'return now();', parameters: [] })
  const beganMs = performance.now()
  const nowMs = asInt(value.value)
  if (nowMs === undefined) throw unexpected('the time')
  return () => Number(nowMs) + performance.now() - beganMs
}

/** Entries between two calls of `onProgress`. */
const PROGRESS_ENTRIES = 1_000

function differenceOf(
  saved: PatchEntry | undefined,
  present: FoundEntry | undefined,
  aheadMs: number,
): 'missing' | 'different' | 'added' | null {
  if (saved === undefined) return present === undefined ? null : 'added'
  if (present === undefined) return 'missing'
  // How far the cluster's time is ahead changes, and times of expiry in backups are corrected by it.
  const isSame =
    Math.abs((present.expiresMs ?? 0) - saved.expiresMs) <= aheadMs &&
    formatValue(present.value, 'compact') === formatValue(saved.value, 'compact')
  return isSame ? null : 'different'
}

/** Maximum number of entries that one program writes. Other callers wait for it. */
const ENTRIES_MAX = 200
/** A program ends at this size of its entries. */
const BYTES_MAX = 64 * 1024

const write = (put: string) => `
next = 0;
written = 0;
for key, value in $entries {
  if revision key == $revisions[next] { ${put} }
  next = next + 1;
}
return written;
`

const PUT = 'put key value; written = written + 1;'
const PLAIN = write(PUT)
/** Older servers do not know `ttl`. */
const EXPIRING = write(`
  end = $ends[next];
  if end == 0 { ${PUT} } else if end > now() { put key value ttl end - now(); written = written + 1; }
`)

/**
 * Writes the entries in one program, each only if its key still has the given revision (0: does not exist). The null of the
 * language deletes the key. An entry whose time has passed is not written. Returns how many writes have taken effect.
 */
async function carryOut(request: Request, writes: readonly FoundEntry[]): Promise<number> {
  if (writes.length === 0) return 0
  const entries = writes.map(({ key, value }) => listValue([encodeValue(key, 'key'), value]))
  const revisions = writes.map(({ revision }) => encodeValue(revision, 'revision'))
  const parameters = { entries: listValue(entries), revisions: listValue(revisions) }
  const expires = writes.some(({ expiresMs = 0 }) => expiresMs !== 0)
  const ends = listValue(writes.map(({ expiresMs = 0 }) => encodeValue(expiresMs, 'ends')))
  const { value } = await (expires
    ? needingTtl(request(programOf(EXPIRING, { ...parameters, ends })))
    : request(programOf(PLAIN, parameters)))
  return Number(decodeValue(value.value))
}
