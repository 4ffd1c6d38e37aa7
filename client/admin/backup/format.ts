import { JsonScanner, NULL_START } from '../../../lang/json/scanner.ts'
import { keyProblem } from '../../../lang/keys.ts'
import { quoted } from '../../../lang/tools/visible.ts'
import { compareKeys } from '../../../lang/value-operations.ts'
import type { PatchEntry } from '../../../proto/gen/decree/v1/record.ts'
import type { BackupEntry, BackupState, Epoch } from '../../../proto/gen/decree/v1/store.ts'
import { FEATURES, featuresWhere, newestOf } from '../../../proto/wire/features.ts'
import { encodeJson } from '../../json/encoder.ts'
import { formatValue, parseEncoding } from '../../json/value.ts'
import { encodeValue } from '../../value.ts'

// A backup is a gzipped file of JSON lines: a header, the entries in key order, and a trailer.

/** The hidden key that stores the access tokens. */
export const ACCESS_KEY = '\0access'

const KEY_START = '{"key":'.length
const BEFORE_VALUE = /\{"key":"[^"\\\n]*(?:\\.[^"\\\n]*)*","value":/y
const VALUE_NAME = ',"value":'.length
const COUNT = String.raw`(0|[1-9]\d{0,14})`
const AFTER_VALUE = new RegExp(
  String.raw`,"version":${COUNT},"revision":${COUNT}(?:,"expires":${COUNT})?(?:,"created":${COUNT})?(?:,"owner":(".*"))?\}`,
  'y',
)

/** The header of a backup: metadata about the snapshot. */
export type BackupHead = Omit<BackupState, 'entries'>

/** The last line of a backup. */
export interface BackupTrailer {
  readonly entries: number
  /** Hexadecimal SHA-256 of all lines before the trailer, with their line breaks. */
  readonly sha256: string
}

/**
 * Thrown for an invalid line in a backup file. The message is a fragment such as "is not a valid entry", so that the
 * caller can put "line 5" in front.
 */
export class LineError extends Error {
  override readonly name = 'LineError'
}

export function formatHead(head: BackupHead): string {
  const { cluster, slot, revision, timeMs, restoredFrom, timeAheadMs } = head
  const time = new Date(timeMs).toISOString()
  const { expires: expiry, tokens, tracked: owners, modules } = head
  const format = newestOf(featuresWhere({ expiry, tokens, owners, modules })).entries
  const lineage = { restoredFrom, epochs: head.epochs?.epochs }
  return `${JSON.stringify({ decree: 'backup', format, cluster, slot, revision, time, timeAheadMs, ...lineage })}\n`
}

export function formatEntry({ key, value, version, revision, expiresMs, created, owner }: BackupEntry): string {
  const text = formatValue(value, 'compact')
  const expiry = expiresMs === 0 ? '' : `,"expires":${expiresMs}`
  const origin = `${created === 0 ? '' : `,"created":${created}`}${owner === '' ? '' : `,"owner":${quoted(owner)}`}`
  return `{"key":${quoted(key)},"value":${text},"version":${version},"revision":${revision}${expiry}${origin}}\n`
}

export function formatTrailer({ entries, sha256 }: BackupTrailer): string {
  return `${JSON.stringify({ entries, sha256 })}\n`
}

/**
 * Parses the first line of a backup and returns the header. If the backup's format is unsupported, returns only the
 * format version. If the line is not a valid header, returns null.
 */
export function parseHead(line: string): BackupHead | number | null {
  const head = parsedObject(line)
  if (head?.decree !== 'backup' || typeof head.format !== 'number') return null
  if (head.format < FEATURES.base.entries || head.format > FEATURES.types.entries) return head.format
  const { cluster, slot, revision, time, timeAheadMs, epochs } = head
  const timeMs = Date.parse(String(time))
  if (typeof cluster !== 'string' || !isCount(slot) || !isCount(revision) || !isCount(timeMs)) return null
  const { cluster: source, revision: at }: Record<string, unknown> = Object(head.restoredFrom)
  return {
    cluster,
    slot,
    revision,
    timeMs,
    expires: head.format >= FEATURES.expiry.entries,
    tokens: head.format >= FEATURES.tokens.entries,
    tracked: head.format >= FEATURES.owners.entries,
    ...(head.format >= FEATURES.modules.entries && { modules: true }),
    ...(typeof source === 'string' && isCount(at) && { restoredFrom: { cluster: source, revision: at } }),
    ...(isCount(timeAheadMs) && { timeAheadMs }),
    ...(Array.isArray(epochs) && epochs.every(isEpoch) && { epochs: { epochs } }),
  }
}

function isEpoch(value: unknown): value is Epoch {
  const { id, first }: Record<string, unknown> = Object(value)
  return typeof id === 'string' && isCount(first)
}

/** Parses the trailer line. Returns null if the line is not a trailer. */
export function parseTrailer(line: string): BackupTrailer | null {
  if (!line.startsWith('{"entries":')) return null
  const { entries, sha256 } = parsedObject(line) ?? {}
  return isCount(entries) && typeof sha256 === 'string' ? { entries, sha256 } : null
}

/** Parses consecutive entry lines. `start` and `end` are the offsets of a line and of its line break in `text`. */
export class EntryLines {
  readonly text: string
  #scanner: JsonScanner | undefined

  constructor(text: string) {
    this.text = text
  }

  /** `previousKey` is empty for the first entry. Throws a LineError if the entry is invalid or out of order. */
  entry(start: number, end: number, previousKey: string): PatchEntry {
    const entry = this.#usualEntry(start, end)
    if (entry === undefined) return parseEntry(this.text.slice(start, end), previousKey)
    checkKey(entry.key, previousKey)
    return entry
  }

  /** Returns only the key. Throws a LineError if the line has no key. */
  key(start: number, end: number): string {
    const key = this.#usualKey(start) ?? parsedObject(this.text.slice(start, end))?.key
    if (typeof key !== 'string') throw new LineError('is not a valid entry')
    return key
  }

  /** A fast path for the layout of `formatEntry`. Any other line is left to `parseEntry`, which explains errors. */
  #usualEntry(start: number, end: number): PatchEntry | undefined {
    const key = this.#usualKey(start)
    if (key === undefined) return undefined
    this.#scanner ??= new JsonScanner(this.text, { fault: (message) => new SyntaxError(message) })
    this.#scanner.at = BEFORE_VALUE.lastIndex
    try {
      const value = this.#scanner.next() === NULL_START ? undefined : encodeJson(this.#scanner)
      AFTER_VALUE.lastIndex = this.#scanner.at
      const fields = value && AFTER_VALUE.exec(this.text)
      if (!fields || AFTER_VALUE.lastIndex !== end) return undefined
      return {
        key,
        value,
        version: Number(fields[1]),
        revision: Number(fields[2]),
        expiresMs: Number(fields[3] ?? 0),
        created: Number(fields[4] ?? 0),
        owner: fields[5] === undefined ? '' : JSON.parse(fields[5]),
      }
    } catch (error) {
      if (error instanceof SyntaxError) return undefined
      throw error
    }
  }

  #usualKey(start: number): string | undefined {
    BEFORE_VALUE.lastIndex = start
    try {
      if (!BEFORE_VALUE.test(this.text)) return undefined
      // Parse even a key without escapes, because a slice would keep the whole text in memory.
      return JSON.parse(this.text.slice(start + KEY_START, BEFORE_VALUE.lastIndex - VALUE_NAME))
    } catch {
      throw new LineError('is not a valid entry')
    }
  }
}

