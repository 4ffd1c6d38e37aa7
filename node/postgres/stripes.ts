import type { Row } from './connection.ts'
import { STRIPED_REVISIONS, STRIPES } from './statements.ts'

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
  return Math.floor(revision / STRIPED_REVISIONS)
}

/** Returns the first revision after `block`. */
export function revisionAfter(block: number): number {
  return (block + 1) * STRIPED_REVISIONS
}

/** Returns the first block of `stripe` above `block`. No two stripes have a block in common. */
export function blockAbove(block: number, stripe: number): number {
  return block + STRIPES - ((block + STRIPES - stripe) % STRIPES)
}

/** Reserved for batches that take turns. They never overlap, and together they keep the stripe from becoming idle. */
export const TURN_STRIPE = 0

/** The stripe that a process writes to. Processes may share a stripe, but then their concurrent batches conflict. */
export class Stripe {
  id = 1 + Math.floor(Math.random() * (STRIPES - 1))
  /** The blocks of all stripes, as read before the latest batch. */
  blocks: readonly number[] = []

  /** Whether the write with this revision committed after `blocks` were read. */
  hasMissed(revision: number): boolean {
    const block = blockOf(revision)
    return block > (this.blocks[block % STRIPES] ?? block)
  }

  /**
   * Call this after a conflict, with the current blocks. If another process has changed the stripe, returns true and
   * switches to one of the lowest stripes, which are the least likely to be in use.
   */
  moveIfChanged(blocks: readonly number[]): boolean {
    if (blocks[this.id] === this.blocks[this.id]) return false
    const limit = blocks.toSorted((a, b) => a - b)[STRIPES / 4] ?? 0
    const idle = blocks.flatMap((block, id) => (block <= limit && id !== TURN_STRIPE ? [id] : []))
    this.id = idle[Math.floor(Math.random() * idle.length)] ?? this.id
    return true
  }
}
