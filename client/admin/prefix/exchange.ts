import { inBatches, isTooLarge, PLACEHOLDER } from '../../program/batches.ts'
import { withRows } from '../../program/deep-rows.ts'
import { listOf, programOf, type Request, violatesIndex } from '../../program/requests.ts'
import { encodeValue } from '../../value.ts'
import { asInt, NULL_VALUE } from '../../wire/parts.ts'
import { createWriteBatcher, type Write } from './writes.ts'

/** The maximum number of records that exchange their values in one transaction. */
export const ATOMIC_RECORDS_MAX = 500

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
  request: Request,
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

  /** Uses one transaction, without the records that trial runs show to be rejected. Returns false if it is too large. */
  const exchangeAtomically = async (all: readonly Write[]): Promise<boolean> => {
    const rest = new Set(all)
    const onRejected = (write: Write) => void rest.delete(write)
    try {
      await inBatches(all, (batch) => send(batch, all), { splits: violatesIndex, onRejected })
    } catch (error) {
      if (isTooLarge(error)) return false
      throw error
    }
    return rest.size === all.length || exchangeAtomically([...rest])
  }

  /** Writes in as many transactions as necessary, and returns the rejected writes. */
  const store = async (all: readonly Write[], select: (write: Write) => Write['replaced']) => {
    const rejected: Write[] = []
    const onRejected = (write: Write, error: unknown): void => {
      if (!violatesIndex(error)) throw error
      rejected.push(write)
    }
    const batcher = createWriteBatcher(async (batch) => void (await inBatches(batch, send, { onRejected })))
    for (const write of all) await batcher.add({ ...write, value: select(write) ?? NULL_VALUE })
    await batcher.flush()
    return rejected
  }

  const present = writes.filter(({ revision }) => revision !== 0n)
  if (present.length > ATOMIC_RECORDS_MAX || !(await exchangeAtomically(present))) {
    await store(present, () => PLACEHOLDER)
    const rejected = await store(present, ({ value }) => value)
    // A rejected record gets its previous value back. If a restored record has taken that value, all of them do.
    if ((await store(rejected, ({ replaced }) => replaced)).length > 0) {
      await store(present, () => PLACEHOLDER)
      await store(present, ({ replaced }) => replaced)
    }
  }
  return writes.map((write) => ({ ...write, revision: revisionOf(write) }))
}