function checkKey(key: unknown, previousKey: string): asserts key is string {
  const problem = typeof key === 'string' ? backupKeyProblem(key) : 'is missing'
  if (typeof key !== 'string' || problem !== undefined) throw new LineError(`has a key that ${problem}`)
  if (compareKeys(previousKey, key) >= 0) throw new LineError(`has a key that is out of order`)
}

function parseEntry(line: string, previousKey: string): PatchEntry {
  const { key, value, version, revision, expires = 0, created = 0, owner = '' } = parsedEntry(line)
  checkKey(key, previousKey)
  if (typeof owner !== 'string') throw new LineError('has no valid key in "owner"')
  if (value === undefined || value === null) throw new LineError('has no value')
  return {
    key,
    value: encodeValue(value, 'its value'),
    version: countOf(version, 'version'),
    revision: countOf(revision, 'revision'),
    expiresMs: countOf(expires, 'valid time in "expires"'),
    created: countOf(created, 'valid revision in "created"'),
    owner,
  }
}

/**
 * Converts an integer field to a number. If the value is missing or invalid, throws a LineError that names the field.
 */
function countOf(value: unknown, what: string): number {
  const count = Number(value)
  if ((typeof value === 'bigint' || typeof value === 'number') && isCount(count)) return count
  throw new LineError(`has no ${what}`)
}

/**
 * Returns why a key is invalid, or undefined if it is valid. Internal keys, which begin with U+0000, are always
 * accepted here and left for the leader to validate.
 */
function backupKeyProblem(key: string): string | undefined {
  return key.startsWith('\0') ? undefined : keyProblem(key)
}

function parsedEntry(line: string): Readonly<Record<string, unknown>> {
  try {
    const parsed: unknown = parseEncoding(line, 1)
    if (typeof parsed === 'object' && parsed !== null) return parsed as Readonly<Record<string, unknown>>
  } catch {
    // Fall through to the generic error, because the JSON parser's message would not help the user.
  }
  throw new LineError('is not a valid entry')
}

function parsedObject(line: string): Readonly<Record<string, unknown>> | null {
  try {
    const parsed: unknown = JSON.parse(line)
    return typeof parsed === 'object' ? (parsed as Readonly<Record<string, unknown>> | null) : null
  } catch {
    return null
  }
}

function isCount(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0
}
