import { randomUUID } from 'node:crypto'
import type { Program, ProgramView, RunOptions, ScanRange, Value } from '../../lang/index.ts'
import { CATALOG_KEY, type Catalog, isIndexEntry } from '../../lang/indexes/catalog.ts'
import { endOfScan, maxKey } from '../../lang/keys.ts'
import type { RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import { ACCESS_KEY } from '../access/index.ts'
import { SUMMARY_PREFIX } from '../codec/modules.ts'
import { isRead, type Layers, type StoredPrograms, sessionOfClaim, type Work } from '../exec/shared.ts'
import { FIRST_USER_KEY } from '../shared/sorted-keys.ts'
import { FetchSet } from './fetched-view.ts'

const PREDICTION_MS_MAX = 20
const PREDICTED_KEYS_MAX = 4_000
/** Pages are fetched before their requests are authorized, so both their number and their size are limited. */
const PREDICTED_PAGES_MAX = 8
const PREDICTED_ROWS_MAX = 1_000

/** Returns what a batch should fetch in its first round trip. */
export function initialFetchSet(
  works: readonly Work[],
  tasks: readonly { readonly keys: readonly string[]; readonly session?: string | undefined }[],
  stored: StoredPrograms,
): FetchSet {
  const wanted = new FetchSet()
  // Reading the list of indexes also orders every write before or after the registration of an index.
  wanted.keys.add(ACCESS_KEY).add(CATALOG_KEY)
  // Limit the time spent predicting which keys stored programs will read. Stopping early is safe, because a missed key
  // only costs an extra round trip.
  const untilMs = performance.now() + PREDICTION_MS_MAX
  for (const { keys, session } of tasks) {
    for (const key of keys) wanted.keys.add(key)
    if (session !== undefined) wanted.sessions.add(session)
  }
  for (const work of works) {
    const { session, kind, claim, caller } = work.request
    const program = expectedProgram(work, stored)
    if (kind.type === 'call') wanted.keys.add(SUMMARY_PREFIX + kind.module)
    if (kind.type === 'rows' && wanted.scans.size < PREDICTED_PAGES_MAX) addPage(wanted, kind.query)
    if (claim !== undefined) wanted.sessions.add(sessionOfClaim(claim, caller))
    const isAffordable =
      program?.name === undefined || (wanted.keys.size < PREDICTED_KEYS_MAX && performance.now() < untilMs)
    if ('parameters' in kind && isAffordable)
      for (const key of program?.knownKeys(kind.parameters) ?? []) wanted.keys.add(key)
    if (session !== '' && !isRead(work)) wanted.sessions.add(session)
  }
  return wanted
}

/**
 * Adds the index entries that the programs will probably read, which depend on the store's indexes. `indexes` comes from
 * an earlier batch. Returns whether there are any.
 */
export function addIndexReads(
  wanted: FetchSet,
  works: readonly Work[],
  stored: StoredPrograms,
  indexes: Catalog,
): boolean {
  const before = wanted.keys.size + wanted.scans.size
  const untilMs = performance.now() + PREDICTION_MS_MAX
  const get = (key: string): undefined => {
    if (isIndexEntry(key) && wanted.keys.size < PREDICTED_KEYS_MAX) wanted.keys.add(key)
  }
  const scan = (...[prefix, from, to = '', isReverse = false]: ScanRange) => {
    if (isIndexEntry(prefix) && wanted.scans.size < PREDICTED_PAGES_MAX)
      wanted.addScan([prefix, maxKey(prefix, from), endOfScan(prefix, to), isReverse])
    return []
  }
  if (indexes.all.length > 0) {
    for (const work of works) {
      const program = expectedProgram(work, stored)
      const { kind } = work.request
      if (program !== null && 'parameters' in kind && performance.now() < untilMs)
        predictReads(program, { revision: 0, indexes, get, scan }, kind.parameters, { uuid: randomUUID })
    }
  }
  return wanted.keys.size + wanted.scans.size > before
}

function addPage(wanted: FetchSet, { ranges, limit, reverse }: RowsQuery): void {
  const range = ranges.at(reverse ? -1 : 0)
  if (range === undefined) return
  const { prefix, from, to } = range
  const first = maxKey(maxKey(prefix, from), FIRST_USER_KEY)
  // The additional row shows whether another page follows.
  wanted.addScan([prefix, first, endOfScan(prefix, to), reverse], Math.min(limit, PREDICTED_ROWS_MAX) + 1)
}

/**
 * Returns the program that a request will probably run. For a stored program this is a guess, because the current
 * version is known only inside the transaction.
 */
export function expectedProgram({ program, request: { kind } }: Work, stored: StoredPrograms): Program | null {
  return kind.type === 'call' ? (stored.latest(kind) ?? program) : program
}

/**
 * Dry-runs a program to find out which keys it needs, so that we can fetch them together instead of one per round trip.
 * When the program reads an unfetched key, the miss is recorded and the key appears not to exist.
 */
export function predictReads(
  program: Program,
  layers: Pick<ProgramView, 'revision' | 'get' | 'scan'> & Pick<Layers, 'indexes'>,
  parameters: ReadonlyMap<string, Value>,
  options: RunOptions,
  readAhead = 0,
): void {
  const view: ProgramView = {
    revision: layers.revision,
    readAhead,
    get: (key) => {
      try {
        return layers.get(key)
      } catch {
        return undefined
      }
    },
    *scan(...range) {
      try {
        yield* layers.scan(...range)
      } catch {
        // The rest of the range was not fetched, so treat it as empty.
      }
    },
  }
  try {
    program.run(view, parameters, { ...options, indexes: layers.indexes })
  } catch {
    // The program may have failed only because we pretended that some keys do not exist. A genuine error will recur in
    // the real run.
  }
}

/**
 * Generates random ids for a program, and repeats the same ids when the program is retried. A program may build keys
 * from its ids. With fresh ids, every retry would need keys that we have not fetched.
 */
export class RepeatableIds {
  readonly #ids = new WeakMap<object, string[]>()
  #current: string[] = []
  #next = 0

  /** Rewinds to the start of the request's sequence of ids. Call this before each run of its program. */
  begin(request: object): void {
    this.#current = this.#ids.get(request) ?? []
    this.#ids.set(request, this.#current)
    this.#next = 0
  }

  next(): string {
    const id = this.#current[this.#next] ?? randomUUID()
    this.#current[this.#next] = id
    this.#next += 1
    return id
  }
}
