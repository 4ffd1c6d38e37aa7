import type { Bounds } from './bounds.ts'
import { IDS, RENAMINGS, type Renaming } from './names.ts'
import type { Spent } from './spent.ts'

/**
 * Finds the ways to permute the node ids without changing how a state behaves. Such a permutation is called a renaming.
 * If two states differ only by a valid renaming, only one of them needs to be explored.
 *
 * Ids matter only because they break ties between ballots with the same counter. If candidate A has a lower id than
 * candidate B, it must therefore still have the lower id after the renaming. A candidate is any node that has stood for
 * election or may still do so within the search bounds. Other nodes can be renamed freely.
 *
 * Real nodes also use ids to choose which peer to sync from next, but the explorer does not model that (see `main.ts`).
 */
export class Symmetry {
  readonly #bounds: Bounds
  readonly #duringElections: readonly number[]
  /**
   * The renamings that are valid once the bounds allow no more elections. The array index is a bit set of the nodes
   * that have stood for election.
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

  /**
   * Returns the permutations of node names that turn a state into an equivalent one, as indexes into `RENAMINGS`. The
   * identity permutation is always included.
   */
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
