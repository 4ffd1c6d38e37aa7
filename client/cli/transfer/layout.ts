import { extname } from 'node:path'
import { abbreviate } from '../../../lang/diagnostics/abbreviate.ts'
import { type JsonPart, JsonSplitter, type Shape } from '../../../lang/json/splitter.ts'
import { UsageError } from '../usage.ts'
import { hasConsulField, isConsulEntry, resembleConsulEntries } from './consul.ts'
import type { ImportFormat, ReadOptions } from './options.ts'
import { firstRow } from './postgres-csv.ts'
import { EXPIRES, KEY, VALUE } from './record.ts'
import { findHeader, type TableHeader } from './table-head.ts'

/** The detected structure of an import file, which determines how it is parsed. */
export type Layout =
  | { readonly type: 'table'; readonly head: TableHeader }
  | { readonly type: 'postgres'; readonly head: { readonly raw: string } }
  | { readonly type: 'lines' }
  /** `isConsul` is true if the elements are in Consul's export format, and `mayBeConsul` if that is ambiguous. */
  | { readonly type: 'json'; readonly shape: Shape; readonly isConsul: boolean; readonly mayBeConsul?: boolean }
  | { readonly type: 'etcd' }

const EXTENSIONS: Readonly<Record<string, ImportFormat>> = {
  '.csv': 'csv',
  '.tsv': 'tsv',
  '.tab': 'tsv',
  '.json': 'json',
  '.jsonl': 'jsonl',
  '.ndjson': 'jsonl',
}

const SAMPLE_LINES = 20

/**
 * Detects a file's layout. `sample` is the beginning of the file, and may be the whole file. Throws `UsageError` if the
 * content is not in the expected format.
 */
export function layoutOf(sample: string, name: string, { format: named, key }: ReadOptions): Layout {
  const format = named ?? EXTENSIONS[extname(name).toLowerCase()]
  if (format === 'postgres-csv') return { type: 'postgres', head: { raw: firstRow(sample) } }
  const text = sample.trimStart()
  const isJson = /^[[{]/.test(text)
  if (format === 'csv' || format === 'tsv' || (format === undefined && !isJson)) {
    return { type: 'table', head: findHeader(sample, name, key) }
  }
  if (text === '') throw new UsageError(`${name} is empty.`)
  if (!isJson) {
    const [start = ''] = text.split('\n')
    const remedy = 'use --format to specify another format'
    throw new UsageError(`${name} is not JSON: it begins with ${JSON.stringify(abbreviate(start))}; ${remedy}.`)
  }
  if (format === 'etcd' || ETCD.test(text)) return { type: 'etcd' }
  const records = named === undefined && key === undefined ? elementsOf(text) : []
  const [first = {}] = records
  if (format === 'consul' || (isConsulEntry(first) && hasConsulField(first))) {
    return { type: 'json', shape: 'array', isConsul: true }
  }
  if (isJsonLines(text, format)) return { type: 'lines' }
  return { type: 'json', shape: shapeOf(text, key), isConsul: false, mayBeConsul: resembleConsulEntries(records) }
}

/** Matches the start of `etcdctl get -w json` output, whether `count` or `header` is the first field. */
const ETCD = /^\{\s*("count"\s*:\s*"?\d+"?\s*,\s*)?"header"\s*:\s*\{\s*"cluster_id"/

/** Returns the first elements of an array, or nothing if the text is not an array. */
function elementsOf(text: string): readonly object[] {
  const parts = text.startsWith('[') ? new JsonSplitter('array').push(text).slice(0, SAMPLE_LINES) : []
  return parts.map((part) => (isComplete(part.text) ? Object(JSON.parse(part.text)) : {}))
}

/** Whether the text looks like JSON Lines. Malformed lines are tolerated as long as most lines are valid JSON. */
function isJsonLines(text: string, format: ImportFormat | undefined): boolean {
  const lines = text.split('\n', SAMPLE_LINES + 1).filter((line) => line.trim() !== '')
  // The sample may have been cut off mid-line, so do not count its last line as malformed.
  const whole = lines.length > 1 && !isComplete(lines.at(-1) ?? '') ? lines.slice(0, -1) : lines
  return (lines.length > 1 || format === 'jsonl') && 2 * whole.filter(isComplete).length > whole.length
}

function isComplete(line: string): boolean {
  try {
    JSON.parse(line)
    return true
  } catch {
    return false
  }
}

/**
 * Detects the top-level structure of a JSON file. A lone object is ambiguous: `{"a": 1, "b": 2}` holds two entries, but
 * `{"key": "a", "value": 1}` is a single exported entry. If the user has specified which field holds the key, the
 * object is always a single entry.
 */
function shapeOf(text: string, key: string | undefined): Shape {
  const chunks = new JsonSplitter('sequence')
  const [first]: readonly (JsonPart | undefined)[] = chunks.push(text)
  const isFollowed = first !== undefined && /^\s*[[{]/.test(text.slice(first.text.length))
  if (isFollowed) return 'sequence'
  if (text.startsWith('[')) return 'array'
  if (key !== undefined) return 'sequence'
  const isEntry = first !== undefined && isComplete(first.text) && hasEntry(JSON.parse(first.text) as object)
  return isEntry ? 'sequence' : 'object'
}

function hasEntry(record: object): boolean {
  const names = Object.keys(record).filter((name) => name !== EXPIRES)
  return names.sort().join() === [KEY, VALUE].join()
}
