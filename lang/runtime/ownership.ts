import { TokenError } from '../errors.ts'
import type { ProgramView, Written } from './run.ts'

/** Which keys own others, in one execution of a program. A key is deleted together with its owner. */
export class Ownership {
  readonly #view: ProgramView
  readonly #ownerOf: (key: string) => string | undefined
  /** The keys that this execution has given to each owner. Some may have another one by now. */
  readonly #given = new Map<string, Set<string>>()

  /** `ownerOf`: the present owner of a key. */
  constructor(view: ProgramView, ownerOf: (key: string) => string | undefined) {
    this.#view = view
    this.#ownerOf = ownerOf
  }

  /** The key is about to be written with this owner, whose `entry` is given. Throws a TokenError if that cannot be. */
  add(owner: string, entry: Pick<Written, 'value' | 'owner'> | undefined, key: string, at: number): void {
    const [own, owned] = [JSON.stringify(owner), JSON.stringify(key)]
    if (entry === undefined || entry.value === null) {
      const advice = TIME.test(owner) ? `; for a time, write ttl ${owner}, without quotes` : ''
      throw new TokenError('invalid_argument', `there is no key ${own} that could own ${owned}${advice}`, at)
    }
    // Otherwise deleting one key could take any number of steps.
    if (owner === key || entry.owner !== undefined) {
      throw new TokenError('invalid_argument', `${own} cannot own ${owned}: it is owned itself`, at)
    }
    for (const _ of this.of(key)) {
      throw new TokenError('invalid_argument', `${owned} owns keys, so it cannot be owned`, at)
    }
    const given = this.#given.get(owner)
    if (given === undefined) this.#given.set(owner, new Set([key]))
    else given.add(key)
  }

  /** The keys that it owns now, read lazily, because there may be very many. Some may come twice. */
  *of(owner: string): Iterable<string> {
    for (const key of this.candidates(owner)) if (this.#ownerOf(key) === owner) yield key
  }

  /** Like `of`, but without reading any entry, so the result may include keys that the owner has lost. */
  *candidates(owner: string): Iterable<string> {
    yield* this.#view.owned?.(owner) ?? []
    yield* this.#given.get(owner) ?? []
  }
}

const TIME = /^\d+(ms|s|m|h|d)?$/
