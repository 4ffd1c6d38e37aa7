import type { DeclaredKey } from '../../../lang/ast.ts'
import { writeJson } from '../../../lang/json/write.ts'
import { parseExactKey } from '../../../lang/key-parts.ts'
import { canBuild, matchRecord, typeProblem } from '../../../lang/module/stored-records.ts'
import type { Value as LanguageValue } from '../../../lang/value.ts'
import type { Value } from '../../value.ts'
import type { WatchChange } from '../../watch/options.ts'
import { storable } from './relations.ts'
import { REPLACED } from './statements.ts'

/** Rows are written once their text has this length. */
const LENGTH_MAX = 512 * 1024
/** The same for rows that are held back, because their keys may change again. It covers about 200,000 small records. */
const HELD_LENGTH_MAX = 16 * 1024 * 1024

/** Collects changes as the rows to write. Only the last change of each key is kept. */
export class PendingRows {
  /** For each relation and key, the JSON text of `[key, parts, value]`, or null for a deletion. */
  readonly byRelation = new Map<string, Map<string, string | null>>()
  /** For each changed key, its relation and problem if the record is missing or altered in the copy, and otherwise null. */
  readonly unstorable = new Map<string, readonly [relation: string, problem: string] | null>()
  /** Whether a record does not fit its declaration, possibly because the module has a newer version. */
  hasProblems = false
  readonly #keys: readonly DeclaredKey[]
  readonly #ignored: readonly DeclaredKey[]
  readonly #report: (key: string, problem: string) => void
  #length = 0

  /** Each of the `keys` has the name of its relation. The records of `ignored` are not reported, even if they resemble those. */
  constructor(
    keys: readonly DeclaredKey[],
    report: (key: string, problem: string) => void,
    ignored: readonly DeclaredKey[] = [],
  ) {
    this.#ignored = ignored
    this.#keys = keys
    this.#report = (key, problem) => {
      this.hasProblems = true
      report(key, problem)
    }
  }

  get isFull(): boolean {
    return this.#length >= LENGTH_MAX
  }

  get isTooLargeToHold(): boolean {
    return this.#length >= HELD_LENGTH_MAX
  }

  has(key: string): boolean {
    return this.unstorable.has(key)
  }

  /** Returns false if no declaration has the key. `exact` is the value with its whole floats. */
  add({ key, value }: Pick<WatchChange, 'key' | 'value'>, exact?: LanguageValue): boolean {
    const parts = parseExactKey(key) ?? []
    const matching = this.#keys.filter((declared) => canBuild(declared, parts))
    for (const declared of matching) {
      const rows = this.byRelation.get(declared.name) ?? new Map<string, string | null>()
      this.byRelation.set(declared.name, rows)
      this.#note(key, declared, undefined)
      this.#length -= rows.get(key)?.length ?? 0
      rows.set(key, value === null ? null : this.#rowOf(declared, key, parts, value, exact))
    }
    const isUnknown = matching.length === 0 && !this.#ignored.some((declared) => canBuild(declared, parts))
    const stray = isUnknown ? matchRecord(this.#keys, key, () => null) : undefined
    if (stray !== undefined) this.#note(key, stray.declared, value === null ? undefined : stray.problem)
    return matching.length > 0
  }

  #rowOf(declared: DeclaredKey, key: string, parts: readonly Value[], value: Value, exact?: LanguageValue): string {
    let isAltered = false
    const text = (original: string) => {
      if (!original.includes('\0')) return original
      isAltered = true
      return storable(original)
    }
    const named = new Map<string, LanguageValue>()
    for (const [at, part] of declared.parts.entries())
      if (typeof part !== 'string') named.set(part.name, convert(parts[at] ?? null, text))
    const converted = convert(value, text)
    const problem = typeProblem(exact ?? converted, declared.value, 'the value')
    if (problem !== undefined) this.#report(key, problem)
    if (isAltered) this.#note(key, declared, REPLACED)
    const row = writeJson([key, named, exact ?? converted])
    this.#length += row.length
    return row
  }

  #note(key: string, { name }: DeclaredKey, problem: string | undefined): void {
    if (!this.has(key)) this.#length += key.length
    this.unstorable.set(key, problem === undefined ? null : [name, storable(problem)])
    if (problem !== undefined) this.#report(key, problem)
  }
}

/** Returns a value's JSON text, as a row contains it. */
export const jsonOfValue = (value: Value): string => writeJson(convert(value, storable))

/** The library does not distinguish 4.0 from 4, so both become ints. An int also fits where a float is declared. */
function convert(value: Value, text: (original: string) => string): LanguageValue {
  if (typeof value === 'string') return text(value)
  if (typeof value === 'number') return Number.isSafeInteger(value) ? BigInt(value) : value
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value
  if (Array.isArray(value)) return value.map((element) => convert(element, text))
  return new Map(Object.entries(value).map(([name, field]) => [text(name), convert(field, text)]))
}
