import { builtins } from '../builtins/index.ts'
import { entriesWithValue } from '../parse/words.ts'
import { suggestion } from './suggestion.ts'

/** Returns a hint to append to an unknown-function error. */
export function adviceOnFunction(name: string): string {
  const equivalent = FUNCTIONS.get(name.toLowerCase())
  if (equivalent !== undefined) return `; write ${builtins.get(equivalent)?.signature ?? equivalent}`
  // Allow only one edit for short names, because two edits can produce an unrelated suggestion, such as `int` for
  // `incr`.
  return suggestion(name, builtins.keys(), name.length < 6 ? 1 : 2) || '; see docs/reference/functions.md'
}

/**
 * Returns a hint if an unknown variable name is a constant in another language, such as `nil`. Otherwise returns an
 * empty string.
 */
export function adviceOnConstant(name: string): string {
  const lower = name.toLowerCase()
  if (['null', 'undefined', 'none', 'nil'].includes(lower)) return '; write null'
  return lower === 'true' || lower === 'false' ? `; write ${lower}` : ''
}

/** Maps function names from other languages to their Decree equivalents. */
const FUNCTIONS: ReadonlyMap<string, string> = new Map([
  ...entriesWithValue('len', ['length', 'size', 'count']),
  ...entriesWithValue('slice', ['substr', 'substring']),
  ...entriesWithValue('str', ['string', 'tostring']),
  ...entriesWithValue('append', ['push']),
  ...entriesWithValue('starts', ['startswith']),
  ...entriesWithValue('ends', ['endswith']),
  ...entriesWithValue('unique', ['distinct']),
  ...entriesWithValue('x in list', ['has', 'includes']),
  ...entriesWithValue('a ?? b', ['coalesce', 'ifnull']),
  ...entriesWithValue('$"{a} and {b}"', ['format', 'sprintf']),
  ...entriesWithValue('[value for x in list if condition]', ['map', 'filter']),
])
