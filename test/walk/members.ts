import { type Config, type Member, type MemberChange, type NodeId, withChange } from '../../node/core/index.ts'
import type { Random } from '../support/random.ts'

const MEMBERS_MAX = 5

/** Generates random membership changes that an operator could request. */
export class MemberChangeGenerator {
  readonly #random: Random
  #count: number

  /** `count` is the number of initial members. */
  constructor(random: Random, count: number) {
    this.#random = random
    this.#count = count
  }

  /**
   * Returns `config` with a random membership change. If a change is already pending, cancels that change instead.
   * `lost` lists the members that have lost their disks. We remove those members first, to preserve a majority.
   */
  draw(config: Config, lost: readonly NodeId[]): Config {
    const { change, members } = config
    if (change !== undefined) return withChange(config, null)
    const leaving = this.#random.pick(lost.length > 0 ? lost : members.map(({ id }) => id))
    const isGrowing = members.length < MEMBERS_MAX && this.#random.chance(0.7)
    const isShrinking = members.length > 1 && (!isGrowing || this.#random.chance(0.4))
    const drawn: MemberChange = {
      add: isGrowing ? this.#next() : null,
      remove: isShrinking ? leaving : null,
      timeMs: 0,
    }
    return drawn.add === null && drawn.remove === null ? config : withChange(config, drawn)
  }

  #next(): Member {
    this.#count += 1
    return memberOf(this.#count)
  }
}

export function memberOf(number: number): Member {
  return { id: `${number}`.padStart(16, '0'), address: `10.0.0.${number}:1` }
}
