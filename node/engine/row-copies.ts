import { RowCopies, type RowCopy } from '../../proto/gen/decree/v1/record.ts'
import { encoded } from '../../proto/wire/encode.ts'
import { asBuffer } from '../codec/records.ts'
import type { Core } from '../core/index.ts'
import type { RepairBody } from '../peer/index.ts'
import { unlessLost } from '../store/index.ts'
import type { EngineOptions } from './host.ts'

/** A response covers at most this many rows, and ends once it reaches this size. */
const ROWS_MAX = 256
const BYTES_MAX = 512 * 1024

/**
 * Answers a member of 0.9.0, which repairs its damaged rows with other members' copies. `upTo` says which slots the copies
 * reflect, and is 0 while this node is catching up. Tombstones up to `floor` may be missing.
 */
export function rowCopies(
  { version, after, rows }: Extract<RepairBody, { type: 'repairRequest' }>,
  { marks, syncMark, highestPeerFloor, phase }: Core['state'],
  { merged, view }: Pick<EngineOptions, 'merged' | 'view'>,
): RepairBody {
  const copies: RowCopy[] = []
  let bytes = 0
  for (const at of rows.slice(0, ROWS_MAX)) {
    const row = unlessLost(
      () => merged.rowAt(at),
      () => null,
    )
    copies.push({ at, damaged: row === null, row: asBuffer(row ?? new Uint8Array()) })
    bytes += row?.length ?? 0
    if (bytes >= BYTES_MAX) break
  }
  const isBelowFloor = highestPeerFloor > marks.complete
  const isCompleting = phase.type === 'leading' && phase.stage === 'completing'
  const isSettled = marks.complete === marks.applied && syncMark === null && !isBelowFloor && !isCompleting
  const floor = isBelowFloor ? highestPeerFloor : marks.floor
  const chunk = encoded(RowCopies, { ...marks, revision: view.revision, copies })
  return { type: 'repairCopies', version, after, upTo: isSettled ? marks.complete : 0, floor, chunk }
}
