import type { Program, ProgramView, RunOptions, ScanRange } from '../../../lang/index.ts'
import { CATALOG_KEY } from '../../../lang/indexes/catalog.ts'
import { FIRST_USER_KEY, maxKey } from '../../../lang/keys.ts'
import { type ReadRange, ReadSet } from '../../../proto/gen/decree/v1/peer.ts'
import { encoded } from '../../../proto/wire/encode.ts'
import { SUMMARY_PREFIX } from '../../codec/modules.ts'
import { withSubject } from '../../codec/result.ts'
import { LIMITS } from '../../shared/limits.ts'
import { isBefore, mergeRanges } from '../../shared/read-set.ts'
import { successorKey } from '../../shared/sorted-keys.ts'
import { failed, type NamedCall, type ProgramCall } from '../requests.ts'
import { type Execution, run, runWithoutWrites } from './run-program.ts'

/**
 * Like `run`, for a live query: adds the read set to the result.
 *
 * `view` must be the outermost view, so that no cache can hide a read. Two options bypass it, and need no recording.
 * `awaitDeletions` only postpones the run. If `isExpired` finds a key, the key is deleted and the run is repeated.
 */
export function runRecorded(
  program: Program,
  view: ProgramView,
  call: ProgramCall | NamedCall,
  { uuid: _, ...options }: RunOptions,
): Execution {
  const recorder = new ReadRecorder(view)
  // The executor has read these keys on the program's behalf, usually from a cache.
  recorder.keys.add(CATALOG_KEY)
  if (call.type === 'call') recorder.keys.add(SUMMARY_PREFIX + call.module)
  const ran = run(program, recorder, call.parameters, { ...options, onNow: () => recorder.markVolatile() })
  if (ran.result.type === 'failed') return ran
  const readSet = recorder.encode()
  if (readSet.length > LIMITS.readSetBytesMax) return runWithoutWrites(TOO_MANY_READS, ran.report)
  return { ...ran, result: { ...ran.result, readSet } }
}

const TOO_MANY_READS = withSubject(
  failed('limit_exceeded', `the keys that a live query reads must not exceed ${LIMITS.readSetBytesMax} bytes in total`),
  'readSetBytesMax',
)

/** `Required` makes the compiler reject a new kind of read until it is recorded here. */
class ReadRecorder implements Required<Omit<ProgramView, 'readAhead'>> {
  readonly revision: number
  readonly keys = new Set<string>()
  readonly #view: ProgramView
  readonly #ranges: ReadRange[] = []
  #isVolatile = false

  constructor(view: ProgramView) {
    this.#view = view
    this.revision = view.revision
  }

  get(key: string): ReturnType<ProgramView['get']> {
    this.keys.add(key)
    return this.#view.get(key)
  }

  /** A scan that stops early depends only on the part that it has visited. */
  *scan(...range: ScanRange): ReturnType<ProgramView['scan']> {
    const [prefix, from, to = '', isReverse] = range
    const end = endOfPrefix(prefix)
    const whole = { from: maxKey(prefix || FIRST_USER_KEY, from), to: to !== '' && isBefore(to, end) ? to : end }
    const visited = { ...whole }
    this.#ranges.push(visited)
    for (const found of this.#view.scan(...range)) {
      if (isReverse) visited.from = found[0]
      else visited.to = successorKey(found[0])
      yield found
    }
    Object.assign(visited, whole)
  }

  /** Any key can join an owner, even in a store that has no owners yet. */
  owned(owner: string, from?: string): Iterable<string> {
    this.markVolatile()
    return this.#view.owned?.(owner, from) ?? []
  }

  markVolatile(): void {
    this.#isVolatile = true
  }

  encode(): Uint8Array {
    return encoded(ReadSet, { keys: [...this.keys], ranges: mergeRanges(this.#ranges), isVolatile: this.#isVolatile })
  }
}

/** Returns the first string after all keys with the prefix, or '' if there is none. `endOfScan` would add a kilobyte. */
function endOfPrefix(prefix: string): string {
  const characters = [...prefix]
  while (characters.at(-1) === '\u{10ffff}') characters.pop()
  const last = characters.pop()?.codePointAt(0)
  // Skip the surrogates, which UTF-8 cannot encode.
  return last === undefined ? '' : characters.join('') + String.fromCodePoint(last === 0xd7ff ? 0xe000 : last + 1)
}
