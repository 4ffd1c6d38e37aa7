import type {
  Block,
  CallExpression,
  Comprehension,
  Declaration,
  Expression,
  For,
  Get,
  Path,
  Statement,
  Step,
  Try,
  Type,
} from '../ast.ts'
import { hasZone, ZONED_WEIGHT_MAX } from '../builtins/weights.ts'
import { isInPlaceCall } from '../compile/in-place.ts'
import { boundValues, calledIndex } from '../indexes/definition.ts'
import { costs, limits } from '../limits.ts'
import type { CheckedProgram } from '../module/check.ts'
import type { Value } from '../value.ts'
import { assignedNames } from '../walk.ts'

/**
 * What the cost of a program depends on, apart from its text.
 * - `values`: larger values cost more to read, write, build and compare.
 * - `loop`: the body of a `for` or a list comprehension is charged once per element.
 * - `scan`: each scanned entry is charged.
 */
export type CostReason = 'values' | 'loop' | 'scan'

/** The cost range of a program, in the same units as `limits.costMax`. */
export interface CostEstimate {
  /** The minimum cost of an execution that succeeds. */
  readonly least: number
  /** The maximum cost, excluding charges that depend on value sizes. Null if the cost depends on loops or scans. */
  readonly most: number | null
  readonly dependsOn: readonly CostReason[]
}

/** Estimates the cost of a program from its text. */
export function estimateCost(body: Block, literals: readonly Value[]): CostEstimate {
  const estimator = new Estimator(literals, false)
  const estimate = estimator.program(body)
  return estimator.hasNonLiteralGets ? new Estimator(literals, true).program(body) : estimate
}

/** Combines the estimates of several programs into one range that covers whichever program is run. */
export function costOfAny(estimates: readonly CostEstimate[]): CostEstimate {
  const most = Math.max(0, ...estimates.map(({ most }) => most ?? Number.POSITIVE_INFINITY))
  return {
    least: Math.min(most, ...estimates.map(({ least }) => least)),
    most: Number.isFinite(most) ? most : null,
    dependsOn: REASON_ORDER.filter((reason) => estimates.some(({ dependsOn }) => dependsOn.includes(reason))),
  }
}

/**
 * Estimates the costs of a module's programs. Each callee is analyzed only once, even if it is called from many places.
 */
export class ModuleCosts {
  readonly #programs: ReadonlyMap<string, CheckedProgram>
  readonly #literals: readonly Value[]
  readonly #callees = new Map<string, Callee>()
  readonly keys: CheckedProgram['keys']
  readonly indexes: CheckedProgram['indexes']

  constructor(programs: readonly CheckedProgram[], literals: readonly Value[]) {
    this.keys = programs[0]?.keys ?? new Map()
    this.indexes = programs[0]?.indexes ?? new Map()
    this.#programs = new Map(programs.map((program) => [program.declaration.name, program]))
    this.#literals = literals
  }

  /** Estimates the cost of running a program as the entry point of a transaction. */
  estimate(declaration: Declaration): CostEstimate {
    return new Estimator(this.#literals, true, this).entry(declaration)
  }

  /** The cost of a program when another program calls it. Undefined if the module has no program of this name. */
  callee(name: string): Callee | undefined {
    const program = this.#programs.get(name)
    if (program === undefined) return undefined
    const callee = this.#callees.get(name) ?? new Estimator(this.#literals, true, this).callee(program)
    this.#callees.set(name, callee)
    return callee
  }
}

interface Callee extends CostEstimate {
  /** The cost of creating the callee's variables. */
  readonly setup: number
  readonly canAbort: boolean
  readonly writes: number
}

/** The cost range of an expression or a sequence of statements. */
interface Cost {
  /** The minimum cost of reaching the end of the code. Infinity if the code always returns or aborts. */
  readonly least: number
  readonly most: number
  /** The minimum cost of a path that returns or aborts. Absent or Infinity if there is no such path. */
  readonly ends?: number
}

/** The most that checking a small value against `type` can cost (see `conform`). */
function checkCost(type: Type | null | undefined): number {
  return !type || type.kind === 'any' ? 0 : costs.step
}

class Estimator {
  readonly #literals: readonly Value[]
  readonly #isPlain: boolean
  readonly #module: ModuleCosts | undefined
  readonly #reasons = new Set<CostReason>()
  /**
   * The keys that the program names directly, as in `get "a"` or `get $key`. Each key costs a read even if its `get` is
   * never reached, because the response includes the key's value by default.
   */
  readonly #readSetKeys = new Set<string>()
  /**
   * The key accesses that have definitely happened by this point in the program. Every access is recorded as `touch
   * <key>`. A `get` is also recorded as `get <key>`.
   */
  #certainAccesses = new Set<string>()
  /** The keys that a `get` may already have read at this point in the program. */
  #possiblyRead = new Set<string>()
  /** The keys whose entries may already have been fetched by any operation, including a write. */
  readonly #touched = new Set<string>()
  #variableTypes: Declaration['variables'] = new Map()
  #hasAbort = false
  /** How many of the calls analyzed so far can abort the transaction. */
  #abortingCalls = 0
  /** The number of writes analyzed so far, including those of callees. */
  #writes = 0
  /** Whether the program has a `get` whose key is not a literal. */
  hasNonLiteralGets = false

