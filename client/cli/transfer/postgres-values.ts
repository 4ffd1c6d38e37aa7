// Converts between values of declared types and PostgreSQL's text forms. Each failure is an `invalid_argument` error
// whose message continues "the column …".
import type { Type } from '../../../lang/ast.ts'
import { parseTime } from '../../../lang/builtins/time-text.ts'
import { fromLocal, type Zone } from '../../../lang/builtins/time-zones.ts'
import { abbreviate } from '../../../lang/diagnostics/abbreviate.ts'
import { required } from '../../../lang/module/conform.ts'
import { formatType } from '../../../lang/module/signature.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { formatValue, parseValue } from '../../json/value.ts'
import { Float, type Input } from '../../value.ts'
import { asBytes, asInt, asList, asString, isNull } from '../../wire/parts.ts'
import { readNumber } from './number.ts'
import type { Cell } from './postgres-csv.ts'
import type { OnLoss } from './record.ts'

export interface CellContext {
  /** The zone of timestamps without an offset. */
  readonly zone: Zone | undefined
  readonly onLoss: OnLoss
}

/** Matches `numeric` and `money`, including `5.00`, which could mean 5 or 500. */
const AMOUNT = /^-?(?:\d+\.\d+|\p{Sc}.*\d|\d.*\p{Sc})$/u
const AMOUNT_REMEDY = 'for cents, select (price::numeric * 100)::bigint in COPY; to keep the text, declare a string'
const ARRAY_TOKEN = /"(?:[^"\\]|\\.)*"|[^{},"]+|./gs

const has = (text: string, what: string) => `has ${JSON.stringify(abbreviate(text))}, which ${what}`

export function readValue(text: string, declared: Type, context: CellContext): Input {
  const type = required(declared)
  switch (type.kind) {
    case 'string':
    case 'union':
      return text
    case 'bool':
      if (/^(?:t|f|true|false)$/.test(text)) return text.startsWith('t')
      break
    case 'bytes':
      if (/^\\x[\da-f]*$/i.test(text) && text.length % 2 === 0) return Buffer.from(text.slice(2), 'hex')
      break
    case 'int':
      if (/^-?\d{1,19}$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text)) return BigInt(text)
      if (/^\d{4,}-\d\d-|^-?infinity$/.test(text)) return readTimestamp(text, context)
      break
    case 'float':
      // The declaration asks for a float's precision, so rounding is not a loss.
      if (/^-?\d+(?:\.\d+)?(?:e[-+]?\d+)?$/i.test(text) && Number.isFinite(Number(text)))
        return readNumber(/[.e]/i.test(text) ? text : `${text}.0`, (what) => context.onLoss(what))
      break
    case 'list':
      if (/^\[-?\d+:/.test(text)) throw invalid(has(text, 'does not begin at index 1; select column[:] in COPY'))
      return text.startsWith('{') ? readArray(text, type, context) : readJson(text, context)
    default:
      return readJson(text, context)
  }
  throw invalid(has(text, `is not a valid ${type.kind}${AMOUNT.test(text) ? `; ${AMOUNT_REMEDY}` : ''}`))
}

function readTimestamp(text: string, { zone, onLoss }: CellContext): bigint {
  const time = parseTime(text, true)
  if (typeof time === 'string')
    throw invalid(has(text, 'is not a time in the years 1 to 9999; replace it in COPY, or declare a string'))
  if (/\.\d{3}0*[1-9]/.test(text)) onLoss(has(text, 'is rounded down to milliseconds; a string would keep all digits'))
  if (!time.hasClock || time.offsetMs !== undefined) return BigInt(time.localMs - (time.offsetMs ?? 0))
  if (zone === undefined) throw invalid(has(text, 'has no time zone; specify one, as in --time-zone UTC'))
  const ms = fromLocal(time.localMs, zone)
  if (ms + zone(ms) !== time.localMs)
    onLoss(has(text, 'a clock change skips in this time zone; such times are moved forward'), 'skipped-times')
  return BigInt(ms)
}

function readJson(text: string, { onLoss }: CellContext): Input {
  try {
    return parseValue(text, (digits) => {
      // `jsonb` writes a float such as 1e30 as an integer.
      const isLarge = /^-?\d{19,}$/.test(digits) && Math.abs(Number(digits)) > 2 ** 63
      const float = isLarge && readNumber(`${digits}.0`, () => {}, true)
      return float instanceof Float ? float : readNumber(digits, onLoss)
    })
  } catch (error) {
    if (error instanceof SyntaxError) throw invalid(has(text, 'is not JSON; select to_jsonb(column) in COPY'))
    throw error
  }
}

