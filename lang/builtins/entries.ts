import { prefixProblem } from '../keys.ts'
import { define } from './call.ts'

const entry = define(
  'entry(key)',
  'string -> any',
  'the value, version, revision, created, expires and owner of a key, as a map; null if there is none',
  ([key = null], call) => call.entry(key),
)

const owned = define(
  'owned(key, after?, limit?)',
  'string, string|null, int|null -> [string]',
  'a list of the keys that a key owns, or the first ones after another key',
  ([key = null, after = null, limit = null], call) => {
    if (after === null && limit === null) return call.owned(key)
    const most = limit === null ? Number.POSITIVE_INFINITY : Number(call.int(limit, 'limit'))
    if (most < 0) throw call.invalid(`limit must not be negative, but is ${limit}`)
    const problem = prefixProblem(after ?? '')
    if (problem !== undefined) throw call.invalid(`after ${problem}`)
    return call.owned(key, { after: call.string(after ?? '', 'after'), limit: most })
  },
)

export const entries = [entry, owned]
