import type {
  Assignment,
  Block,
  Expression,
  For,
  Get,
  Logic,
  MapNode,
  Path,
  ProgramNode,
  Put,
  Scan,
  Statement,
  Step,
} from '../../lang/ast.ts'
import type { RunResult } from '../../lang/runtime/run.ts'
import type { Value } from '../../lang/value.ts'
import { add, arithmetic, negate } from './naive-arithmetic.ts'
import { naiveBuiltins, type World } from './naive-builtins.ts'
import { check, type NaiveFacts } from './naive-check.ts'
import { NaiveFault } from './naive-fault.ts'
import { type End, NaiveStore, type State } from './naive-store.ts'
import { areEqual, compare, compareStrings, isKey, isPrefix, kindOf, mapOf } from './naive-values.ts'

/** A program with its literals, and what it runs on. */
export interface Case {
  readonly program: ProgramNode
  readonly literals: readonly Value[]
  readonly state: State
  readonly parameters: ReadonlyMap<string, Value>
  readonly nowMs: number
}

/** `faults`: what may be reported; several when the program is wrong in several ways before it runs. */
export type Outcome =
  | { readonly type: 'result'; readonly result: RunResult }
  | { readonly type: 'error'; readonly faults: readonly NaiveFault[] }

/**
 * The language once more, as plainly as possible: it walks the tree at every step, copies whole states and remembers
 * nothing. Written from the language's description alone, to be compared with the interpreter that is used. It knows
 * no costs and no sizes.
 */
export function runNaively(given: Case): Outcome {
  const facts = check(given.program, given.literals)
  if (facts.faults.length > 0) return { type: 'error', faults: facts.faults }
  const faults = parameterFaults(facts, given.parameters)
  if (faults.length > 0) return { type: 'error', faults }
  try {
    return { type: 'result', result: new Run(given, facts).result() }
  } catch (error) {
    if (error instanceof NaiveFault) return { type: 'error', faults: [error] }
    throw error
  }
}

function parameterFaults(facts: NaiveFacts, given: ReadonlyMap<string, Value>): readonly NaiveFault[] {
  const faults: NaiveFault[] = []
  for (const name of given.keys()) {
    if (!facts.parameters.has(name)) faults.push(new NaiveFault('unknown_parameter', null))
  }
  for (const name of facts.parameters) {
    if (!given.has(name)) faults.push(new NaiveFault('missing_parameter', null))
  }
  const isBad = (names: ReadonlySet<string>, isRight: (value: Value) => boolean) =>
    [...names].some((name) => given.has(name) && !isRight(given.get(name) as Value))
  if (isBad(facts.parameterKeys, isKey) || isBad(facts.parameterPrefixes, isPrefix)) {
    faults.push(new NaiveFault('invalid_key', null))
  }
  return faults
}

/** Ends a loop. */
class Break {}

/** How a program ends early. */
class Ending {
  readonly status: RunResult['status']
  readonly value: Value

  constructor(status: RunResult['status'], value: Value) {
    this.status = status
    this.value = value
  }
}

const SCAN_MAX = 4_000
/** A hundred years in ms, with every leap day. */
const TTL_MAX = 315_576_000_000n

class Run {
  readonly #case: Case
  readonly #store: NaiveStore
  readonly #world: World
  /** Counts how often null was added to a string, or a variable that depends on such a sum was read. */
  #nullsAdded = 0
  /** These variables. */
  readonly #withNull = new Map<string, boolean>()
  readonly #variables = new Map<string, Value>()
  readonly #read: Set<string>
  readonly #facts: NaiveFacts