function readArray(text: string, declared: Type, context: CellContext): Input {
  const tokens = text.match(ARRAY_TOKEN) ?? []
  const malformed = () => invalid(has(text, `is not an array of the type ${abbreviate(formatType(declared))}`))
  let at = 0
  const read = (type: Type): Input => {
    const token = tokens[at++] ?? ''
    if (token === 'NULL') return null
    if (!/^[{},"]?$/.test(token))
      return readValue(token.startsWith('"') ? token.slice(1, -1).replace(/\\(.)/gs, '$1') : token, type, context)
    if (token !== '{' || type.kind !== 'list') throw malformed()
    const items: Input[] = []
    while (tokens[at] !== '}') {
      if (items.length > 0 && tokens[at++] !== ',') throw malformed()
      items.push(read(required(type.of)))
    }
    at += 1
    return items
  }
  const list = read(declared)
  if (at < tokens.length) throw malformed()
  return list
}

/** How a column is written. `array` and `timestamp` write lists as arrays, whereas `text` writes them as JSON. */
export type Form = 'text' | 'array' | 'timestamp' | 'json'

/** `zone` applies to the form `timestamp`. The default is UTC. */
export function writeValue(value: WireValue | undefined, form: Form, zone?: Zone): Cell {
  if (value === undefined || isNull(value)) return null
  if (form === 'json') return formatValue(value, 'compact')
  if (form !== 'text' && asList(value) !== undefined) return writeElement(value, form, zone).text
  if (form === 'timestamp') {
    const ms = Number(asInt(value))
    // The last second of 9999 in UTC is a common sentinel, which has no valid local time east of Greenwich.
    const time = (zone && formatLocalTime(ms, zone)) ?? formatTime(ms)
    if (time !== undefined) return time
    throw invalid(`has ${abbreviate(formatValue(value, 'compact'))}, which is not a time in the years 1 to 9999`)
  }
  const bytes = asBytes(value)
  const text = bytes === undefined ? (asString(value) ?? formatValue(value, 'compact')) : `\\x${bytes.toString('hex')}`
  if (text.includes('\0')) throw invalid('has the character U+0000, which PostgreSQL cannot store')
  return text
}

/** Returns undefined outside the years 1 to 9999. */
function formatTime(ms: number): string | undefined {
  const time: string | null = new Date(ms).toJSON()
  return time !== null && /^(?!0000)\d/.test(time) ? time : undefined
}

/** Appends the zone's offset, which PostgreSQL applies to a `timestamptz` and ignores for a `timestamp`. */
function formatLocalTime(ms: number, zone: Zone): string | undefined {
  if (Number.isNaN(new Date(ms).getTime())) return undefined
  const offsetMs = zone(ms)
  const offset = new Date(Math.abs(offsetMs)).toISOString().slice(11, 19).replace(/:00$/, '')
  return formatTime(ms + offsetMs)?.replace('Z', `${offsetMs < 0 ? '-' : '+'}${offset}`)
}

/** `shape` lists the lengths of an array's dimensions. */
function writeElement(value: WireValue, form: Form, zone?: Zone): { readonly text: string; readonly shape: string } {
  const items = asList(value)?.map((item) => writeElement(item, form, zone))
  if (items === undefined) {
    const text = writeValue(value, form, zone)
    const needsQuotes = text !== null && /^$|^null$|[\s{},"\\]/i.test(text)
    return { text: needsQuotes ? `"${text.replace(/["\\]/g, '\\$&')}"` : (text ?? 'NULL'), shape: '' }
  }
  const inner = items[0]?.shape ?? ''
  if (items.some(({ text, shape }) => shape !== inner || text === '{}'))
    throw invalid('has empty or unequal inner lists, which an array cannot contain; name the column in --jsonb')
  return { text: `{${items.map(({ text }) => text).join(',')}}`, shape: `[${items.length}]${inner}` }
}

/** Adds the column's name to the error of a conversion. */
export function inColumn<T>(name: string, convert: () => T): T {
  try {
    return convert()
  } catch (error) {
    throw error instanceof DecreeError
      ? invalid(`the column ${JSON.stringify(abbreviate(name))} ${error.message}`)
      : error
  }
}
