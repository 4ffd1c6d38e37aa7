import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { DecreeError } from '../../errors.ts'
import { inBatches, isProgramFailure, isRejected } from '../../program/batches.ts'
import { type RowsText, withRows } from '../../program/deep-rows.ts'
import { listOf, programOf, type Request, reasonWithoutPosition, violatesIndex } from '../../program/requests.ts'
import type { FoundEntry } from '../../program/scan.ts'
import { encodeValue } from '../../value.ts'
import { asInt, listValue } from '../../wire/parts.ts'
import { countedBytes } from '../../wire/size.ts'
import type { BulkDriver } from '../background.ts'

/**
 * A conditional write, applied only if the key is still at the given revision. Revision 0 means that the key must not
 * exist. A null value deletes the key.
 */
export interface Write extends FoundEntry {
  /** The key's value at that revision, if it exists. */
  readonly replaced?: WireValue | undefined
  /** 0 if the entry never expires. */
  readonly expiresMs: number
  /** Empty if the entry has no owner. */
  readonly owner: string
}

/** The result of a batch of writes. */
export interface Outcome {
  readonly written: number
  /** The writes that were skipped because of an ownership problem, such as a missing owner key. */
  readonly blocked: readonly Write[]
  /** The writes that an index has rejected, each with the reason. */
  readonly rejected?: readonly (readonly [write: Write, problem: string])[]
}

/**
 * The maximum number of entries that one program writes. The limit is low because other callers must wait while the
 * program runs.
 */
const ENTRIES_MAX = 200
/** A batch is sent once the total size of its entries reaches this many bytes. */
const BYTES_MAX = 64 * 1024

const bytesOf = ({ key, owner, value }: Write) => key.length + owner.length + countedBytes(value)

export interface WriteBatcher {
  add(write: Write): Promise<void>
  /** Sends all remaining writes. */
  flush(): Promise<void>
}

/** Collects writes, and passes them to `send` in order, in batches that fit into one program. Each batch is a step. */
export function createWriteBatcher(
  driver: BulkDriver,
  send: (writes: readonly Write[]) => Promise<void>,
): WriteBatcher {
  const step = driver.createStep({ keysMax: ENTRIES_MAX })
  const writes: Write[] = []
  let bytes = 0
  const sendBatch = async (keys: number) => {
    const batch = writes.splice(0, keys)
    for (const write of batch) bytes -= bytesOf(write)
    await send(batch)
    return { count: batch.length }
  }
  return {
    async add(write) {
      writes.push(write)
      bytes += bytesOf(write)
      while (writes.length >= ENTRIES_MAX || bytes >= BYTES_MAX) await step(sendBatch)
    },
    async flush() {
      while (writes.length > 0) await step(sendBatch)
    },
  }
}

const forEachUnchanged = (statements: string) => (rows: string) =>
  `
next = 0;
written = 0;
blocked = [];
for key, value in ${rows} {
  if revision key == $revisions[next] { ${statements} }
  next = next + 1;
}
return [written, blocked];
`

const put = (ttl = '') => `put key value ${ttl}; written = written + 1;`
const BLOCK = 'blocked = append(blocked, next);'

const UNOWNED = forEachUnchanged(`
  end = $ends[next];
  if end == 0 { ${put()} } else if end > now() { ${put('ttl end - now()')} }
`)
const DELETING = forEachUnchanged(`if len(owned(key)) > 0 { ${BLOCK} } else { ${put()} }`)
const ownedWriteProgram = (statements: string) =>
  forEachUnchanged(`
  owner = $owners[next];
  if !exists owner || entry(owner).owner != null || len(owned(key)) > 0 { ${BLOCK} } else { ${statements} }
`)

/** Writes entries that have no owner, skipping any that have expired. */
export function writeUnowned(request: Request, writes: readonly Write[], isPrecise = true): Promise<Outcome> {
  return writeAll(writes, (batch) => run(request, UNOWNED, batch), isPrecise)
}