  /**
   * `isPlain` selects a more conservative estimate of the minimum cost, and must be true if any `get` has a non-literal
   * key. For example, `get $key` and `get "a"` may refer to the same key, and the normal estimate would then count a
   * read twice.
   */
  constructor(literals: readonly Value[], isPlain: boolean, module?: ModuleCosts) {
    this.#module = module
    this.#literals = literals
    this.#isPlain = isPlain
  }

  program(body: Block): CostEstimate {
    const way = this.#block(body)
    const literalReadsCost = [...this.#readSetKeys].filter((name) => !name.startsWith('$')).length * costs.get
    const path = Math.min(way.least, way.ends ?? NEVER)
    const least = this.#isPlain ? Math.max(path, literalReadsCost) : path + literalReadsCost
    const most = way.most + this.#readSetKeys.size * costs.get
    const dependsOn = REASON_ORDER.filter((reason) => this.#reasons.has(reason))
    return { least, most: Number.isFinite(most) ? most : null, dependsOn }
  }

  entry({ parameters, result, variables, body }: Declaration): CostEstimate {
    // Arguments and results are type-checked element by element, so the cost depends on their size.
    if (parameters.length > 0 || result !== null) this.#reasons.add('values')
    this.#variableTypes = variables
    const estimate = this.program(body)
    // A result can be checked twice: by `return`, and again when the transaction finishes.
    const checks = parameters.reduce((sum, { type }) => sum + checkCost(type), 2 * checkCost(result))
    return { ...estimate, most: estimate.most === null ? null : estimate.most + checks }
  }

  callee({ declaration, facts }: CheckedProgram): Callee {
    // The calling program may already have accessed any key, which would make a write to that key cheaper.
    this.#touch(null)
    const setup = Math.floor((facts.variables.size + facts.localCount) / costs.variablesPerUnit)
    return {
      ...this.entry(declaration),
      setup,
      writes: this.#writes,
      canAbort: this.#hasAbort || this.#abortingCalls > 0,
    }
  }

  #block(block: Block): Cost {
    let least = 0
    let most = 0
    let ends = NEVER
    for (const statement of block) {
      const abortingCalls = this.#abortingCalls
      const way = this.#statement(statement)
      // If this statement calls a program that can abort, the transaction may end here.
      if (this.#abortingCalls > abortingCalls) ends = Math.min(ends, least + costs.step)
      ends = Math.min(ends, least + (way.ends ?? NEVER))
      least += way.least
      most += way.most
    }
    return { least, most, ends }
  }

  #statement(statement: Statement): Cost {
    switch (statement.type) {
      case 'getStatement':
        return sumCosts(costs.step, this.#expression(statement.get))
      case 'callStatement':
        return sumCosts(costs.step, this.#call(statement.call))
      case 'put': {
        const parts = [statement.key, statement.value, statement.ttl]
        return sumCosts(costs.step, ...this.#all(parts), this.#write(statement.key), this.#keyChecks(1))
      }
      case 'delete': {
        const key = this.#expression(statement.key)
        // For `delete scan`, the cost of the scan already includes `costs.step` and the cost of reading the entries.
        return statement.key.type === 'scan' ? key : sumCosts(costs.step, key, this.#write(statement.key))
      }
      case 'assignment': {
        const { steps, operator, value } = statement
        if (steps.length > 0 || operator !== '=' || statement.declared !== undefined) this.#reasons.add('values')
        const own = costs.step * (1 + steps.length + (operator === '=' ? 0 : 1))
        const { least, most } = sumCosts(own, ...this.#indexes(steps), this.#expression(value))
        // `x = f(x, …)` is cheaper if it can update `x` in place. For the minimum, assume that it can.
        return {
          least: least - (isInPlaceCall(statement) ? costs.call - costs.step : 0),
          most: most + checkCost(this.#variableTypes.get(statement.name)),
        }
      }
      case 'break':
      case 'continue':
        return sumCosts(costs.step)
      case 'if':
        return this.#branches(
          statement.branches,
          ({ body }) => this.#block(body),
          () => this.#block(statement.otherwise),
        )
      case 'for':
        return this.#for(statement)
      case 'try':
        return this.#try(statement)
      case 'return':
      case 'abort': {
        this.#hasAbort ||= statement.type === 'abort'
        const { least, most } = sumCosts(costs.step, ...this.#all([statement.value]))
        return { least: NEVER, most, ends: least }
      }
      default:
        return statement satisfies never
    }
  }

  /** The cost of an `if` or a conditional expression. */
  #branches<T extends { readonly condition: Expression }>(
    branches: readonly T[],
    taken: (branch: T) => Cost,
    otherwise: () => Cost,
  ): Cost {
    let conditions: Cost = FREE
    let way: Cost | null = null
    let certain: Set<string> | undefined
    const reached = new Set<string>()
    for (const branch of branches) {
      conditions = sumCosts(costs.step, conditions, this.#expression(branch.condition))
      // Only the first condition is guaranteed to run. Keys accessed by later conditions must not remain in
      // `#certainAccesses`, so save a copy to restore after the loop.
      certain ??= new Set(this.#certainAccesses)
      const maybe = new Set(this.#possiblyRead)
      const inside = this.#conditionally(() => taken(branch))
      way = either(way, inSequence(conditions, inside))
      for (const name of this.#possiblyRead) reached.add(name)
      this.#possiblyRead = maybe
    }
    way = either(way, inSequence(conditions, otherwise()))
    if (certain !== undefined) this.#certainAccesses = certain
    for (const name of reached) this.#possiblyRead.add(name)
    return way
  }

  #for({ each, body }: For): Cost {
    this.#reasons.add('loop')
    const { least } = sumCosts(costs.step, this.#expression(each))
    const { ends = NEVER } = this.#conditionally(() => this.#block(body))
    return { least, most: Number.POSITIVE_INFINITY, ends: least + costs.step + ends }
  }

  /** The body may abort at its start or at its end. */
  #try({ body, handler }: Try): Cost {
    this.#reasons.add('values')
    const writes = this.#writes
    const completed = this.#conditionally(() => this.#block(body))
    const aborted = sumCosts(costs.caught, { least: 0, most: completed.most + costs.step * (this.#writes - writes) })
    const handled = this.#conditionally(() => this.#block(handler))
    return inSequence(
      sumCosts(costs.step * (1 + assignedNames(body).size)),
      either(completed, inSequence(aborted, handled)),
    )
  }

  #expression(expression: Expression): Cost {
    switch (expression.type) {
      case 'constant':
      case 'literal':
      case 'variable':
      case 'parameter':
        return FREE
      case 'template':
        this.#reasons.add('values')
        return sumCosts(costs.step * expression.values.length, ...this.#all(expression.values))
      case 'comprehension':
        return this.#comprehension(expression)
      case 'conditional':
        return this.#branches(
          expression.choices,
          ({ value }) => this.#expression(value),
          () => this.#expression(expression.otherwise),
        )
      case 'list':
        return sumCosts(costs.step * (1 + expression.items.length), ...this.#all(expression.items))
      case 'map': {
        const parts = expression.entries.flatMap(({ key, value }) => [key, value])
        return sumCosts(costs.step * (1 + expression.entries.length), ...this.#all(parts))
      }
      case 'get':
        return sumCosts(0, this.#get(expression), this.#keyChecks(1))
      case 'exists':
      case 'version':
      case 'revision':
      case 'expires':
        return this.#metadataRead(expression)
      case 'scan': {
        this.#reasons.add('scan').add('values')
        const { prefix, from, to, after, offset = null, limit } = expression
        const isIndex = prefix.type === 'call' && this.#module?.indexes.has(prefix.name)
        const isProgram = (name: string) => this.#module?.callee(name) !== undefined
        const bounds = isIndex
          ? [from, to].flatMap((bound) => (bound ? boundValues(bound, isProgram) : []))
          : [from, to]
        const parts = [prefix, ...bounds, after, offset, limit]
        return { ...sumCosts(costs.step + costs.scan, ...this.#all(parts)), most: Number.POSITIVE_INFINITY }
      }
      case 'call':
        return this.#call(expression)
      case 'unary':
        return sumCosts(costs.step, this.#expression(expression.operand))
      case 'abort':
        this.#abortingCalls += 1
        return sumCosts(costs.step, this.#expression(expression.value))
      case 'logic':
        return this.#logic(expression.operands)
      case 'comparison':
        this.#reasons.add('values')
        return sumCosts(costs.step, this.#expression(expression.left), this.#expression(expression.right))
      case 'sum':
        this.#reasons.add('values')
        return this.#chain(expression.first, expression.terms)
      case 'product':
        return this.#chain(expression.first, expression.terms)
      case 'path':
        return this.#path(expression)
      default:
        return expression satisfies never
    }
  }

  #comprehension({ each, condition, item }: Comprehension): Cost {
    this.#reasons.add('loop')
    const { least } = sumCosts(costs.step, this.#expression(each))
    this.#conditionally(() => this.#all([condition, item]))
    return { least, most: Number.POSITIVE_INFINITY }
  }

  #call({ name, args }: CallExpression): Cost {
    this.#reasons.add('values')
    const cost = sumCosts(costs.call, ...this.#all(args))
    if (this.#module?.indexes.has(name)) {
      // A lookup that finds an entry also reads the record, and derives the entry from it.
      this.#touch(null)
      const hasList = this.#module.indexes.get(name)?.columns.some(({ isList }) => isList)
      const found = {
        least: 0,
        most: costs.get + costs.entry + 2 * costs.step * (hasList ? limits.indexEntriesMax : 1),
      }
      return sumCosts(costs.entry * args.length, cost, this.#keyChecks(args.length), found)
    }
    const callee = this.#module?.callee(name)
    if (callee === undefined && !this.#module?.keys.has(name) && hasZone(name, args.length))
      return sumCosts(0, cost, { least: 0, most: ZONED_WEIGHT_MAX / costs.bytesPerUnit })
    if (callee === undefined)
      return sumCosts(0, cost, this.#keyChecks(name === 'entry' || this.#module?.keys.has(name) ? args.length : 0))
    for (const reason of callee.dependsOn) this.#reasons.add(reason)
    this.#writes += callee.writes
    if (callee.canAbort) this.#abortingCalls += 1
    // Assume that the callee may have accessed any key.
    this.#touch(null)
    return sumCosts(callee.setup, cost, { least: callee.least, most: callee.most ?? Number.POSITIVE_INFINITY })
  }

  /**
   * Estimates the cost of a chain of field and index accesses. Everything from the first `?.` onwards may be skipped at
   * run time, so it counts only towards the maximum.
   */
  #path({ target, steps }: Path): Cost {
    if (calledIndex(target, this.#module ?? {})) return sumCosts(costs.get, this.#expression(target))
    const optional = steps.findIndex(({ isOptional }) => isOptional)
    const certain = optional === -1 ? steps : steps.slice(0, optional)
    const costOf = (some: readonly Step[]) => sumCosts(costs.step * some.length, ...this.#indexes(some))
    const { least, most } = sumCosts(0, this.#expression(target), costOf(certain))
    return {
      least,
      most: optional === -1 ? most : most + this.#conditionally(() => costOf(steps.slice(optional))).most,
    }
  }

  /** The cost of checking `count` values or parts, which may belong to declared keys. */
  #keyChecks(count: number): Cost {
    return { least: 0, most: this.#module?.keys.size ? count * costs.step : 0 }
  }

  #indexes(steps: readonly Step[]): readonly Cost[] {
    return this.#all(steps.flatMap((step) => (step.type === 'index' ? [step.index] : [])))
  }

  #all(expressions: readonly (Expression | null)[]): readonly Cost[] {
    return expressions.map((expression) => (expression === null ? FREE : this.#expression(expression)))
  }

  #chain(first: Expression, terms: readonly { readonly operand: Expression }[]): Cost {
    return sumCosts(costs.step * terms.length, ...this.#all([first, ...terms.map(({ operand }) => operand)]))
  }

  /**
   * Estimates the cost of a short-circuit expression. Only the first operand is guaranteed to run, so the remaining
   * operands count only towards the maximum.
   */
  #logic([first, ...rest]: readonly Expression[]): Cost {
    const { least, most } = sumCosts(costs.step, first === undefined ? FREE : this.#expression(first))
    const others = this.#conditionally(() => sumCosts(costs.step * rest.length, ...this.#all(rest)))
    return { least, most: most + others.most }
  }

  /** Calls `look` to analyze code that might not run. Key accesses in that code do not count as certain afterwards. */
  #conditionally<T>(look: () => T): T {
    const before = new Set(this.#certainAccesses)
    const found = look()
    this.#certainAccesses = before
    return found
  }

  #get({ key }: Get): Cost {
    this.#reasons.add('values')
    const name = this.#nameOf(key)
    if (name === null || key.type === 'parameter') this.hasNonLiteralGets = true
    const inner = this.#expression(key)
    this.#touch(name)
    // Normally, `program()` charges for the first read of each key. Computed keys and reads inside a module are charged
    // here instead.
    if (name === null || this.#module !== undefined) return sumCosts(costs.get, inner)
    const isPlain = this.#isPlain || key.type === 'parameter'
    const least = isPlain || this.#certainAccesses.has(`get ${name}`) ? costs.get : 0
    const most = this.#possiblyRead.has(name) ? costs.get : 0
    this.#readSetKeys.add(name)
    this.#certainAccesses.add(`get ${name}`)
    this.#possiblyRead.add(name)
    return { least, most }
  }

  /** The cost of `exists`, `version`, `revision` or `expires`. */
  #metadataRead({ key }: Get): Cost {
    this.#reasons.add('values')
    const cost = sumCosts(costs.get, this.#expression(key))
    this.#touch(this.#nameOf(key))
    return cost
  }

  /**
   * Estimates the extra cost of a write, on top of `costs.step`. A write must fetch the old entry, unless the program
   * has already accessed the key.
   */
  #write(key: Expression): Cost {
    this.#reasons.add('values')
    this.#writes += 1
    const name = this.#nameOf(key)
    const isSurelyTouched = name !== null && this.#certainAccesses.has(`touch ${name}`)
    const isLiteral = key.type === 'literal' && name !== null
    const isUntouched = isLiteral
      ? !this.#touched.has(name) && !this.#touched.has(UNKNOWN_KEY)
      : this.#touched.size === 0
    this.#touch(name)
    return { least: isUntouched ? costs.untouched : 0, most: isSurelyTouched ? 0 : costs.untouched }
  }

  #touch(name: string | null): void {
    if (name === null || name.startsWith('$')) this.#touched.add(UNKNOWN_KEY)
    if (name === null) return
    this.#touched.add(name)
    this.#certainAccesses.add(`touch ${name}`)
  }

  /** Returns a string that identifies the key. Returns null unless the key is a literal or a parameter. */
  #nameOf(key: Expression): string | null {
    if (key.type === 'literal') return `"${this.#literals[key.slot]}`
    return key.type === 'parameter' ? `$${key.name}` : null
  }
}

/** A placeholder for any key that is not known until run time. */
const UNKNOWN_KEY = ''

const FREE: Cost = { least: 0, most: 0 }
const NEVER = Number.POSITIVE_INFINITY
const REASON_ORDER: readonly CostReason[] = ['loop', 'scan', 'values']

function sumCosts(own: number, ...parts: readonly Cost[]): Cost {
  return parts.reduce((sum, { least, most }) => ({ least: sum.least + least, most: sum.most + most }), {
    least: own,
    most: own,
  })
}

function inSequence(before: Cost, { least, most, ends = NEVER }: Cost): Cost {
  return { least: before.least + least, most: before.most + most, ends: before.least + ends }
}

function either(one: Cost | null, other: Cost): Cost {
  if (one === null) return other
  return {
    least: Math.min(one.least, other.least),
    most: Math.max(one.most, other.most),
    ends: Math.min(one.ends ?? NEVER, other.ends ?? NEVER),
  }
}
