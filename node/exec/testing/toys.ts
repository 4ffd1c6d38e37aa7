import {
  type CacheStats,
  compile,
  LanguageError,
  type ParseJob,
  type ParseOutcome,
  type Program,
  type ProgramView,
  type RunOptions,
  type RunResult,
  type Value,
} from '../../../lang/index.ts'
import type { Entry } from '../../store/index.ts'
import type { Programs } from '../programs/compiler.ts'

/**
 * A toy language with a short statement for each possible program outcome. Statements are separated by `;`, and `$name`
 * is a parameter.
 *
 * - The basic reads and writes are `get k`, `put k v`, `put k v ttl`, `put k v owner`, `delete k` and `append k v`.
 * - `put k version` and `put k revision` store the version or revision that the key had before the put.
 * - `return v` sets the return value without ending the program. `abort v` aborts the program.
 * - `fail` raises a run-time error, `bug` throws an unexpected exception, and `syntax` causes a syntax error.
 * - `large n` returns n characters, `deep` returns nested lists, `now` returns the time, `uuid` returns an id, and
 *   `keys p` returns the keys with prefix p.
 *
 * A program that begins with `apart label;` is sent to the parser thread, unless a program with the same label has
 * already been parsed.
 */
export class Toys implements Programs {
  readonly stats: CacheStats = { textHits: 0, shapeHits: 0, misses: 0, shapes: 0, bytes: 0 }
  readonly #shapes = new Set<string>()

  prepare(text: string): Program | ParseJob {
    const shape = /^apart (\w+);/.exec(text)?.[1]
    return shape === undefined || this.#shapes.has(shape) ? compileToy(text) : { type: 'parse', shape }
  }

  finish(text: string, { shape }: ParseJob, outcome: ParseOutcome): Program {
    if (outcome.type === 'fault') throw new LanguageError(outcome.code, outcome.sentence)
    this.#shapes.add(shape)
    return compileToy(text)
  }
}

/** The outcome of a successful parse job. */
export const PARSED: ParseOutcome = { type: 'tree', tree: { type: 'program', at: 0, body: [] } }

type Written = Pick<Entry, 'value' | 'version' | 'expiresMs' | 'owner' | 'created'>

export function compileToy(text: string): Program {
  if (text === 'syntax')
    throw new LanguageError('syntax_error', 'expected a statement', { position: { line: 1, column: 1 } })
  const statements = text.split(';').map((statement) => statement.trim().split(' '))
  const words = statements.flat().filter((word) => word.startsWith('$'))
  const names = new Set(words.map((word) => word.slice(1)))
  return {
    text: '',
    shapeKey: text,
    canWrite: statements.some(([verb]) => verb === 'put' || verb === 'append' || verb === 'delete'),
    usesExpiry: statements.some(([verb, , , ttl]) => verb === 'put' && ttl !== undefined),
    parameters: names,
    notes: [],
    knownKeys: () => [],
    checkArguments: () => undefined,
    checkNames(given) {
      if (![...names].every((name) => given.has(name))) throw new LanguageError('missing_parameter', 'one is missing')
      if (given.size > names.size) throw new LanguageError('unknown_parameter', 'one is too many')
    },
    run: (view, parameters, options = {}) => runToy(statements, view, parameters, options),
    tryRun(...args) {
      try {
        return { result: this.run(...args), report: undefined }
      } catch (error) {
        return { result: null, error, report: undefined }
      }
    },
  }
}

function runToy(
  statements: readonly (readonly string[])[],
  view: ProgramView,
  parameters: ReadonlyMap<string, Value>,
  { nowMs = 0, uuid = () => '' }: RunOptions,
): RunResult {
  const reads = new Map<string, Value>()
  const writes = new Map<string, Written>()
  const get = (key: string): Written | undefined => writes.get(key) ?? view.get(key)
  const put = (key: string, value: Value, ttl?: string): void => {
    const before = get(key)
    const version = before === undefined || before.value === null ? 0 : before.version + 1
    const end = ttl === undefined ? {} : /\D/.test(ttl) ? { owner: ttl } : { expiresMs: nowMs + Number(ttl) }
    const created = version === 0 ? {} : { created: before?.created ?? 1 }
    writes.set(key, value === null ? { value, version: 0 } : { value, version, ...created, ...end })
  }
  let value: Value = null
  for (const [verb, key = '', word = '', ttl] of statements) {
    const operand = word.startsWith('$') ? (parameters.get(word.slice(1)) ?? null) : word
    switch (verb) {
      case 'get': {
        const found = view.get(key)?.value ?? null
        if (found !== null) reads.set(key, found)
        break
      }
      case 'put':
        if (word === 'version') put(key, BigInt(get(key)?.version ?? -1))
        else if (word === 'revision') put(key, BigInt(view.get(key)?.revision ?? 0))
        else put(key, operand, ttl)
        break
      case 'now':
        value = BigInt(nowMs)
        break
      case 'uuid':
        value = uuid()
        break
      case 'keys':
        value = Array.from(view.scan(key, ''), ([found]) => found).join(' ')
        break
      case 'apart':
        break
      case 'delete':
        put(key, null)
        break
      case 'append':
        put(key, `${get(key)?.value ?? ''}${operand}`)
        break
      case 'return':
        value = key
        break
      case 'large':
        value = 'x'.repeat(Number(key))
        break
      case 'deep':
        value = compile('x = 1; for _ in range(40) { x = [x]; } return x;').run(view, new Map()).value
        break
      case 'abort':
        return { status: 'aborted', value: key, reads, writes: new Map() }
      case 'fail':
        throw new LanguageError('type_error', 'cannot add string and int', { position: { line: 1, column: 7 } })
      case 'bug':
        throw new RangeError('stack overflow')
      default:
        throw new Error(`unknown toy statement: ${verb}`)
    }
  }
  return { status: 'committed', value, reads, writes }
}
