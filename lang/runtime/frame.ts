import type { Type } from '../ast.ts'
import type { CallContext } from '../builtins/builtin.ts'
import type { Facts } from '../compile/check.ts'
import { exceeded, TokenError } from '../errors.ts'
import { costs, GROWTH_ADVICE, limits, PAGING_RECIPE } from '../limits.ts'
import { valueBytes } from '../size.ts'
import type { Value } from '../value.ts'
import { type Spend, spendBytes, tooDeep } from '../value-operations.ts'
import type { CostAccount } from './buffered-view.ts'
import { NullJoins } from './null-joins.ts'
import { Profiler } from './profiler.ts'
import type { ProgramView, RunOptions } from './run.ts'
import { RunNotes } from './run-notes.ts'
import { Transaction } from './transaction.ts'

/** One execution of a program: its variables, its cost and its result. */
export class Frame implements CallContext, CostAccount {
  /** The program's only access to the store. */
  readonly transaction: Transaction
  /** The variables of the innermost call, by slot. An unassigned variable is stored as undefined and reads as null. */
  variables: (Value | undefined)[]
  /**
   * The lists and maps that can be modified in place, indexed by variable slot. A value qualifies if its variable holds
   * the only reference to it. See `compile/in-place.ts`.
   */
  owned: (Value | undefined)[]
  /** The values of the program's literals. A literal's `slot` in the syntax tree is an index into this array. */
  readonly literals: readonly Value[]
  /** The parameter values, by name. Every parameter that the program uses is present. */
  readonly parameters: ReadonlyMap<string, Value>
  /** Whether the program is part of a module. Modules follow stricter rules, such as those for null operands. */
  readonly isStrict: boolean
  readonly notes = new RunNotes()
  readonly #nowMs: number
  readonly #onNow: (() => void) | undefined
  readonly caller: string | undefined
  readonly costMax: number
  readonly scanEntriesMax: number
  /**
   * Tracks strings that were concatenated with null, so that `delete scan` can reject them. For example, if `id` is
   * null, `"tenant/" + id` is just `"tenant/"`. Deleting that prefix would wipe out every tenant.
   *
   * Undefined if the program has no `delete scan`.
   */
  readonly nullJoins: NullJoins | undefined
  /**
   * Caches the last type-checked value of each argument at each call site. If a loop keeps passing the same list or
   * map, we check it only once.
   */
  checkedArguments: Map<object, { readonly value: Value; readonly checked: Value }> | undefined = undefined
  /** The value type of each key that came from a declaration (see `compile/declared-keys.ts`). */
  keyTypes: Map<string, Type> | undefined = undefined
  /** The arguments from which `key(…)` has built each string. Recorded only for the bounds of indexes (see `index-reads.ts`). */
  keyParts: Map<Value, readonly Value[]> | undefined = undefined
  /** The output of `log`, with the token index of each statement. */
  logs: { readonly at: number; readonly text: string }[] | undefined = undefined
  zones: Set<string> | undefined = undefined
  readonly profiler: Profiler | undefined
  /** The cost so far. */
  cost = 0
  /** See `RunUsage`. */
  scanned = 0
  /** The value passed to `return` or `abort`, or null if there is none. */
  value: Value = null
  /** The size of the program's result. */
  resultBytes = valueBytes(null)
  /** Whether the program ran `abort`, in which case nothing is written. */
  hasAborted = false
  readonly #uuid: (() => string) | undefined
  readonly #onProgress: (() => void) | undefined
  /** The cost at which we next check the cost limit and call `#onProgress`. */
  #checkAt: number
  /** `#checkAt`, or -1 with a profiler. The profiler then sees every charge, and other runs need no second test. */
  #slowAt: number
  /** The index of the token being executed, used as the position in error messages. */
  at: number | undefined = undefined

