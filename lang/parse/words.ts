/** The reserved words that begin a statement. */
export const statementWords: ReadonlySet<string> = new Set(['get', 'put', 'delete', 'if', 'for', 'return', 'abort'])

export const constantWords: ReadonlySet<string> = new Set(['true', 'false', 'null'])

/** The reserved words that can begin an expression but not a statement. */
const expressionWords: ReadonlySet<string> = new Set([...constantWords, 'exists', 'version', 'revision', 'scan'])

/**
 * The words that can never be used as names. They are reserved even in positions where the grammar does not use them
 * yet, so that the language can grow without changing the meaning of existing programs.
 */
export const reservedWords: ReadonlySet<string> = new Set([...statementWords, ...expressionWords, 'else', 'in'])

/** The reserved words that are followed by a key. */
export const wordsBeforeKey: ReadonlySet<string> = new Set([
  'get',
  'put',
  'delete',
  'exists',
  'version',
  'revision',
  'scan',
])

/** The clause keywords that can follow a scan's prefix, in order. */
export const scanWords: ReadonlySet<string> = new Set([
  'groups',
  'columns',
  'from',
  'to',
  'after',
  'reverse',
  'offset',
  'limit',
])

/** The clauses of a scan that have no operand. */
export const flagWords: ReadonlySet<string> = new Set(['groups', 'columns', 'reverse'])

/** The words that begin a clause of a statement. They are not reserved, so they can be used as names elsewhere. */
export const clauseWords: ReadonlySet<string> = new Set(['after', 'limit', 'ttl'])

/** All keywords used in statements. The unreserved keywords can also be used as names. */
export const languageWords: ReadonlySet<string> = new Set([
  ...reservedWords,
  ...scanWords,
  'break',
  'catch',
  'continue',
  'expires',
  'page',
  'try',
  'ttl',
])

/** Returns map entries that associate each word with `value`. */
export function entriesWithValue<T extends string>(
  value: T,
  words: readonly string[],
): readonly (readonly [string, T])[] {
  return words.map((word) => [word, value])
}