  constructor(given: Case, facts: NaiveFacts) {
    this.#case = given
    this.#facts = facts
    this.#store = new NaiveStore(given.state)
    this.#read = new Set(facts.literalReads)
    for (const name of facts.parameterReads) this.#read.add(given.parameters.get(name) as string)
    this.#world = {
      nowMs: given.nowMs,
      uuid: counter(),
      entry: (key) => this.#store.describe(key),
      owned: (key) => this.#store.owned(key),
    }
  }

  result(): RunResult {
    const { status, value } = this.#ending()
    const reads = new Map<string, Value>()
    for (const key of [...this.#read].sort(compareStrings)) {
      const before = this.#store.before(key)
      if (before !== null) reads.set(key, before)
    }
    return { status, value, reads, writes: status === 'aborted' ? new Map() : this.#store.writes() }
  }

  #ending(): Ending {
    try {
      this.#block(this.#case.program.body)
      return new Ending('committed', null)
    } catch (thrown) {
      if (thrown instanceof Ending) return thrown
      throw thrown
    }
  }

  #block(block: Block): void {
    for (const statement of block) this.#statement(statement)
  }

  #statement(statement: Statement): void {
    switch (statement.type) {
      case 'getStatement':
        this.#get(statement.get)
        return
      case 'put': {
        const key = this.#key(statement.key)
        const value = this.#value(statement.value)
        this.#store.put(key, value, this.#end(statement, key, value))
        return
      }
      case 'delete':
        if (statement.key.type === 'scan') {
          for (const [key] of this.#found(statement.key, true)) this.#store.put(key, null)
        } else this.#store.put(this.#key(statement.key), null)
        return
      case 'assignment': {
        const { name, steps, value } = statement
        const before = this.#nullsAdded
        const keepsNull = (steps.length > 0 || statement.operator !== '=') && this.#withNull.get(name) === true
        const indexes = steps.map((step) => (step.type === 'member' ? step.name : this.#value(step.index)))
        const right = this.#value(value)
        this.#variables.set(name, this.#changed(this.#variables.get(name) ?? null, indexes, right, statement))
        this.#withNull.set(name, keepsNull || this.#nullsAdded > before)
        return
      }
      case 'break':
        throw new Break()
      case 'if':
        for (const { condition, body } of statement.branches) if (this.#holds(condition)) return this.#block(body)
        return this.#block(statement.otherwise)
      case 'for':
        return this.#for(statement)
      case 'return':
        throw new Ending('committed', this.#value(statement.value))
      case 'abort':
        throw new Ending('aborted', this.#value(statement.value))
    }
  }

  /** The value with another part at the end of the indexes that are left. */
  #changed(old: Value, left: readonly Value[], right: Value, statement: Assignment): Value {
    const [index, ...rest] = left
    if (index === undefined) {
      if (statement.operator === '=' || (statement.operator === '+=' && old === null)) return right
      return statement.operator === '+='
        ? this.#add(old, right, statement.at)
        : arithmetic('-', old, right, statement.at)
    }
    const step = statement.steps[statement.steps.length - left.length] as Step
    const holder = old === null && typeof index !== 'bigint' ? new Map<string, Value>() : old
    const part = this.#changed(partOf(holder, index, step.at), rest, right, statement)
    if (holder instanceof Map)
      return mapOf([...holder].filter(([key]) => key !== index).concat([[index as string, part]]))
    return (holder as readonly Value[]).map((element, at) => (BigInt(at) === index ? part : element))
  }

  #end({ ttl }: Put, key: string, value: Value): End {
    if (ttl !== null && this.#facts.isKeep(ttl)) {
      const { expiresMs, owner } = this.#store.get(key) ?? {}
      return { ...(expiresMs !== undefined && { expiresMs }), ...(owner !== undefined && { owner }) }
    }
    const ttlMs = ttl === null ? null : this.#value(ttl)
    if (ttl === null || ttlMs === null) return {}
    if (typeof ttlMs === 'string') {
      if (!isKey(ttlMs)) throw new NaiveFault('invalid_key', ttl.at)
      if (value !== null && !this.#store.mayOwn(ttlMs, key)) throw new NaiveFault('invalid_argument', ttl.at)
      return { owner: ttlMs }
    }
    if (typeof ttlMs !== 'bigint') throw new NaiveFault('type_error', ttl.at)
    if (ttlMs < 1n || ttlMs > TTL_MAX) throw new NaiveFault('invalid_argument', ttl.at)
    return { expiresMs: this.#case.nowMs + Number(ttlMs) }
  }

  #for({ names, each, body }: For): void {
    const before = this.#nullsAdded
    const all = this.#value(each)
    const hasNull = this.#nullsAdded > before
    const kind = kindOf(all)
    if (kind !== 'map' && kind !== 'list') throw new NaiveFault('type_error', each.at)
    const [first, second] = names
    for (const turn of all as Iterable<Value>) {
      if (second === undefined) this.#variables.set(first, kind === 'map' ? (turn as [string, Value])[0] : turn)
      else {
        if (kindOf(turn) !== 'list' || (turn as readonly Value[]).length !== 2) {
          throw new NaiveFault('type_error', each.at)
        }
        this.#variables.set(first, (turn as [Value, Value])[0])
        this.#variables.set(second, (turn as [Value, Value])[1])
      }
      for (const name of names) this.#withNull.set(name, hasNull)
      try {
        this.#block(body)
      } catch (thrown) {
        if (thrown instanceof Break) return
        throw thrown
      }
    }
  }

  #value(node: Expression): Value {
    switch (node.type) {
      case 'constant':
        return node.value
      case 'literal':
        return this.#case.literals[node.slot] as Value
      case 'list':
        return node.items.map((item) => this.#value(item))
      case 'map':
        return this.#map(node)
      case 'variable':
        if (this.#withNull.get(node.name)) this.#nullsAdded += 1
        return this.#variables.get(node.name) ?? null
      case 'parameter':
        return this.#case.parameters.get(node.name) as Value
      case 'get':
      case 'exists':
      case 'version':
      case 'revision':
      case 'expires':
        return this.#get(node)
      case 'scan':
        return this.#scan(node)
      case 'call': {
        const args = node.args.map((arg) => this.#value(arg))
        const builtin = naiveBuiltins.get(node.name)
        if (builtin === undefined) throw new Error(`${node.name} was not checked`)
        return builtin.call(args, node.at, this.#world)
      }
      case 'unary': {
        const operand = this.#value(node.operand)
        if (node.operator === '-') return negate(operand, node.at)
        return !asBool(operand, node.operand.at)
      }
      case 'logic':
        return this.#logic(node)
      case 'comparison':
        return this.#comparison(node.operator, this.#value(node.left), this.#value(node.right), node.at)
      case 'sum': {
        let total = this.#value(node.first)
        for (const { operator, operand, at } of node.terms) {
          const value = this.#value(operand)
          total = operator === '+' ? this.#add(total, value, at) : arithmetic('-', total, value, at)
        }
        return total
      }
      case 'product': {
        let total = this.#value(node.first)
        for (const { operator, operand, at } of node.terms) {
          total = arithmetic(operator, total, this.#value(operand), at)
        }
        return total
      }
      case 'path':
        return this.#path(node)
    }
  }

  #comparison(operator: string, left: Value, right: Value, at: number): boolean {
    switch (operator) {
      case '==':
        return areEqual(left, right)
      case '!=':
        return !areEqual(left, right)
      case '<':
        return compare(left, right, at) < 0
      case '<=':
        return compare(left, right, at) <= 0
      case '>':
        return compare(left, right, at) > 0
      default:
        return compare(left, right, at) >= 0
    }
  }

  #logic({ operator, operands }: Logic): Value {
    let last: Value = null
    for (const operand of operands) {
      last = this.#value(operand)
      if (operator === '??') {
        if (last !== null) return last
      } else if (asBool(last, operand.at) === (operator === '||')) return last
    }
    return last
  }

  #map({ entries }: MapNode): Value {
    const pairs = entries.map((entry): [string, Value] => {
      const key = this.#value(entry.key)
      if (typeof key !== 'string') throw new NaiveFault('type_error', entry.at)
      return [key, this.#value(entry.value)]
    })
    pairs.forEach(([key], index) => {
      const isFirst = pairs.findIndex(([other]) => other === key) === index
      if (!isFirst) throw new NaiveFault('invalid_argument', entries[index]?.at ?? null)
    })
    return mapOf(pairs)
  }

  #path({ target, steps }: Path): Value {
    let value = this.#value(target)
    for (const step of steps) {
      value = partOf(value, step.type === 'member' ? step.name : this.#value(step.index), step.at)
    }
    return value
  }

  #holds(condition: Expression): boolean {
    return asBool(this.#value(condition), condition.at)
  }

  #key(node: Expression): string {
    const key = this.#value(node)
    if (!isKey(key)) throw new NaiveFault('invalid_key', node.at)
    return key
  }

  #get(node: Get): Value {
    const key = this.#key(node.key)
    const entry = this.#store.get(key)
    switch (node.type) {
      case 'get':
        this.#read.add(key)
        return entry?.value ?? null
      case 'exists':
        return entry !== undefined
      case 'version':
        return entry === undefined ? null : BigInt(entry.version)
      case 'revision':
        return BigInt(entry?.revision ?? 0)
      case 'expires':
        return entry?.expiresMs === undefined ? null : BigInt(entry.expiresMs)
    }
  }

  #scan(node: Scan): Value {
    const found = this.#found(node)
    // A limit that is too high is refused, however few entries there are.
    const most = node.limit === null ? found.length : this.#value(node.limit)
    if (Number(most) > SCAN_MAX) throw new NaiveFault('limit_exceeded', node.limit?.at ?? node.at)
    return found
  }

  #add(left: Value, right: Value, at: number): Value {
    const sum = add(left, right, at)
    if (typeof sum === 'string' && [left, right].includes(null)) this.#nullsAdded += 1
    return sum
  }

  #found(node: Scan, isDelete = false): [string, Value][] {
    const operand = (part: Expression): Value => {
      const before = this.#nullsAdded
      const value = this.#value(part)
      if (isDelete && this.#nullsAdded > before) throw new NaiveFault('invalid_key', part.at)
      return value
    }
    const prefix = operand(node.prefix)
    if (!isPrefix(prefix)) throw new NaiveFault('invalid_key', node.prefix.at)
    const [from, to, after] = [node.from, node.to, node.after].map((bound): string | null => {
      const text = bound === null ? null : operand(bound)
      if (text === null) return null
      const isValid = isPrefix(text) && (bound === node.after || isPrefix(prefix + text))
      if (!isValid) throw new NaiveFault('invalid_key', bound?.at ?? node.at)
      return text
    }) as [string | null, string | null, string | null]
    const limit = node.limit === null ? undefined : this.#value(node.limit)
    const at = node.limit?.at ?? node.at
    if (limit !== undefined && typeof limit !== 'bigint') throw new NaiveFault('type_error', at)
    if (limit !== undefined && limit < 0n) throw new NaiveFault('invalid_argument', at)
    const found = this.#store.all().filter(([key]) => {
      const rest = key.slice(prefix.length)
      const isInside = compareStrings(rest, from ?? '') >= 0 && (to === null || compareStrings(rest, to) < 0)
      const order = after === null || after === '' ? 1 : compareStrings(key, after) * (node.isReverse ? -1 : 1)
      return key.startsWith(prefix) && isInside && order > 0
    })
    if (node.isReverse) found.reverse()
    return limit === undefined ? found : found.slice(0, Number(limit))
  }
}

function partOf(value: Value, index: Value, at: number): Value {
  if (value instanceof Map && typeof index === 'string') return value.get(index) ?? null
  if (!Array.isArray(value) || typeof index !== 'bigint') throw new NaiveFault('type_error', at)
  if (index < 0n || index >= BigInt(value.length)) throw new NaiveFault('invalid_argument', at)
  return value[Number(index)]
}

function asBool(value: Value, at: number): boolean {
  if (typeof value !== 'boolean') throw new NaiveFault('type_error', at)
  return value
}

/** What stands for `uuid()` on both sides: the same ones in the same order. */
export function counter(): () => string {
  let count = 0
  return () => {
    count += 1
    return `00000000-0000-4000-8000-${String(count).padStart(12, '0')}`
  }
}
