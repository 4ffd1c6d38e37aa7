import type { Bounds } from './bounds.ts'
import { IDS, RENAMINGS, type Renaming } from './names.ts'
import type { Spent } from './spent.ts'

/**
 * Determines which permutations of the node names (renamings) turn a state into an equivalent one. Only one state from
 * each equivalent group needs to be explored.
 *
 * Nodes differ only in their ids. Ids break ties between ballots with the same counter. They also determine the next
 * sync source to try, but the explorer does not model that (see `main.ts`). A renaming is therefore valid if it
 * preserves the order of all nodes that own a ballot or may still open one. All other nodes can be renamed freely. Once
 * the bounds allow no more elections, only the former candidates need to keep their relative order.
 */
export class Symmetry {
  readonly #bounds: Bounds
  readonly #duringElections: readonly number[]
  /**
   * The renamings that are valid once the bounds allow no more elections, indexed by the bit set of former candidates.
   */
  readonly #afterElections: readonly (readonly number[])[]

  constructor(bounds: Bounds) {
    this.#bounds = bounds
    // A membership change breaks the symmetry between nodes.
    if (bounds.change !== '') {
      this.#duringElections = [0]
      this.#afterElections = []
      return
    }
    const candidates = IDS.map((_, index) => index).slice(0, bounds.proposers)
    this.#duringElections = select((renaming) => candidates.every((index) => renaming[index] === index))
    this.#afterElections = Array.from({ length: 1 << IDS.length }, (_, stood) => {
      const owners = IDS.map((_, index) => index).filter((index) => (stood & (1 << index)) !== 0)
      return select((renaming) => isAscending(owners.map((index) => renaming[index] ?? 0)))
    })
  }

  /** Returns the renamings that are valid in a state, as indexes into `RENAMINGS`. The identity is always included. */
  renamings({ ballots, stood }: Spent): readonly number[] {
    return ballots < this.#bounds.ballots ? this.#duringElections : (this.#afterElections[stood] ?? [0])
  }
}

function select(isSound: (renaming: Renaming) => boolean): number[] {
  return RENAMINGS.flatMap((renaming, number) => (isSound(renaming) ? [number] : []))
}

function isAscending(numbers: readonly number[]): boolean {
  return numbers.every((number, index) => index === 0 || (numbers[index - 1] ?? 0) < number)
}
