import type { Kind } from './actions.ts'
import type { Bounds } from './bounds.ts'

/** Counts the ballots, crashes and other actions in a run, so that the explorer can enforce `Bounds`. */
export interface Spent {
  readonly ballots: number
  readonly crashes: number
  readonly reads: number
  readonly syncs: number
  readonly collects: number
  /**
   * The highest slot whose results a client may have seen, used to detect stale reads. Once no more reads are allowed,
   * the value no longer matters and is reset to 0.
   */
  readonly answered: number
  /** A bit set of the nodes that have ever been candidates. */
  readonly candidateBits: number
}

export const NOTHING_SPENT: Spent = {
  ballots: 0,
  crashes: 0,
  reads: 0,
  syncs: 0,
  collects: 0,
  answered: 0,
  candidateBits: 0,
}

/**
 * Charges one action to the run's budget. Returns an updated copy of `spent`, or the original if nothing changes.
 * `answered` is the highest slot whose results a client may have seen.
 */
export function spend(spent: Spent, kind: Kind, node: number, answered: number, bounds: Bounds): Spent {
  const { ballots, crashes, reads, syncs, collects, candidateBits } = spent
  const highestAnswered = reads < bounds.reads ? Math.max(spent.answered, answered) : 0
  switch (kind) {
    case 'stand':
      return { ...spent, ballots: ballots + 1, candidateBits: candidateBits | (1 << node) }
    case 'crash':
      return { ...spent, crashes: crashes + 1 }
    case 'read':
      return { ...spent, reads: reads + 1, answered: reads + 1 < bounds.reads ? spent.answered : 0 }
    case 'catchUp':
      return { ...spent, syncs: syncs + 1 }
    case 'collect':
      return { ...spent, collects: collects + 1 }
    case 'deliver':
    case 'persist':
    case 'propose':
    case 'tick':
      return highestAnswered === spent.answered ? spent : { ...spent, answered: highestAnswered }
    default:
      return kind satisfies never
  }
}

const FIELD_BITS = 5
const CANDIDATE_BITS = 3

/** Packs a `Spent` into 32 bits. The top field, `collects`, has room for only four bits. */
export function pack({ ballots, crashes, reads, syncs, collects, answered, candidateBits }: Spent): number {
  let packed = collects
  for (const field of [ballots, crashes, reads, syncs, answered]) packed = (packed << FIELD_BITS) | field
  return (packed << CANDIDATE_BITS) | candidateBits
}

export function unpack(packed: number): Spent {
  const field = (place: number) => (packed >>> (CANDIDATE_BITS + place * FIELD_BITS)) & ((1 << FIELD_BITS) - 1)
  return {
    collects: field(5),
    ballots: field(4),
    crashes: field(3),
    reads: field(2),
    syncs: field(1),
    answered: field(0),
    candidateBits: packed & ((1 << CANDIDATE_BITS) - 1),
  }
}

/**
 * The kinds of action that the bounds still allow. The explorer uses this to ignore irrelevant differences between
 * states. For example, once no more ballots can start, the nodes' ballot counters no longer matter.
 */
export interface AllowedActions {
  readonly ballots: boolean
  readonly reads: boolean
  readonly syncs: boolean
  /** Whether votes are sent to all members. */
  readonly votes: boolean
}

export function ahead(spent: Spent, bounds: Bounds): AllowedActions {
  return {
    ballots: spent.ballots < bounds.ballots,
    reads: spent.reads < bounds.reads,
    syncs: spent.syncs < bounds.syncs,
    votes: bounds.votesToAll,
  }
}
