import type { Ballot, Config, DecreeHeader, NodeId } from '../../node/core/index.ts'
import { Invariants } from '../walk/invariants.ts'
import { type Hash, hashOf } from './hash.ts'
import { NAMES, type Names, RENAMED } from './names.ts'

/** A durable vote. */
export interface Vote {
  readonly node: NodeId
  readonly ballot: Ballot
  readonly slot: number
  readonly body: string
  readonly header: DecreeHeader
}

/** All votes cast so far, and the decrees that have been chosen as a result. */
export interface History {
  readonly number: number
  readonly votes: readonly Vote[]
  readonly invariants: Invariants
  /** For each chosen slot, the ballot in which it was chosen. */
  readonly chosenIn: ReadonlyMap<number, Ballot>
  /** One hash per permutation of the node names (`RENAMINGS`), to recognize states that differ only in naming. */
  readonly hashes: readonly Hash[]
}

/**
 * Stores one copy of each distinct `History`.
 *
 * A node remembers only its latest vote, but its earlier votes still count toward choosing a decree. Each explored
 * state therefore includes a history of all votes. Two histories count as equal if they differ only in who voted for a
 * decree that is already chosen.
 */
export class Histories {
  readonly #all: History[] = []
  readonly #byText = new Map<string, History>()
  readonly #next = new Map<string, History>()
  readonly #config: Config

  /** @param config the initial configuration */
  constructor(config: Config) {
    this.#config = config
    this.#intern([])
  }

  get size(): number {
    return this.#all.length
  }

  at(number: number): History {
    return this.#all[number] as History
  }

  /** Returns `history` extended with `vote`. Throws a `Violation` if the vote breaks a Paxos invariant. */
  add(history: History, vote: Vote): History {
    const key = `${history.number} ${voteText(vote, NAMES)}`
    const known = this.#next.get(key)
    if (known !== undefined) return known
    const next = this.#intern([...history.votes, vote])
    this.#next.set(key, next)
    return next
  }

  #intern(votes: readonly Vote[]): History {
    const invariants = new Invariants(this.#config)
    const chosenIn = new Map<number, Ballot>()
    for (const { node, ballot, slot, body, header } of votes) {
      invariants.voted(node, ballot, slot, body, header)
      if (invariants.chosen.has(slot) && !chosenIn.has(slot)) chosenIn.set(slot, ballot)
    }
    const draft = { number: this.#all.length, votes, invariants, chosenIn }
    const [text = '', ...others] = RENAMED.map((names) => historyText(draft, names))
    const known = this.#byText.get(text)
    if (known !== undefined) return known
    const history = { ...draft, hashes: [text, ...others].map(hashOf) }
    this.#all.push(history)
    this.#byText.set(text, history)
    return history
  }
}

function voteText({ node, ...vote }: Vote, names: Names): string {
  return `${names.node(node)} ${proposalText(vote, names)}`
}

function proposalText({ ballot, slot, body, header }: Omit<Vote, 'node'>, names: Names): string {
  return `${names.ballot(ballot)} ${slot}:${names.body(body)}${names.header(header)}`
}

function historyText({ votes, invariants, chosenIn }: Omit<History, 'hashes'>, names: Names): string {
  const lines = votes.map((vote) => {
    const isChosen = invariants.chosen.get(vote.slot) === vote.body
    return isChosen ? `* ${proposalText(vote, names)}` : voteText(vote, names)
  })
  for (const [slot, ballot] of chosenIn) lines.push(`${slot} chosen in ${names.ballot(ballot)}`)
  return `history ${[...new Set(lines)].sort().join()}`
}