  /** `defers` allows a large cascading delete to finish in later transactions. See `BufferedView.deferred`. */
  constructor(
    facts: Facts,
    literals: readonly Value[],
    parameters: ReadonlyMap<string, Value>,
    view: ProgramView,
    options: RunOptions,
    defers: boolean,
  ) {
    this.variables = new Array<Value | undefined>(facts.variables.size)
    this.owned = facts.changed.size === 0 ? NONE_OWNED : []
    this.isStrict = facts.isStrict
    this.literals = literals
    this.parameters = parameters
    this.nullJoins = facts.deletesRanges ? new NullJoins() : undefined
    this.#nowMs = options.nowMs ?? 0
    this.#onNow = options.onNow
    this.scanEntriesMax = options.scanEntriesMax ?? limits.scanEntriesMax
    this.caller = options.caller
    this.#uuid = options.uuid
    this.costMax = options.costMax ?? limits.costMax
    this.#onProgress = options.onProgress
    this.profiler = options.isProfiled ? new Profiler() : undefined
    this.#checkAt = Math.min(this.costMax, PROGRESS_UNITS)
    this.#slowAt = this.profiler ? -1 : this.#checkAt
    this.transaction = new Transaction(view, this, options, defers)
  }

  get nowMs(): number {
    this.#onNow?.()
    return this.#nowMs
  }

  /** See `RunUsage`. */
  get isCostElastic(): boolean {
    return this.transaction.isCostElastic
  }

  /** Records the program's result value and whether the program aborted. */
  end(value: Value, hasAborted: boolean, at: number): void {
    this.resultBytes = valueBytes(value)
    if (this.resultBytes === Number.POSITIVE_INFINITY) throw tooDeep('the returned value', at)
    this.value = value
    this.hasAborted = hasAborted
    if (hasAborted) this.at = at
  }

  /** Cancels an abort, and returns its value. Charges for the value's size, which `end` has measured. */
  catchAbort(at: number): Value {
    const { value, resultBytes } = this
    this.end(null, false, at)
    this.step(at, costs.caught)
    spendBytes(resultBytes, this.spend)
    return value
  }

  /** Adds `units` to the cost. `at` is the index of the current source token, which is used to locate errors. */
  step(at: number, units: number = costs.step): void {
    this.at = at
    this.charge(units)
  }

  readonly spend: Spend = (units) => this.charge(units)

  /** `advice` is for bare statements. */
  charge(units: number, advice = DOES_TOO_MUCH): void {
    this.cost += units
    if (this.cost <= this.#slowAt) return
    this.profiler?.add(this.at, units)
    if (this.cost <= this.#checkAt) return
    const bound = this.costMax
    if (this.cost > bound)
      throw exceeded('costMax', `a cost of ${this.cost}`, this.cost, this.at, {
        bound,
        advice: this.isStrict ? MODULE_DOES_TOO_MUCH : advice,
      })
    this.#checkAt = Math.min(bound, this.cost + PROGRESS_UNITS)
    if (this.profiler === undefined) this.#slowAt = this.#checkAt
    this.#onProgress?.()
  }

  log(at: number, format: () => string): void {
    this.logs ??= []
    const room = limits.logLinesMax - this.logs.length
    if (room >= 0) this.logs.push({ at, text: room > 0 ? format() : '… further lines are omitted' })
  }

  uuid(): string {
    if (this.#uuid === undefined) throw new TokenError('invalid_argument', 'uuid() is not available here', this.at)
    return this.#uuid()
  }
}

/** The interval between calls to `onProgress`, in cost units. */
const PROGRESS_UNITS = 4_000

const MODULE_DOES_TOO_MUCH = `: --profile shows what costs most; split it up, ${GROWTH_ADVICE}`
const DOES_TOO_MUCH = `: the program does too much (--profile shows where); split it into several transactions; see ${PAGING_RECIPE}`

/** A shared, empty `Frame.owned`. It saves an allocation for programs that modify nothing in place. */
const NONE_OWNED: (Value | undefined)[] = []
