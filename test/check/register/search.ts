import { ABSENT, type Access, apply, type State } from './steps.ts'

export type SearchResult =
  | { readonly type: 'linearizable' }
  /** No valid order exists. `stuck` is the access that blocked the search at its furthest point. */
  | { readonly type: 'impossible'; readonly stuck: Access; readonly state: State }
  /** The search reached its step limit without a result. */
  | { readonly type: 'exhausted' }

/**
 * Searches for a linearization of one register's accesses. Each access must take effect between its invocation and its
 * completion. `accesses` must be in invocation order. The search takes at most `stepsMax` steps.
 *
 * Uses Wing and Gong's algorithm (1993), with memoization of visited configurations (Lowe 2017). A configuration
 * consists of the register's value and the set of applied accesses. A read-only access that matches the current value
 * is applied immediately, because doing so never rules out a valid order.
 */
export function linearize(accesses: readonly Access[], stepsMax: number): SearchResult {
  return new Linearization(accesses).search(stepsMax)
}

/** One search step, with the information needed to undo it when backtracking. */
interface Decision {
  readonly access: number
  readonly before: State
  readonly absorbed: readonly number[]
  /** The alternative accesses to try when backtracking, with the most promising one last. */
  readonly others: number[]
}

class Linearization {
  readonly #accesses: readonly Access[]
  readonly #knownCount: number
  /**
   * The known-outcome accesses that remain to be applied, in invocation order. The two arrays form a circular doubly
   * linked list, with an extra element at the end as its sentinel.
   */
  readonly #next: Int32Array
  readonly #previous: Int32Array
  readonly #unknown: readonly Access[]
  /** For each access in `#unknown`, 1 if the search has applied it and 0 otherwise. */
  readonly #used: Uint8Array
  readonly #visited = new Set<string>()
  #state: State = ABSENT
  #left: number
  #fewestLeft: number
  #stuck: { readonly access: Access; readonly state: State } | undefined

  constructor(all: readonly Access[]) {
    const definite = all.filter(({ isUnknown }) => !isUnknown)
    this.#unknown = usefulUnknown(all)
    this.#accesses = definite
    this.#knownCount = definite.length
    this.#next = new Int32Array(definite.length + 1)
    this.#previous = new Int32Array(definite.length + 1)
    for (let place = 0; place <= definite.length; place += 1) {
      this.#next[place] = (place + 1) % (definite.length + 1)
      this.#previous[place] = (place + definite.length) % (definite.length + 1)
    }
    this.#used = new Uint8Array(this.#unknown.length)
    this.#left = definite.length
    this.#fewestLeft = definite.length + 1
  }

