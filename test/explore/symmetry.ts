import type { Bounds } from './bounds.ts'
import { IDS, RENAMINGS, type Renaming } from './names.ts'
import type { Spent } from './spent.ts'

/**
 * Finds the permutations of node ids ("renamings") that do not affect the protocol's behavior. If two states differ
 * only by a renaming, it is enough to explore one of them.
 *
 * Ids break ties between ballots, so a renaming must keep the candidates in the same order. A candidate is any node
 * that has stood for election or may still do so. The other nodes can be renamed freely.
 *
 * Real nodes also use ids to choose a peer to sync from, but the explorer does not model that (see `main.ts`).
 */
export class Symmetry {
  readonly #bounds: Bounds
  readonly #duringElections: readonly number[]
  /**
   * The permutations of node ids that are allowed once no more elections can start. Maps a bitmask of the nodes that
   * have stood for election to a list of indexes into `RENAMINGS`.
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
    this.#afterElections = Array.from({ length: 1 << IDS.length }, (_, candidateBits) => {
      const owners = IDS.map((_, index) => index).filter((index) => (candidateBits & (1 << index)) !== 0)
      return select((renaming) => isAscending(owners.map((index) => renaming[index] ?? 0)))
    })
  }

  /**
   * Returns the permutations of node names that turn a state into an equivalent one, as indexes into `RENAMINGS`. The
   * identity permutation is always included.
   */
  renamings({ ballots, candidateBits }: Spent): readonly number[] {
    return ballots < this.#bounds.ballots ? this.#duringElections : (this.#afterElections[candidateBits] ?? [0])
  }
}

function select(isSound: (renaming: Renaming) => boolean): number[] {
  return RENAMINGS.flatMap((renaming, number) => (isSound(renaming) ? [number] : []))
}

function isAscending(numbers: readonly number[]): boolean {
  return numbers.every((number, index) => index === 0 || (numbers[index - 1] ?? 0) < number)
}
