import type { Input } from '../../value.ts'
import { contentOf, type Entry, type FieldWarner, validateEntry } from './record.ts'

/** The required and optional fields of a Consul entry, in lower case. Consul's HTTP API capitalizes the names. */
const REQUIRED_FIELDS = ['key', 'value']
const OPTIONAL_FIELDS = ['flags', 'namespace', 'partition', 'lockindex', 'session', 'createindex', 'modifyindex']
const BASE64 = /^(?:[A-Za-z\d+/]{4})*(?:[A-Za-z\d+/]{2}==|[A-Za-z\d+/]{3}=)?$/

/** Whether the object is an entry in the format of `consul kv export` or Consul's HTTP API. */
export function isConsulEntry(record: object): boolean {
  const fields = lowerCaseFields(record)
  const isWhole = REQUIRED_FIELDS.every((name) => fields.has(name))
  const isKnown = [...fields.keys()].every((name) => REQUIRED_FIELDS.includes(name) || OPTIONAL_FIELDS.includes(name))
  return isWhole && isKnown && BASE64.test(String(fields.get('value') ?? ''))
}

/** Whether a Consul entry has a field that distinguishes it from an ordinary record with a key and a value. */
export function hasConsulField(record: object): boolean {
  return Object.keys(record).some((name) => /^(flags|(lock|create|modify)index)$/i.test(name))
}

/** Whether the records could be Consul entries without flags: all values are base64, and some are not empty. */
export function resembleConsulEntries(records: readonly object[]): boolean {
  const values = records.map((record) => lowerCaseFields(record).get('value') ?? '')
  return records.every(isConsulEntry) && values.every((value) => typeof value === 'string') && values.some(Boolean)
}

/**
 * Converts a Consul record to an entry, or returns an error message. Consul's HTTP API uses null for an empty value.
 */
export function consulEntry(record: Input, note: FieldWarner): Entry | string {
  const fields = lowerCaseFields(Object(record))
  const key = fields.get('key')
  const value = fields.get('value') ?? ''
  if (typeof key !== 'string' || typeof value !== 'string') return 'not a Consul entry'
  if (Number(fields.get('flags') ?? 0) !== 0) note('field', 'flags', 'has no counterpart and is left out', 'omissions')
  return validateEntry(key, contentOf(value))
}

function lowerCaseFields(record: object): ReadonlyMap<string, unknown> {
  return new Map(Object.entries(record).map(([name, field]: [string, unknown]) => [name.toLowerCase(), field]))
}
