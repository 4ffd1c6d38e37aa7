import { limits } from '../../../lang/limits.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { JsonWriter } from '../../json/writer.ts'
import type { FoundEntry } from '../../program/scan.ts'
import { asBytes, asPairs, listValue } from '../../wire/parts.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { readPage } from './list.ts'
import type { Api } from './schema-types.ts'
import { optionalFields, PREFIX, TIMEOUT } from './schemas.ts'

/** The maximum number of keys per request. Each limit keeps the leader's work to a few milliseconds. */
const READS_MAX = { count: 1_000, rows: 250 } as const

/** An entry in a folder's table. */
export interface TableRow {
  readonly key: string
  /** The beginning of the value's JSON text. */
  readonly json: string
  /**
   * The name and truncated JSON text of each field in the value. Empty if the value is not a map or contains more than
   * `fieldsMax` fields.
   */
  readonly fields: readonly (readonly [name: string, json: string])[]
  /** The value's size in bytes, or null if the value was too large to load into the table. */
  readonly size: number | null
  readonly expiresMs: number | null
  readonly owner: string | null
}

/** The responses. `reads` is the number of keys read. The next page starts after `last`, unless that is null. */
export interface FolderPages {
  readonly count: { readonly reads: number; readonly last: string | null }
  readonly rows: FolderPages['count'] & { readonly rows: readonly TableRow[] }
}

const FILTER = { type: 'string', default: '', maxLength: 1_000 } as const
const SIZE = { type: 'integer', minimum: 1, maximum: READS_MAX.rows, default: READS_MAX.rows } as const
const COUNT = { ...PREFIX, after: { type: 'string' }, ...TIMEOUT } as const
const ROWS = { ...COUNT, filter: FILTER, limit: SIZE, cellLength: SIZE, fieldsMax: SIZE } as const

/** Adds the web console's private routes. Each reduces one range read to what the browser displays. */
export function addFolderRoutes(app: Api, sessions: SessionPool): void {
  app.get(
    '/v1/console/count',
    { schema: { hide: true, querystring: optionalFields(COUNT) } },
    async (request, reply) => {
      const { entries, last } = await readPage(sessions, request, reply, {
        size: () => READS_MAX.count,
        keysOnly: true,
      })
      return { reads: entries.length, last }
    },
  )
  app.get('/v1/console/rows', { schema: { hide: true, querystring: optionalFields(ROWS) } }, async (request, reply) => {
    const { filter, limit, cellLength, fieldsMax } = request.query
    const size = filter === '' ? limit : READS_MAX.rows
    const { entries, last } = await readPage(sessions, request, reply, { size: () => size })
    const matches = parseFilter(filter.trim())
    const rows: TableRow[] = []
    for (const [index, entry] of entries.entries()) {
      const row = rowOf(entry, cellLength, fieldsMax)
      if (row.size === null || matches(entry.value)) rows.push(row)
      if (rows.length === limit) return { rows, reads: index + 1, last: entry.key }
    }
    return { rows, reads: entries.length, last }
  })
}

function rowOf({ key, value, expiresMs, owner }: FoundEntry, cellLength: number, fieldsMax: number): TableRow {
  const row = { key, json: '', fields: [], size: null, expiresMs: expiresMs || null, owner: owner || null }
  const json = jsonOf(value)
  const jsonBytes = Buffer.byteLength(json)
  if (jsonBytes > limits.valueBytesMax) return row
  const cell = (text: string) => [...text.slice(0, 2 * cellLength)].slice(0, cellLength).join('')
  const pairs = asPairs(value) ?? []
  const fields = pairs.length > fieldsMax ? [] : pairs.map((pair) => [pair.key, cell(jsonOf(pair.value))] as const)
  return { ...row, json: cell(json), fields, size: asBytes(value)?.length ?? jsonBytes }
}

/** A filter such as `status: paid` searches one field. A value without that field is searched for the entire filter. */
function parseFilter(filter: string): (value: WireValue) => boolean {
  if (filter === '') return () => true
  const colon = filter.indexOf(':', 1)
  const name = colon < 0 ? null : filter.slice(0, colon).trimEnd()
  const part = filter.slice(colon + 1).trimStart()
  const contains = (value: WireValue, text: string) =>
    jsonOf(value).toLowerCase().includes(JSON.stringify(text).slice(1, -1).toLowerCase())
  return (value) => {
    const pairs = asPairs(value)
    if (pairs === undefined) return asBytes(value) === undefined && contains(value, filter)
    const field = pairs.find(({ key }) => key === name)
    return field ? contains(field.value, part) : contains(listValue(pairs.map((pair) => pair.value)), filter)
  }
}

const WRITER = new JsonWriter()
const jsonOf = (value: WireValue) => WRITER.format(value, false, false)
