import { abbreviate } from '../../lang/diagnostics/abbreviate.ts'
import { invalid } from '../arguments.ts'
import { programOf, type Request, unexpectedResponse } from '../program/requests.ts'
import type { ProgramResult } from '../session/call.ts'
import { decodeValue, encodeValue } from '../value.ts'
import { type Puts, type Range, RETURN_EXPIRED } from './part.ts'

const OPEN = 'if !exists $at { put $at []; } return get $at;'

/**
 * Builds the program that writes one batch of a bulk load. The progress key, `$at`, lists the index ranges of the input
 * that are done, and the program adds the batch's range. All entries before index `$below` are done, so the program
 * merges their ranges into one to keep the list short.
 *
 * If the batch overlaps a listed range, the program aborts and returns the list. This can happen when a load is
 * resumed: a delayed transaction from the interrupted load may execute after the new load has read the progress key.
 */
const write = ({ text, usesTtl }: Puts) => `
done = get $at;
if done == null { abort null; }
for from, to in done { if from < $to && $from < to { abort done; } }
${text}
kept = [[0, $below], [$from, $to]];
for from, to in done { if to > $below { kept = append(kept, [from, to]); } }
put $at kept;
${usesTtl ? RETURN_EXPIRED : ''}
`

/**
 * Opens the entry that tracks a bulk load's progress. The entry lists the index ranges of the input that have been
 * stored. It is created empty, unless an interrupted load has left one behind.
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
     * Writes a batch and updates the progress entry in the same transaction. If part or all of the batch was already
     * stored, this method writes nothing, refreshes `stored` and returns null.
     *
     * `below` is an index into the input. The caller guarantees that every earlier entry has been stored or rejected.
     */
    async write([from, to]: Range, puts: Puts, below: number): Promise<ProgramResult | null> {
      const numbers = { from: encodeValue(from, 'from'), to: encodeValue(to, 'to'), below: encodeValue(below, 'below') }
      const answer = await request(programOf(write(puts), { at, ...numbers, ...puts.parameters }))
      if (answer.$case === 'committed') return answer
      const now = decodeValue(answer.value.value)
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
