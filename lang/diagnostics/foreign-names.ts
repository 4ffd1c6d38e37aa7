import { builtins } from '../builtins/index.ts'
import { all } from '../parse/words.ts'
import { nearestName, suggestion } from './suggestion.ts'

/** Advice on an unknown function. Returns the end of a sentence, or an empty string. */
export function adviceOnFunction(name: string): string {
  const advice = FUNCTIONS.get(name.toLowerCase())
  if (advice !== undefined) return write(advice)
  const near = suggestion(name, builtins.keys())
  if (near !== '') return near
  const foreign = nearestName(name.toLowerCase(), LONG_FUNCTIONS)
  return foreign === undefined ? '' : write(FUNCTIONS.get(foreign) ?? foreign)
}

/**
 * Advice on an unassigned variable that is named like a constant of another language or like a word of this one. Returns
 * the end of a sentence, or an empty string.
 */
export function adviceOnConstant(name: string): string {
  const constant = CONSTANTS.get(name.toLowerCase())
  return constant === undefined ? '' : write(constant)
}

function write(what: string): string {
  return `; write ${builtins.get(what)?.signature ?? what}`
}

/** Names of functions in other languages, with the built-in function or expression to use instead. */
const FUNCTIONS: ReadonlyMap<string, string> = new Map([
  ...all('len', ['length', 'size', 'count', 'strlen', 'sizeof']),
  ...all('slice', ['substr', 'substring', 'mid']),
  ...all('str', ['string', 'tostring', 'to_string']),
  ...all('int', ['integer', 'number', 'parseint', 'tonumber', 'trunc']),
  ...all('float', ['double', 'parsefloat']),
  ...all('a + b', ['concat', 'extend', 'format']),
  ...all('append', ['push', 'add']),
  ...all('contains', ['has', 'includes', 'indexof', 'haskey']),
  ...all('starts', ['startswith', 'starts_with', 'hasprefix']),
  ...all('ends', ['endswith', 'ends_with', 'hassuffix']),
  ...all('upper', ['toupper', 'touppercase', 'ucase']),
  ...all('lower', ['tolower', 'tolowercase', 'lcase']),
  ...all('trim', ['strip']),
  ...all('replace', ['replaceall']),
  ...all('sort', ['sorted', 'sortby', 'orderby']),
  ...all('reverse', ['reversed']),
  ...all('avg', ['average', 'mean']),
  ...all('merge', ['assign', 'update']),
  ...all('date', ['toisostring', 'isoformat', 'strftime']),
  ...all('time', ['strptime', 'fromisoformat', 'todate']),
  ...all('unset', ['del']),
  ...all('json', ['parsejson', 'json_decode']),
  ...all('text', ['stringify', 'tojson', 'json_encode']),
  ...all('uuid', ['random', 'rand', 'newid']),
  ...all('now', ['timestamp', 'currenttime', 'current_timestamp']),
  ...all('expires key - now()', ['ttl', 'pttl']),
  ...all('expires key', ['expiry', 'expiretime', 'pexpiretime']),
  ...all('a ?? b', ['coalesce', 'ifnull']),
  ...all('x == null', ['isnull', 'isnil', 'isnone', 'empty']),
  ...all('slice("000000" + str(n), -6)', ['pad', 'zfill', 'lpad', 'padstart', 'rjust']),
  ...all('for x in list { ... }', ['map', 'filter', 'reduce', 'foreach', 'find', 'some', 'every', 'any', 'all']),
  ...all('list[len(list) - 1]', ['last']),
  ...all('list[0]', ['first', 'shift']),
  ...all('date(now())', ['today', 'getdate', 'curdate']),
  ...all('put key get key + 1 ttl keep; and then get key', ['incr', 'incrby', 'decr', 'decrby', 'increment']),
  ...all('put key value ttl 60s;', ['expire', 'setex']),
  ...all('(get key).field', ['hget', 'hgetall']),
  ...all('put key set(get key ?? {}, field, value);', ['hset', 'zadd']),
  ...all('put key append(get key ?? [], value);', ['rpush', 'lpush', 'sadd']),
])

/** Names that are long enough to recognize when misspelled. */
const LONG_FUNCTIONS: readonly string[] = [...FUNCTIONS.keys()].filter((name) => name.length >= 6)

const CONSTANTS: ReadonlyMap<string, string> = new Map([
  ...all('null', ['null', 'undefined', 'none', 'nil']),
  ...all('true', ['true']),
  ...all('false', ['false']),
  ...all('expires key', ['expires']),
])
