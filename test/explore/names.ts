import type { Accepted, Ballot, Config, Decree, DecreeHeader, Member, NodeId } from '../../node/core/index.ts'
import { decodeChunk, text } from '../../node/core/testing/disk.ts'
import type { Bounds } from './bounds.ts'

/** The three nodes, in the order of their ids. */
export const IDS: readonly NodeId[] = ['1', '2', '3'].map((digit) => digit.padStart(16, '0'))

const LETTERS = ['A', 'B', 'C'] as const

export const CLUSTER = 'c'

/** Returns the initial cluster configuration for the given bounds. */
export function configOf({ members, change }: Pick<Bounds, 'members' | 'change'>): Config {
  const config: Config = { cluster: CLUSTER, version: 1, members: [...members].map(memberOf) }
  const [, added, removed] = /^(?:\+([ABC]))?(?:-([ABC]))?$/.exec(change) ?? []
  if (added === undefined && removed === undefined) return config
  const add = added === undefined ? null : memberOf(added)
  return { ...config, change: { add, remove: removed === undefined ? null : memberOf(removed).id, timeMs: 0 } }
}

function memberOf(letter: string): Member {
  const index = LETTERS.indexOf(letter as 'A')
  return { id: IDS[index] ?? '', address: `10.0.0.${index + 1}:1` }
}

export function indexOf(id: NodeId): number {
  return IDS.indexOf(id)
}

/**
 * A permutation of the node names A, B and C, given as indexes. For example, `[1, 2, 0]` renames A to B, B to C, and C
 * to A.
 */
export type Renaming = readonly number[]

/** All permutations of the three node names. The first is the identity. */
export const RENAMINGS: readonly Renaming[] = [
  [0, 1, 2],
  [0, 2, 1],
  [1, 0, 2],
  [1, 2, 0],
  [2, 0, 1],
  [2, 1, 0],
]

/**
 * Formats values as short strings, for traces and for comparing states.
 *
 * Two states may be identical except that, say, nodes A and B have swapped roles. To help detect this, each instance
 * renames the nodes as it formats them.
 */
export class Names {
  readonly #letters: readonly string[]
  readonly #isIdentity: boolean

  constructor(renaming: Renaming) {
    this.#letters = renaming.map((index) => LETTERS[index] ?? '')
    this.#isIdentity = renaming.every((to, index) => to === index)
  }

  node(id: NodeId): string {
    return this.#letters[indexOf(id)] ?? '-'
  }

  /** Formats a set of nodes, sorted by their names after renaming. */
  nodes(ids: Iterable<NodeId>): string {
    return [...ids]
      .map((id) => this.node(id))
      .sort()
      .join('')
  }

  ballot({ counter, node }: Ballot): string {
    return `${counter}${this.node(node)}`
  }

  decree({ header, body }: Decree): string {
    return `${this.body(text(body))}${this.header(header)}`
  }

  /** Formats a decree's configuration, followed by the next configuration if the decree changes it. */
  header({ config, next }: Pick<DecreeHeader, 'config' | 'next'>): string {
    return `${this.config(config)}${next === undefined ? '' : ` then${this.config(next)}`}`
  }

  /**
   * Formats a configuration. Returns an empty string for the initial configuration, to keep the output short when
   * membership never changes.
   */
  config({ version, members }: Config): string {
    return version === 1 ? '' : ` v${version} ${this.nodes(members.map(({ id }) => id))}`
  }

  /** Applies the renaming to the text of a decree's body; see `bodyOf`. */
  body(body: string): string {
    return this.#isIdentity
      ? body
      : body.replace(/[ABC]/, (letter) => this.#letters[LETTERS.indexOf(letter as 'A')] ?? '')
  }

  accepted(accepted: Accepted | null): string {
    if (accepted === null) return 'nothing'
    const { ballot, slot, origin, decree } = accepted
    return `${slot}:${this.decree(decree)} in ${this.ballot(ballot)} of ${this.ballot(origin)}`
  }

  rows(chunk: Uint8Array): string {
    const { merged, rows } = decodeChunk(chunk)
    const mergedNames = merged.map(([slot, body]) => `${slot}:${this.body(body)}`)
    return [
      ...mergedNames,
      ...rows.map(([key, { slot, body }]) => `${key}@${slot}${body === null ? ' deleted' : ''}`),
    ].join()
  }
}

/** One formatter for each permutation in `RENAMINGS`. */
export const RENAMED: readonly Names[] = RENAMINGS.map((renaming) => new Names(renaming))

/** The formatter that leaves the node names unchanged. Traces use this one. */
export const NAMES = RENAMED[0] as Names

/**
 * Creates a decree body such as `1A/2`, meaning "first proposed in ballot 1A for slot 2". If `deletes` is set, the
 * decree also deletes the key written by the previous slot, and the body becomes `1A/2-1`.
 */
export function bodyOf(ballot: Ballot, slot: number, deletes: boolean): Uint8Array {
  return new TextEncoder().encode(`${NAMES.ballot(ballot)}/${slot}${deletes && slot > 1 ? `-${slot - 1}` : ''}`)
}
