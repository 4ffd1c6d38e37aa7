import type { Row } from './connection.ts'
import { REVISIONS_PER_TRANSACTION, STRIPES } from './statements.ts'

// Distributed databases order their transactions with a table of counters, the stripes. Each stripe contains the number
// of a block of revisions. docs/internals/stripes.md explains why this is correct.

/** Returns each stripe's block from a row with the column `blocks`. */
export function blocksOf(row: Row | undefined): readonly number[] {
  const blocks = String(row?.blocks).split(',').map(Number)
  if (blocks.length !== STRIPES) throw new Error(`the table of stripes does not contain ${STRIPES} rows`)
  return blocks
}

/** Returns the block that contains `revision`. */
export function blockOf(revision: number): number {
  return Math.floor(revision / REVISIONS_PER_TRANSACTION)
}

/** Returns the first revision after `block`. */
export function revisionAfter(block: number): number {
  return (block + 1) * REVISIONS_PER_TRANSACTION
}

/** The stripe that a process writes to. Processes may share a stripe, but then their concurrent batches conflict. */
export class Stripe {
  id = Math.floor(Math.random() * STRIPES)
  /** The blocks of all stripes, as read before the latest batch. */
  blocks: readonly number[] = []

  /** Returns this stripe's first block above both `block` and `blocks`. No two stripes have a block in common. */
  blockAbove(block: number): number {
    const lowest = Math.max(block, ...this.blocks) + 1
    return lowest + ((this.id - (lowest % STRIPES) + STRIPES) % STRIPES)
  }

  /** Switches to one of the stripes with the lowest blocks, which are the least likely to be in use. */
  move(): void {
    const limit = this.blocks.toSorted((a, b) => a - b)[STRIPES / 4] ?? 0
    const idle = this.blocks.flatMap((block, id) => (block <= limit ? [id] : []))
    this.id = idle[Math.floor(Math.random() * idle.length)] ?? this.id
  }
}
