import type { WireValue } from '../../proto/wire/wire-value.ts'
import { LIMITS } from '../limits.ts'
import type { ProgramResult } from '../session/call.ts'
import { encodeValue } from '../value.ts'
import { asString } from '../wire/parts.ts'
import { withinLimits } from './batches.ts'
import { listOf, unexpectedResponse } from './requests.ts'

/**
 * Runs a program for each page of a scan. The program takes `$after` and `$limit`, and returns one list per entry, which
 * begins with the key.
 */
export async function* programPages(
  run: (parameters: { after: WireValue; limit: WireValue }) => Promise<ProgramResult>,
  after: string | null = null,
  left = Number.POSITIVE_INFINITY,
  sizeMax = (): number => LIMITS.pageEntriesMax,
) {
  for (let size = sizeMax(); left > 0; ) {
    const [response, asked] = await withinLimits(Math.min(size, left), (limit) =>
      run({ after: encodeValue(after, 'after'), limit: encodeValue(limit, 'limit') }),
    )
    const rows = listOf(response.value.value).map(rowOf)
    const last = rows[asked - 1]?.key ?? null
    yield { response, rows, after, last }
    if (last === null) return
    after = last
    left -= asked
    size = Math.min(sizeMax(), 2 * asked)
  }
}

function rowOf(row: WireValue): { readonly key: string; readonly columns: readonly WireValue[] } {
  const [first, ...columns] = listOf(row)
  const key = asString(first)
  if (key === undefined) throw unexpectedResponse('a scan')
  return { key, columns }
}
