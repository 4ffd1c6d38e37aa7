import fc from 'fast-check'

/** Supplies the random choices for a test case generator. Each choice is an integer, and 0 is the simplest option. */
export class Choices {
  readonly #next: (bound: number) => number

  /** `next` returns a number in [0, `bound`). */
  constructor(next: (bound: number) => number) {
    this.#next = next
  }

  below(bound: number): number {
    return this.#next(bound)
  }

  /** Returns true with the given probability in percent. Shrinks to false. */
  chance(percent: number): boolean {
    return this.#next(100) >= 100 - percent
  }

  pick<T>(items: readonly T[]): T {
    return items[this.#next(items.length)] as T
  }

  /** Generates between 0 and `most` items, biased towards fewer. */
  list<T>(most: number, one: () => T): T[] {
    const count = Math.min(this.#next(most + 1), this.#next(most + 1))
    return Array.from({ length: count }, one)
  }
}

/**
 * Wraps the generator `make` in a fast-check arbitrary. A value is shrunk by rerunning `make` with fewer and simpler
 * random choices. This is far cheaper than composing one arbitrary for each part of the value, and it can shrink
 * several parts together.
 */
export function arbitraryFrom<T>(make: (choices: Choices) => T): fc.Arbitrary<T> {
  return new ChoicesArbitrary(make)
}

class ChoicesArbitrary<T> extends fc.Arbitrary<T> {
  readonly #make: (choices: Choices) => T

  constructor(make: (choices: Choices) => T) {
    super()
    this.#make = make
  }

  override generate(random: fc.Random): fc.Value<T> {
    const taken: number[] = []
    const value = this.#make(
      new Choices((bound) => {
        const number = random.nextInt(0, bound - 1)
        taken.push(number)
        return number
      }),
    )
    return new fc.Value(value, { taken, left: SHRINKS_MAX } satisfies Shrinkable)
  }

  override canShrinkWithoutContext(_value: unknown): _value is T {
    return false
  }

  override shrink(_value: T, context: unknown): fc.Stream<fc.Value<T>> {
    if (!isShrinkable(context)) return fc.Stream.nil()
    return fc.stream(this.#shrinkValues(context))
  }

  *#shrinkValues({ taken, left }: Shrinkable): IterableIterator<fc.Value<T>> {
    let more = left
    for (const decisions of shrinkCandidates(taken)) {
      if (more === 0) return
      more -= 1
      yield this.#replay(decisions, taken, more)
    }
  }

  /**
   * Reruns the generator with `decisions` in place of random choices. If they run out, every further choice is 0, the
   * simplest option.
   */
  #replay(decisions: readonly number[], before: readonly number[], left: number): fc.Value<T> {
    const taken: number[] = []
    const value = this.#make(
      new Choices((bound) => {
        const number = Math.min(decisions[taken.length] ?? 0, bound - 1)
        taken.push(number)
        return number
      }),
    )
    while (taken.length > 0 && taken.at(-1) === 0) taken.pop()
    // Allow further shrinking only if the new choices are simpler than the old ones. Otherwise we could loop forever.
    return new fc.Value(value, isSmaller(taken, before) ? ({ taken, left } satisfies Shrinkable) : undefined)
  }
}

/**
 * The maximum number of shrink attempts. Without a limit, the test could time out before reporting the failing seed.
 */
const SHRINKS_MAX = 3_000

interface Shrinkable {
  readonly taken: readonly number[]
  /** The number of shrink attempts remaining. */
  readonly left: number
}

function isShrinkable(context: unknown): context is Shrinkable {
  return typeof context === 'object' && context !== null && 'taken' in context
}

/**
 * Yields simpler variants of `taken`, the list of random choices that produced a value. First we remove runs of
 * choices, starting with the longest. Then we make individual choices smaller.
 */
function* shrinkCandidates(taken: readonly number[]): IterableIterator<readonly number[]> {
  for (let size = taken.length; size >= 1; size = Math.floor(size / 2)) {
    for (let start = taken.length - size; start >= 0; start -= size) {
      yield [...taken.slice(0, start), ...taken.slice(start + size)]
    }
  }
  for (let at = 0; at < taken.length; at += 1) {
    const number = taken[at] ?? 0
    if (number > 0) yield taken.with(at, 0)
    if (number > 1) yield taken.with(at, Math.floor(number / 2))
    if (number > 2) yield taken.with(at, number - 1)
  }
}

function isSmaller(a: readonly number[], b: readonly number[]): boolean {
  if (a.length !== b.length) return a.length < b.length
  for (let at = 0; at < a.length; at += 1) if (a[at] !== b[at]) return (a[at] ?? 0) < (b[at] ?? 0)
  return false
}