  search(stepsMax: number): SearchResult {
    const decisions: Decision[] = []
    let absorbed = this.#applyMatchingReads()
    let choices = this.#choices()
    let steps = 0
    for (;;) {
      if (this.#left === 0) return { type: 'linearizable' }
      const choice = choices.pop()
      if (choice === undefined) {
        for (const place of absorbed.toReversed()) this.#restore(place)
        const last = decisions.pop()
        if (last === undefined) break
        this.#undo(last)
        absorbed = last.absorbed
        choices = last.others
        continue
      }
      steps += 1
      if (steps > stepsMax) return { type: 'exhausted' }
      decisions.push({ access: choice, before: this.#state, absorbed, others: choices })
      this.#do(choice)
      absorbed = this.#applyMatchingReads()
      choices = this.#isNew() ? this.#choices() : []
    }
    if (this.#stuck === undefined) throw new Error('a search that failed did not get stuck anywhere')
    return { type: 'impossible', stuck: this.#stuck.access, state: this.#stuck.state }
  }

  /**
   * Applies every read-only access that can come next and whose result agrees with the register's current value.
   * Returns the indexes of those accesses.
   */
  #applyMatchingReads(): readonly number[] {
    const absorbed: number[] = []
    for (let isDone = false; !isDone; ) {
      isDone = true
      for (const place of this.#ready()) {
        const access = this.#accesses[place]
        if (access === undefined || !access.isPure || apply(access.steps, this.#state) === undefined) continue
        this.#remove(place)
        absorbed.push(place)
        isDone = false
      }
    }
    return absorbed
  }

  /**
   * Returns the known-outcome accesses that can be applied next. An access is ready once all accesses that completed
   * before its invocation have been applied.
   */
  #ready(): number[] {
    const ready: number[] = []
    let earliestEnd = Number.POSITIVE_INFINITY
    for (let place = this.#next[this.#knownCount] ?? 0; place !== this.#knownCount; place = this.#next[place] ?? 0) {
      const operation = this.#accesses[place]?.operation
      if (operation === undefined || operation.invoked > earliestEnd) break
      earliestEnd = Math.min(earliestEnd, operation.completed)
      ready.push(place)
    }
    return ready
  }

  /**
   * Returns the indexes of the accesses that can be applied next, as a stack with the best candidate on top. Accesses
   * with a known outcome are tried first, in order of completion. Accesses with an unknown outcome are tried last.
   */
  #choices(): number[] {
    const ready = this.#ready()
    const endOf = (place: number): number => this.#accesses[place]?.operation.completed ?? 0
    ready.sort((a, b) => endOf(b) - endOf(a))
    const first = ready.at(-1)
    const urgent = first === undefined ? undefined : this.#accesses[first]
    if (urgent !== undefined && this.#left < this.#fewestLeft) {
      this.#fewestLeft = this.#left
      this.#stuck = { access: urgent, state: this.#state }
    }
    const definite = ready.filter((place) => {
      const access = this.#accesses[place]
      return access !== undefined && apply(access.steps, this.#state) !== undefined
    })
    return [...this.#unknownChoices(urgent), ...definite]
  }

  /**
   * Returns the unknown-outcome accesses that can be applied next and would change the register's value. Unconditional
   * writes of the same value are interchangeable, so we try only one of them.
   */
  #unknownChoices(urgent: Access | undefined): number[] {
    const choices: number[] = []
    const effects = new Set<State>()
    for (const [index, access] of this.#unknown.entries()) {
      if (urgent === undefined || access.operation.invoked > urgent.operation.completed) break
      if (this.#used[index] === 1) continue
      const after = apply(access.steps, this.#state)
      if (after === undefined || after === this.#state) continue
      const isPlain = access.steps.every(({ type }) => type === 'write')
      if (isPlain && effects.has(after)) continue
      if (isPlain) effects.add(after)
      choices.push(this.#knownCount + 1 + index)
    }
    return choices.reverse()
  }

  #do(choice: number): void {
    const access = choice > this.#knownCount ? this.#unknown[choice - this.#knownCount - 1] : this.#accesses[choice]
    if (access === undefined) throw new Error(`choice ${choice} of ${this.#knownCount} accesses`)
    this.#state = apply(access.steps, this.#state) ?? this.#state
    if (choice > this.#knownCount) this.#used[choice - this.#knownCount - 1] = 1
    else this.#remove(choice)
  }

  #undo({ access, before }: Decision): void {
    this.#state = before
    if (access > this.#knownCount) this.#used[access - this.#knownCount - 1] = 0
    else this.#restore(access)
  }

  #remove(place: number): void {
    const next = this.#next[place] ?? 0
    const previous = this.#previous[place] ?? 0
    this.#next[previous] = next
    this.#previous[next] = previous
    this.#left -= 1
  }

  /** Puts a removed access back into the linked list. Accesses must be restored in reverse order of removal. */
  #restore(place: number): void {
    this.#next[this.#previous[place] ?? 0] = place
    this.#previous[this.#next[place] ?? 0] = place
    this.#left += 1
  }

  /**
   * Marks the current search state as visited, and returns whether this is the first visit.
   *
   * Accesses are applied roughly in order, so we can describe a state compactly, as in "the first 100 accesses, except
   * number 97".
   */
  #isNew(): boolean {
    let name = `${this.#state}/${this.#left}/`
    for (const used of this.#used) name += used
    const appliedCount = this.#knownCount - this.#left
    let waiting = 0
    for (let place = this.#next[this.#knownCount] ?? 0; place !== this.#knownCount; place = this.#next[place] ?? 0) {
      waiting += 1
      name += `/${place}`
      // To keep `name` short, stop once we are past the last applied access.
      if (place + 1 - waiting === appliedCount) break
    }
    if (this.#visited.has(name)) return false
    this.#visited.add(name)
    return true
  }
}

/**
 * Returns the unknown-outcome accesses that could help explain the observed results. Normally a write is useful only if
 * some operation saw its value. If a compare-and-set failed, however, all writes are kept, because any value could have
 * caused that failure.
 */
function usefulUnknown(all: readonly Access[]): readonly Access[] {
  const seen = new Set<State>()
  let isAnyUseful = false
  for (const { steps } of all) {
    for (const step of steps) {
      if (step.type === 'read') seen.add(step.value)
      if (step.type !== 'swap') continue
      seen.add(step.from)
      if (step.took === false) isAnyUseful = true
    }
  }
  const isUseful = ({ steps }: Access): boolean =>
    isAnyUseful || steps.some((step) => step.type !== 'read' && seen.has(step.type === 'write' ? step.value : step.to))
  return all.filter((access) => access.isUnknown && isUseful(access))
}
