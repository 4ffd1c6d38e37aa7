import { DecreeError } from '../../errors.ts'
import { inBatches, isTooLarge, PLACEHOLDER, REPLACING } from '../../program/batches.ts'
import { withRows } from '../../program/deep-rows.ts'
import { listOf, programOf, type Request, stateOf, violatesIndex } from '../../program/requests.ts'
import { encodeValue } from '../../value.ts'
import { asInt, asPairs, asString, isMap, mapValue, NULL_VALUE } from '../../wire/parts.ts'
import type { BulkRequester } from './programs.ts'
import { createWriteBatcher, type Write } from './writes.ts'

/** The maximum number of records that exchange their values in one transaction. */
export const ATOMIC_RECORDS_MAX = 500
/** In a blocked chain of values, each attempt would rule out only one more record. */
const ATTEMPTS_MAX = 3

/** Frees the unique values of `$freed`, and then writes the rows. Skips the keys that another client has changed. */
const EXCHANGE = (rows: string) => `
unchanged = {}; skipped = []; next = 0;
for key, seen in $freed {
  if revision key == seen { unchanged[key] = true; put key $placeholder ttl keep; }
  else { skipped = append(skipped, next); }
  next = next + 1;
}
for key, value in ${rows} { if unchanged[key] != null { put key value ttl keep; } }
if $isTrial { abort null; }
return skipped;
`

/**
 * Restores the values of records that hold each other's unique values, so that none of them can be written first.
 * Returns the writes with their new revisions. The caller must repeat them, to restore expiry times and owners, and to
 * find the records that are still rejected. `onChanged` receives the number of records changed so far.
 */
export async function exchangeValues(
  { request, driver }: BulkRequester,
  writes: readonly Write[],
  onChanged: (count: number) => void,
): Promise<readonly Write[]> {
  const revisions = new Map<string, bigint>()
  const revisionOf = ({ key, revision }: Write) => revisions.get(key) ?? revision
  const send = async (batch: readonly Write[], freed = batch): Promise<void> => {
    const rows = batch.map(({ key, value }) => [encodeValue(key, 'key'), value] as const)
    const { text, parameters } = withRows(EXCHANGE, 'entries', rows)
    const seen = freed.map((write) => [write.key, revisionOf(write)])
    const more = { freed: encodeValue(seen, 'freed'), isTrial: encodeValue(batch.length < freed.length, 'isTrial') }
    const response = await request(programOf(text, { ...parameters, ...more, placeholder: PLACEHOLDER }))
    if (response.$case === 'aborted') return
    const skipped = new Set(listOf(response.value.value).map((index) => Number(asInt(index))))
    for (const [at, { key }] of batch.entries())
      if (!skipped.has(at)) revisions.set(key, BigInt(response.value.revision))
    onChanged(revisions.size)
  }

  /** Uses one transaction, without the records that trial runs show to be rejected. Returns false if it did not commit. */
  const exchangeAtomically = async (all: readonly Write[], attempts = ATTEMPTS_MAX): Promise<boolean> => {
    const rest = new Set(all)
    const onRejected = (write: Write) => void rest.delete(write)
    try {
      const outcomes = await inBatches(all, (batch) => send(batch, all), { splits: violatesIndex, onRejected })
      if (outcomes.length <= 1) return true
    } catch (error) {
      if (isTooLarge(error)) return false
      throw error
    }
    return rest.size < all.length && attempts > 1 && exchangeAtomically([...rest], attempts - 1)
  }

  /** Writes in as many transactions as necessary, and returns the rejected writes. */
  const store = async (
    all: readonly Write[],
    select: (write: Write) => Write['replaced'],
    tolerates: (error: unknown) => boolean = violatesIndex,
  ) => {
    const rejected: Write[] = []
    const onRejected = (write: Write, error: unknown): void => {
      if (!tolerates(error)) throw error
      rejected.push(write)
    }
    const batcher = createWriteBatcher(driver, async (batch) => void (await inBatches(batch, send, { onRejected })))
    for (const write of all) await batcher.add({ ...write, value: select(write) ?? NULL_VALUE })
    await batcher.flush()
    return rejected
  }

  /** The placeholder contains the previous value, so that a repeated restore can put it back, unless that exceeds a limit. */
  const setAside = async (all: readonly Write[]) => {
    const tooLarge = await store(
      all,
      (write) => mapValue([{ key: REPLACING, value: previousOf(write) }]),
      isBeyondValueLimit,
    )
    await store(tooLarge, () => PLACEHOLDER)
  }

  const present = writes.filter(({ revision }) => revision !== 0n)
  if (present.length > ATOMIC_RECORDS_MAX || !(await exchangeAtomically(present))) {
    await setAside(present)
    const rejected = await store(present, ({ value }) => value)
    // A rejected record gets its previous value back. If a restored record has taken that value, all of them do.
    if ((await store(rejected, previousOf)).length > 0) {
      await setAside(present)
      await store(present, previousOf)
    }
  }
  const isLeftAside = (write: Write) => !revisions.has(write.key) && previousOf(write) !== write.replaced
  await store(present.filter(isLeftAside), previousOf)
  return writes.map((write) => ({ ...write, revision: revisionOf(write) }))
}

const isBeyondValueLimit = (error: unknown) =>
  ['valueBytesMax', 'valueNestingMax'].includes(DecreeError.from(error).subject ?? '')

/** The value that a record had before this restore, or before an interrupted one. */
function previousOf({ replaced }: Write): Write['replaced'] {
  const [first, second] = asPairs(replaced) ?? []
  return first?.key === REPLACING && second === undefined && isMap(first.value) ? first.value : replaced
}

const DETACH = `
detached = [];
for row in $rows {
  found = entry(row[0]);
  if found != null && found.revision == row[1] && found.owner != null && found.owner != row[2] {
    put (row[0]) found.value;
    detached = append(detached, row[0]);
  }
}
return detached;
`

/**
 * Detaches records from the owners that they do not have in the backup, so that such an owner can be deleted and its
 * unique values reused. Returns the writes with their new revisions.
 */
export async function detachFromNewOwners(request: Request, writes: readonly Write[]): Promise<readonly Write[]> {
  const send = async (batch: readonly Write[]) => {
    const rows = encodeValue(
      batch.map(({ key, revision, owner }) => [key, revision, owner]),
      'rows',
    )
    const response = await request(programOf(DETACH, { rows }))
    const detached = new Set(listOf(response.value.value).map(asString))
    return batch.map((write) => (detached.has(write.key) ? { ...write, revision: stateOf(response).at } : write))
  }
  return (await inBatches(writes, send, { size: ATOMIC_RECORDS_MAX })).flat()
}