/**
 * Deletes entries. An entry that owns other keys is skipped and reported as blocked, because deleting it would also
 * delete those keys.
 */
export function deleteUnlessOwner(request: Request, writes: readonly Write[]): Promise<Outcome> {
  return writeAll(writes, (batch) => run(request, DELETING, batch), true, ownsTooMany)
}

/** Whether a single write exceeded a limit of the language. The error for a full disk has no `subject`. */
const ownsTooMany = ({ code, subject }: DecreeError) => code === 'limit_exceeded' && subject !== undefined

/**
 * Writes entries and attaches them to their owners. An entry is skipped and reported as blocked in any of these cases:
 *
 * - Its owner does not exist or is itself owned.
 * - Its key already owns other keys in the store.
 * - The access token does not grant access to the owner.
 * - The store does not support owners.
 *
 * Set `check` for a dry run, which reports the blocked entries without writing anything.
 */
export function writeOwned(
  request: Request,
  writes: readonly Write[],
  check: boolean,
  isPrecise = true,
): Promise<Outcome> {
  const send = (batch: readonly Write[]) =>
    run(request, ownedWriteProgram(check ? '' : put('ttl owner')), batch).catch((error: unknown) => {
      if (!(error instanceof DecreeError) || error.outcome !== 'none') throw error
      const isForbidden = error.code === 'not_allowed' && batch.every(({ owner }) => owner === batch[0]?.owner)
      // A server that does not support owners rejects the program as a whole, so its error has no source position.
      const { position } = error.cause instanceof DecreeError ? error.cause : error
      const isUnsupported = position === undefined && ['invalid_argument', 'version_mismatch'].includes(error.code)
      if (isForbidden || isUnsupported) return { written: 0, blocked: batch }
      throw error
    })
  return writeAll(writes, send, isPrecise, (error) => error.code === 'not_allowed' || ownsTooMany(error))
}

/**
 * Sends the writes, and singles out those whose error satisfies `blocks`. If an index rejects a write, its whole batch
 * counts as rejected, unless `isPrecise` is set.
 */
async function writeAll(
  writes: readonly Write[],
  send: (batch: readonly Write[]) => Promise<Outcome>,
  isPrecise: boolean,
  blocks = (_error: DecreeError) => false,
): Promise<Outcome> {
  const sendOrReject = (batch: readonly Write[]) =>
    send(batch).catch((error: unknown): Outcome => {
      if (!violatesIndex(error) || (isPrecise && batch.length > 1)) throw error
      return { written: 0, blocked: [], rejected: batch.map((write) => [write, reasonWithoutPosition(error)]) }
    })
  const outcomes = await inBatches(writes, sendOrReject, {
    splits: (error) => isRejected(error) || (isProgramFailure(error) && blocks(error)),
    onRejected: (write, error): Outcome => {
      if (!blocks(error)) throw error
      return { written: 0, blocked: [write] }
    },
  })
  return {
    written: outcomes.reduce((sum, { written }) => sum + written, 0),
    blocked: outcomes.flatMap(({ blocked }) => blocked),
    rejected: outcomes.flatMap(({ rejected = [] }) => rejected),
  }
}

async function run(request: Request, text: RowsText, writes: readonly Write[]): Promise<Outcome> {
  const column = (name: keyof Omit<Write, 'value' | 'replaced'>) =>
    listValue(writes.map((write) => encodeValue(write[name], name)))
  const rows = writes.map(({ key, value }) => [encodeValue(key, 'key'), value] as const)
  const statements = withRows(text, 'entries', rows)
  const parameters = {
    ...statements.parameters,
    revisions: column('revision'),
    ...(statements.text.includes('$ends') && { ends: column('expiresMs') }),
    ...(statements.text.includes('$owners') && { owners: column('owner') }),
  }
  const [written, indexes] = listOf((await request(programOf(statements.text, parameters))).value.value)
  return {
    written: Number(asInt(written)),
    blocked: listOf(indexes).flatMap((index) => writes[Number(asInt(index))] ?? []),
  }
}
