import { isUtf8 } from 'node:buffer'
import { type JsonPart, JsonSplitter, type Shape, splitMember } from '../../../lang/json/splitter.ts'
import { DecreeError } from '../../errors.ts'
import { parseValue } from '../../json/value.ts'
import type { Input } from '../../value.ts'
import { UsageError } from '../usage.ts'
import { consulEntry } from './consul.ts'
import { readNumber } from './number.ts'
import { contentOf, type Entry, entryOf, type FieldWarner, type ParsedRecord, VALUE, validateEntry } from './record.ts'

/**
 * Maximum record length, in UTF-16 code units. No valid entry is this long, so a longer record indicates the wrong file
 * format or a missing quotation mark or bracket.
 */
const RECORD_UNITS_MAX = 16 * 2 ** 20

/** Reads JSON Lines, one record per line. An invalid line does not affect other lines. */
export async function* readLines(
  texts: AsyncIterable<string>,
  name: string,
  note: FieldWarner,
  key?: string,
): AsyncGenerator<ParsedRecord[]> {
  let rest = ''
  let line = 0
  const foundIn = (lines: readonly string[]) =>
    lines.flatMap((text): ParsedRecord[] => {
      line += 1
      return text.trim() === '' ? [] : [parseRecord({ line, text }, note, (record) => entryOf(record, key))]
    })
  for await (const text of texts) {
    const lines = (rest + text).split('\n')
    rest = lines.pop() ?? ''
    if (rest.length > RECORD_UNITS_MAX) throw new UsageError(`${name}:${line + 1}: the line is too long for an entry.`)
    yield foundIn(lines)
  }
  yield foundIn([rest])
}

/** Reads the records of a JSON file. If `shape` is `object`, the file is one big object that maps keys to values. */
export async function* readJson(
  texts: AsyncIterable<string>,
  name: string,
  { shape, isConsul }: { readonly shape: Shape; readonly isConsul: boolean },
  note: FieldWarner,
  key?: string,
): AsyncGenerator<ParsedRecord[]> {
  const chunks = new JsonSplitter(shape)
  const entry = isConsul ? (record: Input) => consulEntry(record, note) : (record: Input) => entryOf(record, key)
  const read = (chunk: JsonPart) => (shape === 'object' ? parseMember(chunk, note) : parseRecord(chunk, note, entry))
  for await (const text of texts) yield push(chunks, text, name).map(read)
  yield chunks.end().map(read)
}

/** Reads the output of `etcdctl get -w json`: an object whose `kvs` field lists base64-encoded keys and values. */
export async function* readEtcd(
  texts: AsyncIterable<string>,
  name: string,
  note: FieldWarner,
): AsyncGenerator<ParsedRecord[]> {
  const chunks = new JsonSplitter('array')
  const read = (chunk: JsonPart) => parseRecord(chunk, note, etcdEntry)
  let head = ''
  let hasBegun = false
  for await (const text of texts) {
    if (hasBegun) yield push(chunks, text, name).map(read)
    else {
      head += text
      const at = head.indexOf('"kvs"')
      if (at >= 0) {
        hasBegun = true
        yield push(chunks, head.slice(at), name).map(read)
      } else if (head.length > RECORD_UNITS_MAX) throw new UsageError(`${name} is not etcdctl output: it has no "kvs".`)
    }
  }
  if (hasBegun && !chunks.isOver) yield chunks.end().map(read)
  else {
    const [rest] = chunks.end()
    const fault = checkEtcdMetadata(hasBegun ? `{"kvs":[]${rest?.text}` : head)
    if (fault !== undefined) yield [{ line: rest?.line ?? 1, raw: () => '', entry: fault }]
  }
}

/** Feeds a chunk of the file to the JSON splitter. Returns the JSON values that end in this chunk. */
function push(chunks: JsonSplitter, text: string, name: string): readonly JsonPart[] {
  const complete = chunks.push(text)
  const { length, line } = chunks.open
  if (length <= RECORD_UNITS_MAX) return complete
  const cause = 'a quotation mark or a bracket may be missing'
  throw new UsageError(`${name}:${line}: the value that begins here does not end; ${cause}.`)
}

/**
 * Returns an error message if etcdctl's output is incomplete or malformed. `text` is the output with the entries
 * removed.
 */
function checkEtcdMetadata(text: string): string | undefined {
  try {
    const { more } = JSON.parse(text) as { readonly more?: unknown }
    return more === true ? 'further entries are missing ("more": true); call etcdctl without --limit' : undefined
  } catch {
    return 'the etcdctl output is truncated, or followed by something else'
  }
}

function parseRecord(
  { line, text, fault }: JsonPart,
  note: FieldWarner,
  read: (value: Input) => Entry | string,
): ParsedRecord {
  const raw = () => text
  if (fault !== undefined) return { line, raw, entry: fault }
  const number = (digits: string, field: string) =>
    readNumber(digits, (what, loss) => note('field', field === '' ? VALUE : field, what, loss))
  try {
    return { line, raw, entry: read(parseValue(text, number)) }
  } catch (error) {
    if (error instanceof DecreeError) return { line, raw, entry: error.message }
    if (error instanceof SyntaxError) return { line, raw, entry: `invalid JSON: ${error.message.replace(/\s+/g, ' ')}` }
    throw error
  }
}

/**
 * Parses one `"key": value` member of a JSON object as a record to import. Rejected records are saved so that the user
 * can retry them. A member is not valid JSON on its own, so `raw` returns it as `[key, value]`.
 */
function parseMember(chunk: JsonPart, note: FieldWarner): ParsedRecord {
  const parts = splitMember(chunk.text)
  if (parts === undefined)
    return parseRecord({ ...chunk, fault: chunk.fault ?? 'invalid JSON: a key and a colon are missing' }, note, entryOf)
  const { key, value } = parts
  const found = parseRecord({ ...chunk, text: value }, note, (read) => validateEntry(JSON.parse(key), read))
  return { ...found, raw: () => `[${key}, ${value}]` }
}

function etcdEntry(record: Input): Entry | string {
  const { key, value = '' } = record as { readonly key?: unknown; readonly value?: unknown }
  if (typeof key !== 'string' || typeof value !== 'string') return 'not an etcd entry'
  const name = Buffer.from(key, 'base64')
  return isUtf8(name) ? validateEntry(name.toString(), contentOf(value)) : 'the key is not UTF-8'
}
