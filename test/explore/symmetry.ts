import type { Bounds } from './bounds.ts'
import { IDS, RENAMINGS, type Renaming } from './names.ts'
import type { Spent } from './spent.ts'

/**
 * Determines the renamings of nodes that turn a state into one with the same behaviour, so that only one of these
 * states must be explored.
 *
 * Nodes differ only in their ids. Ids matter in two places: they order ballots with the same counter, and they decide
 * which node is asked next (which does not happen here; see `main.ts`). So a renaming is valid if it preserves the
 * order of all nodes that own a ballot or may still get one. Nodes that may not become candidates can be renamed
 * freely. Once no candidacy is left, the same applies to all nodes that were never candidates, and of the others only
 * the order must be preserved.
 */
export class Symmetry {
  readonly #bounds: Bounds
  readonly #duringElections: readonly number[]
  /** The valid renamings once no candidacy is left, indexed by the bit set of nodes that have been candidates. */
  readonly #afterwards: readonly (readonly number[])[]

  constructor(bounds: Bounds) {
    this.#bounds = bounds
    // A membership change breaks the symmetry between nodes.
    if (bounds.change !== '') {
      this.#duringElections = [0]
      this.#afterwards = []
      return
    }
    const candidates = IDS.map((_, index) => index).slice(0, bounds.proposers)
    this.#duringElections = select((renaming) => candidates.every((index) => renaming[index] === index))
    this.#afterwards = Array.from({ length: 1 << IDS.length }, (_, stood) => {
      const owners = IDS.map((_, index) => index).filter((index) => (stood & (1 << index)) !== 0)
      return select((renaming) => isAscending(owners.map((index) => renaming[index] ?? 0)))
    })
  }

  /** The indexes of the valid renamings. The identity is always included. */
  renamings({ ballots, stood }: Spent): readonly number[] {
    return ballots < this.#bounds.ballots ? this.#duringElections : (this.#afterwards[stood] ?? [0])
  }
}

function select(isSound: (renaming: Renaming) => boolean): number[] {
  return RENAMINGS.flatMap((renaming, number) => (isSound(renaming) ? [number] : []))
}

function isAscending(numbers: readonly number[]): boolean {
  return numbers.every((number, index) => index === 0 || (numbers[index - 1] ?? 0) < number)
}
