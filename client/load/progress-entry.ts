import { abbreviate } from '../../lang/diagnostics/abbreviate.ts'
import { invalid } from '../arguments.ts'
import { programOf, type Request, unexpectedResponse } from '../program/requests.ts'
import type { ProgramResult } from '../session/call.ts'
import { decodeValue, encodeValue } from '../value.ts'
import { type Puts, type Range, RETURN_EXPIRED } from './part.ts'

const OPEN = 'if !exists $at { put $at []; } return get $at;'

/**
 * Builds the program that writes one batch of a bulk load. The key `$at` lists the input ranges loaded so far, e.g.
 * `[[0, 500], [700, 800]]`. The program adds everything up to the end of this batch. That includes rejected entries,
 * which a resumed load must not write after their successors.
 *
 * After a load is resumed, a delayed batch from the interrupted run may still commit. To avoid writing an entry twice,
 * the program aborts and returns the list if its batch overlaps a listed range.
 */
const write = ({ text, usesTtl }: Puts) => `
done = get $at;
if done == null { abort null; }
for from, to in done { if from < $to && $from < to { abort done; } }
${text}
kept = [[0, $to]];
for from, to in done { if to > $to { kept = append(kept, [from, to]); } }
put $at kept;
${usesTtl ? RETURN_EXPIRED : ''}
`

/**
 * Opens the entry that records which input ranges a bulk load has stored. A new load creates the entry, and a resumed
 * load reuses the existing one.
 */
export async function openProgress(request: Request, key: string) {
  const at = encodeValue(key, 'progressKey')
  const name = () => JSON.stringify(abbreviate(key))
  const found = decodeValue((await request(programOf(OPEN, { at }))).value.value)
  if (!isRanges(found)) throw invalid(`the key ${name()} holds other data; choose another progressKey`)
  let stored = found
  return {
    /** The ranges that are known to be stored. */
    get stored(): readonly Range[] {
      return stored
    },
    /**
     * Writes a batch and records the progress in one transaction. Every input entry before the batch must already
     * have been stored or rejected.
     *
     * If any of the batch is already stored, writes nothing and returns null. The `stored` property then shows which
     * ranges to skip.
     */
    async write(request: Request, [from, to]: Range, puts: Puts): Promise<ProgramResult | null> {
      const numbers = { from: encodeValue(from, 'from'), to: encodeValue(to, 'to') }
      const response = await request(programOf(write(puts), { at, ...numbers, ...puts.parameters }))
      if (response.$case === 'committed') return response
      const now = decodeValue(response.value.value)
      if (now === null) throw invalid(`the key ${name()} was deleted while the load was using it`)
      if (!isRanges(now)) throw unexpectedResponse('a load')
      stored = now
      return null
    },
    /** Deletes the progress entry. */
    async close(): Promise<void> {
      await request(programOf('delete $at;', { at }))
    },
  }
}

export type ProgressEntry = Awaited<ReturnType<typeof openProgress>>

function isRanges(value: unknown): value is readonly Range[] {
  const isRange = (item: unknown) => Array.isArray(item) && item.length === 2 && item.every(Number.isSafeInteger)
  return Array.isArray(value) && value.every(isRange)
}
