import { abbreviate } from '../../lang/diagnostics/shown.ts'
import { invalid } from '../arguments.ts'
import { programOf, type Request, unexpectedResponse } from '../program/requests.ts'
import type { ProgramResult } from '../session/call.ts'
import { decodeValue, encodeValue } from '../value.ts'
import { type Puts, type Range, RETURN_EXPIRED } from './part.ts'

const OPEN = 'if !exists $at { put $at []; } return get $at;'

/**
 * Writes a part and records its range in the progress entry. If the part overlaps a recorded range, aborts with the
 * progress. This happens when a transaction of the interrupted load executes after this load has read the progress.
 * Ranges below `$below` are merged.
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
 * Opens a load's progress entry, which lists the source ranges that have been stored. The entry may already exist from
 * an interrupted load.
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
     * Writes a part and updates the progress in one transaction. All entries before `below` have been stored or
     * rejected. If some of the part was already stored, writes nothing, updates `stored` and returns null.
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
    /** Deletes the entry. */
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
