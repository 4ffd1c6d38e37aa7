import type {
  Assignment,
  Block,
  CallExpression,
  Comprehension,
  DeclarationNode,
  Expression,
  For,
  Get,
  IndexDeclaration,
  KeyDeclaration,
  Logic,
  MapNode,
  ModuleNode,
  Path,
  Put,
  Scan,
  Statement,
  Step,
  Tree,
  TypeNode,
} from '../../lang/ast.ts'
import type { RunOptions, RunResult } from '../../lang/runtime/run.ts'
import type { Value } from '../../lang/value.ts'
import { add, arithmetic, negate } from './naive-arithmetic.ts'
import { type BuiltinContext, contains, naiveBuiltins, textOf } from './naive-builtins.ts'
import { check, type NaiveFacts } from './naive-check.ts'
import { NaiveFault } from './naive-fault.ts'
import { compareLeading, groupsOf, hasDuplicate, type Row, rowsOf, totalsOf } from './naive-index.ts'
import { joinKey, splitKey } from './naive-key.ts'
import { type Lifetime, NaiveStore, type State } from './naive-store.ts'
import { NaiveTypes, typedVariables } from './naive-types.ts'
import { areEqual, compare, compareStrings, isKey, isPrefix, kindOf, mapOf } from './naive-values.ts'

/** A program with its literals and inputs. */
export interface Case {
  readonly program: Tree
  /** For a module, the name of the program to run. Defaults to the first exported program. */
  readonly entry?: string
  readonly literals: readonly Value[]
  readonly state: State
  readonly parameters: ReadonlyMap<string, Value>
  readonly nowMs: number
  /** Only for the production interpreter. The naive one assumes that the module's indexes have been deployed. */
  readonly indexes?: RunOptions['indexes']
}

/**
 * The outcome of a run on the naive interpreter. `faults` is a list because static checks can find several errors. The
 * production interpreter is allowed to report any one of those errors.
 */
export type Outcome =
  | { readonly type: 'result'; readonly result: RunResult }
  | { readonly type: 'error'; readonly faults: readonly NaiveFault[] }

/**
 * A reference interpreter, kept as simple as possible: it walks the tree at every step, copies whole states and caches
 * nothing. It was written from the language specification alone, for comparison with the production interpreter. It
 * does not model costs or sizes.
 *
 * `reached` collects the language constructs and rules that the run exercises, so that tests can check their coverage.
 */
export function runNaively(given: Case, reached = new Set<string>()): Outcome {
  const facts = check(given.program, given.literals)
  if (facts.faults.length > 0) return { type: 'error', faults: facts.faults }
  const faults =
    given.program.type === 'module'
      ? argumentFaults(entryOf(given.program, given), given.parameters, new NaiveTypes(given.program, given.literals))
      : parameterFaults(facts, given.parameters)
  if (faults.length > 0) return { type: 'error', faults }
  try {
    return { type: 'result', result: new Run(given, facts, reached).result() }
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

function entryOf({ programs }: ModuleNode, { entry }: Case): DeclarationNode {
  return programs.find(({ name, isExported }) => isExported && name === (entry ?? name)) as DeclarationNode
}

function argumentFaults(
  { parameters }: DeclarationNode,
  given: ReadonlyMap<string, Value>,
  types: NaiveTypes,
): readonly NaiveFault[] {
  const unknown = [...given.keys()].filter((key) => parameters.every(({ name }) => name !== key))
  const faults = unknown.map(() => new NaiveFault('unknown_parameter', null))
  for (const { name, type } of parameters) {
    try {
      if (!given.has(name) && types.defined(type).kind !== 'optional') throw new NaiveFault('missing_parameter', null)
      types.convert(given.get(name) ?? null, type, null)
    } catch (error) {
      if (!(error instanceof NaiveFault)) throw error
      faults.push(error)
    }
  }
  return faults
}

/** Thrown by a `break` statement to exit the loop. */
class Break {}

/** Thrown by a `continue` statement to skip to the next iteration. */
class Continue {}

/** A program's final status and value, and the token at which it finished. */
class Completion {
  readonly status: RunResult['status']
  readonly value: Value
  readonly at: number

  constructor(status: RunResult['status'], value: Value, at: number) {
    this.status = status
    this.value = value
    this.at = at
  }
}

const SCAN_MAX = 4_000
/** Ten years of 365.25 days, in ms. */
const TTL_MAX = 315_576_000_000n

class Run {
  readonly #case: Case
  readonly #store: NaiveStore
  readonly #world: BuiltinContext
  /**
   * Incremented whenever the program creates or uses a string that was concatenated with null. `delete scan` uses this
   * counter to detect and reject such strings. For example, `"user/" + null` evaluates to `"user/"`, a prefix that
   * matches every user.
   */
  #nullsAdded = 0
  /** For each variable, whether its value came from an expression such as `"user/" + null`. */
  #withNull = new Map<string, boolean>()
  #variables = new Map<string, Value>()
  #declared = new Map<string, TypeNode>()
  /** The value types of the keys that declarations have built or scanned. */
  readonly #keyTypes = new Map<Value, TypeNode>()
  /** The last row of each page, by the cursor that continues after it. */
  readonly #cursors = new Map<Value, Row>()
  readonly #types: NaiveTypes
  readonly #read: Set<string>
  readonly #facts: NaiveFacts
  readonly #reached: Set<string>

  constructor(given: Case, facts: NaiveFacts, reached: Set<string>) {
    this.#reached = reached
    this.#case = given
    this.#facts = facts
    this.#types = new NaiveTypes(given.program, given.literals)
    this.#store = new NaiveStore(given.state)
    this.#read = new Set(facts.literalReads)
    for (const name of facts.parameterReads) this.#read.add(given.parameters.get(name) as string)
    this.#world = {
      isStrict: given.program.type === 'module',
      nowMs: given.nowMs,
      uuid: sequentialUuids(),
      entry: (key) => this.#store.describe(key),
      owned: (key) => this.#store.owned(key),
    }
  }

  result(): RunResult {
    const { status, value } = this.#runEntry()
    const reads = new Map<string, Value>()
    for (const key of [...this.#read].sort(compareStrings)) {
      const before = this.#store.before(key)
      if (before !== null && !this.#world.isStrict) reads.set(key, before)
    }
    return { status, value, reads, writes: status === 'aborted' ? new Map() : this.#store.writes() }
  }

  #runEntry(): Completion {
    const { program, parameters } = this.#case
    if (program.type === 'program') return this.#body(program.body, 0)
    const entry = entryOf(program, this.#case)
    const args = entry.parameters.map(({ name }) => parameters.get(name) ?? null)
    const { status, value, at } = this.#invoke(entry, args, [])
    return new Completion(
      status,
      status === 'committed' && entry.result ? this.#types.forClient(value, entry.result) : value,
      at,
    )
  }

  #body(body: Block, end: number): Completion {
    try {
      this.#block(body)
      return new Completion('committed', null, end)
    } catch (thrown) {
      if (thrown instanceof Completion) return thrown
      throw thrown
    }
  }

  /**
   * Runs one of the module's programs. If another program made the call, `sources` holds the argument expressions, so
   * that an error can point to the offending argument. If the client made the call, `sources` is empty.
   */
  #invoke(
    { parameters, result, body, end }: DeclarationNode,
    args: readonly Value[],
    sources: CallExpression['args'],
  ): Completion {
    const outer = this.#variables
    const declared = this.#declared
    this.#declared = new Map(typedVariables(body))
    this.#variables = new Map()
    parameters.forEach(({ name, type }, index) => {
      this.#variables.set(name, this.#types.convert(args[index] ?? null, type, sources[index]?.at ?? null))
      this.#reached.add(args[index] === undefined ? 'omitted argument' : `${type.kind} argument`)
    })
    const ending = this.#body(body, end)
    this.#variables = outer
    this.#declared = declared
    if (ending.status === 'aborted' || result === null) return ending
    const value = this.#types.convert(ending.value, result, ending.at)
    this.#reached.add(`${result.kind} result`)
    return new Completion('committed', value, ending.at)
  }

  #declarationOf(node: Expression): KeyDeclaration | undefined {
    return node.type === 'call' ? this.#keyNamed(this.#indexOf(node)?.of.name ?? node.name) : undefined
  }

  #keyNamed(name: string): KeyDeclaration | undefined {
    const { program } = this.#case
    return program.type === 'module' ? program.keys.find((key) => key.name === name) : undefined
  }

  #indexes(): readonly IndexDeclaration[] {
    return this.#case.program.type === 'module' ? this.#case.program.indexes : []
  }

  #indexOf(node: Expression): IndexDeclaration | undefined {
    return this.#indexes().find(({ name }) => node.type === 'call' && node.name === name)
  }

  #rows(index: IndexDeclaration): Row[] {
    return rowsOf(index, this.#keyNamed(index.of.name) as KeyDeclaration, this.#store.all(), this.#types)
  }

  /** Returns the rows within the leading values and the bounds, in ascending order. */
  #indexRange(
    index: IndexDeclaration,
    { prefix, yields, from, to }: Pick<Scan, 'prefix' | 'yields' | 'from' | 'to'>,
    isDelete = false,
  ) {
    const types = this.#types.columnTypes(index, this.#declarationOf(prefix) as KeyDeclaration)
    const valuesOf = (nodes: readonly Expression[], first: number, mayBeNull: boolean) =>
      nodes.flatMap((node, offset): Value[] => {
        const value = this.#value(node)
        if (value === null && mayBeNull) return []
        this.#types.convert(value, types[first + offset] as TypeNode, node.at)
        return [value]
      })
    const leading = valuesOf((prefix as CallExpression).args, 0, false)
    const [lower = [], upper = []] = [from, to].map((bound) =>
      bound?.type === 'call' && bound.name === 'key'
        ? valuesOf(bound.args, leading.length, false)
        : valuesOf(bound === null ? [] : [bound], leading.length, !isDelete),
    )
    const all = this.#rows(index).filter(({ order }) => compareLeading(order, leading) === 0)
    const rows = all.filter(({ order }) => {
      const rest = order.slice(leading.length)
      return compareLeading(rest, lower) >= 0 && (upper.length === 0 || compareLeading(rest, upper) < 0)
    })
    if (rows.length > 0 && rows.length < all.length) this.#reached.add('bounded index')
    if (new Set(rows.map(({ key }) => key)).size < rows.length) this.#reached.add('repeated record')
    if ([...leading, ...lower, ...upper].some((value) => typeof value === 'string' && value.length > 768))
      this.#reached.add('long value')
    return yields === 'groups' ? groupsOf(index, rows, this.#types) : rows
  }

  #skip({ offset }: Scan, rows: Row[]): Row[] {
    if (offset === undefined) return rows
    const count = this.#value(offset)
    if (typeof count !== 'bigint') throw new NaiveFault('type_error', offset.at)
    if (count < 0n) throw new NaiveFault('invalid_argument', offset.at)
    if (count > 0n && count < rows.length) this.#reached.add('offset')
    return rows.slice(Number(count))
  }

  /** Returns what a scan yields for a row. */
  #pair({ prefix, yields, at }: Scan, { order, key, value }: Row): [Value, Value] {
    if (yields === undefined) return [key, this.#found(prefix, key, value, at)]
    const index = this.#indexOf(prefix)
    const declaration = this.#declarationOf(prefix) as KeyDeclaration
    this.#reached.add(`${yields} of ${index ? 'an index' : 'a key'}`)
    const types = index ? this.#types.columnTypes(index, declaration) : []
    const fields = new Map<string, Value>()
    for (const [position, column] of index?.columns.slice(0, order.length).entries() ?? [])
      fields.set(
        this.#types.nameOf(column),
        this.#types.convert(order[position] as Value, types[position] as TypeNode, at),
      )
    if (yields === 'groups') {
      checkedTotal(partOf(value, 'sum', at), prefix.at)
      return [mapOf([...fields]), value]
    }
    for (const [position, part] of declaration.parts.entries())
      if ('name' in part) fields.set(part.name, this.#types.convert(splitKey(key)[position] as Value, part.type, at))
    this.#keyTypes.set(key, declaration.value)
    return [key, mapOf([...fields])]
  }

  #page(node: Scan): Value {
    const index = this.#indexOf(node.prefix)
    const all = index
      ? this.#indexRange(index, node)
      : this.#scan({ ...node, after: null, limit: null, isReverse: false })
    const last = this.#cursors.get(node.after && this.#value(node.after))
    const direction = node.isReverse ? -1 : 1
    const following = (node.isReverse ? all.toReversed() : all).filter(
      ({ order }) => last === undefined || compareLeading(order, last.order) * direction > 0,
    )
    const rows = this.#skip(node, following)
    const limit = this.#limit(node, false) ?? 0
    if (limit === 0) throw new NaiveFault('invalid_argument', node.limit?.at ?? null)
    const next = rows.length > limit ? `cursor ${this.#cursors.size}` : null
    if (next !== null) this.#cursors.set(next, rows[limit - 1] as Row)
    else if (last !== undefined) this.#reached.add('last of several pages')
    const items = rows
      .slice(0, limit)
      .map((row) => (node.yields === 'groups' ? this.#pair(node, row) : this.#pair(node, row)[1]))
    return mapOf([
      ['items', items],
      ['next', next],
    ])
  }

  /** Checks a record that was found through `operand`, which may call a declared key or an index. */
  #found(operand: Expression, key: string, value: Value, at: number): Value {
    const declaration = this.#declarationOf(operand)
    if (declaration === undefined) return value
    this.#keyTypes.set(key, declaration.value)
    this.#reached.add('scan of a declared key')
    return this.#stored(operand, key, value, at)
  }

  #declaredKey(declaration: KeyDeclaration, node: CallExpression, args: readonly Value[]): string {
    const parts: Value[] = []
    let used = 0
    for (const part of declaration.parts) {
      if ('slot' in part) parts.push(this.#value(part))
      else if (used === args.length) return parts.length === 0 ? '' : joinKey([...parts, ''], node.at)
      else {
        this.#types.convert(args[used] as Value, part.type, node.args[used]?.at ?? null)
        parts.push(args[used++] as Value)
      }
    }
    const key = joinKey(parts, node.at)
    this.#keyTypes.set(key, declaration.value)
    return key
  }

  /** Checks a value against the declaration that its key came from. `operand` is the key as it is written. */
  #stored(operand: Expression | undefined, key: Value, value: Value, at: number): Value {
    const type = this.#keyTypes.get(key)
    if (type === undefined || value === null || (operand?.type === 'call' && operand.name === 'key')) return value
    this.#reached.add('value of a declared key')
    return this.#types.convert(value, type, at)
  }

  #call(node: CallExpression): Value {
    const args = node.args.map((arg) => this.#value(arg))
    const declaration = this.#declarationOf(node)
    if (declaration !== undefined) return this.#declaredKey(declaration, node, args)
    const { program } = this.#case
    const callee = program.type === 'module' ? program.programs.find(({ name }) => name === node.name) : undefined
    const builtin = node.name === 'log' ? { call: () => null } : naiveBuiltins.get(node.name)
    if (callee === undefined) {
      if (builtin === undefined) throw new Error(`${node.name} was not checked`)
      const result = builtin.call(args, node.at, this.#world)
      if (node.name !== 'entry' || !(result instanceof Map)) return result
      return new Map(result).set('value', this.#stored(node.args[0], args[0] as Value, result.get('value'), node.at))
    }
    const ending = this.#invoke(callee, args, node.args)
    this.#reached.add(`${ending.status} call`)
    if (builtin !== undefined) this.#reached.add('shadowed function')
    if (ending.status === 'aborted') throw ending
    return ending.value
  }

  /** Throws a `NaiveFault` if the running code belongs to a module. Modules have stricter rules than other code. */
  #forbidInModule(rule: string, code: NaiveFault['code'], at: number): void {
    if (!this.#world.isStrict) return
    this.#reached.add(rule)
    throw new NaiveFault(code, at)
  }

  #block(block: Block): void {
    for (const statement of block) this.#statement(statement)
  }

  #statement(statement: Statement): void {
    this.#reached.add(statement.type)
    switch (statement.type) {
      case 'callStatement':
        this.#call(statement.call)
        return
      case 'getStatement':
        this.#get(statement.get)
        return
      case 'put': {
        const key = this.#key(statement.key)
        const value = this.#stored(statement.key, key, this.#value(statement.value), statement.at)
        if (value === null) this.#forbidInModule('put null', 'type_error', statement.at)
        this.#store.put(key, value, this.#lifetime(statement, key, value))
        if (this.#indexes().some((index) => index.isUnique && hasDuplicate(this.#rows(index))))
          throw new NaiveFault('duplicate', statement.at)
        return
      }
      case 'delete':
        if (statement.key.type === 'scan') {
          for (const { key } of this.#scan(statement.key, true)) this.#store.put(key, null)
        } else this.#store.put(this.#key(statement.key), null)
        return
      case 'assignment': {
        const { name, steps, value } = statement
        const before = this.#nullsAdded
        const keepsNull = (steps.length > 0 || statement.operator !== '=') && this.#withNull.get(name) === true
        const indexes = steps.map((step) => (step.type === 'member' ? step.name : this.#value(step.index)))
        const right = this.#value(value)
        const whole = this.#applyAssignment(this.#variables.get(name) ?? null, indexes, right, statement)
        const type = this.#declared.get(name)
        this.#variables.set(name, type ? this.#types.convert(whole, type, statement.at) : whole)
        this.#withNull.set(name, keepsNull || this.#nullsAdded > before)
        return
      }
      case 'break':
        throw new Break()
      case 'continue':
        throw new Continue()
      case 'if':
        for (const { condition, body } of statement.branches) if (this.#holds(condition)) return this.#block(body)
        return this.#block(statement.otherwise)
      case 'for':
        return this.#for(statement)
      case 'return':
      case 'abort': {
        if (statement.value === null) this.#reached.add('return without value')
        const value = statement.value === null ? null : this.#value(statement.value)
        throw new Completion(statement.type === 'return' ? 'committed' : 'aborted', value, statement.at)
      }
    }
  }

  /**
   * Evaluates an assignment such as `x.a[0] = 5`, and returns the variable's new value. In this example, `old` is the
   * current value of `x`, `left` is `["a", 0]`, and `right` is 5.
   */
  #applyAssignment(old: Value, left: readonly Value[], right: Value, statement: Assignment): Value {
    const [index, ...rest] = left
    if (index === undefined) {
      if (statement.operator === '=') return right
      if (statement.operator === '+=' && old === null && !this.#world.isStrict) return right
      return statement.operator === '+='
        ? this.#add(old, right, statement.at)
        : arithmetic('-', old, right, statement.at)
    }
    const step = statement.steps[statement.steps.length - left.length] as Step
    const holder = old === null && typeof index !== 'bigint' ? new Map<string, Value>() : old
    const part = this.#applyAssignment(partOf(holder, index, step.at), rest, right, statement)
    if (holder instanceof Map)
      return mapOf([...holder].filter(([key]) => key !== index).concat([[index as string, part]]))
    return (holder as readonly Value[]).map((element, at) => (BigInt(at) === index ? part : element))
  }

  #lifetime({ ttl }: Put, key: string, value: Value): Lifetime {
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

  #for(node: For): void {
    for (const _ of this.#iterations(node)) {
      try {
        this.#block(node.body)
      } catch (thrown) {
        if (thrown instanceof Break) return
        if (!(thrown instanceof Continue)) throw thrown
      }
    }
  }

  #comprehension(node: Comprehension): Value {
    const variables = new Map(this.#variables)
    const withNull = new Map(this.#withNull)
    const items: Value[] = []
    for (const _ of this.#iterations(node)) {
      if (node.condition === null || this.#holds(node.condition)) items.push(this.#value(node.item))
      else this.#reached.add('filtered element')
      if (variables.has(node.names[0])) this.#reached.add('shadowed variable')
    }
    this.#variables = variables
    this.#withNull = withNull
    return items
  }

  /** Yields once per loop iteration, after assigning the loop variables. */
  *#iterations({ names, each }: For | Comprehension): Iterable<void> {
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
      yield
    }
  }

  #value(node: Expression): Value {
    const value = this.#evaluate(node)
    this.#reached.add('operator' in node ? node.operator : node.type)
    return value
  }

  #evaluate(node: Expression): Value {
    switch (node.type) {
      case 'template': {
        const values = node.values.map((value) => textOf(this.#value(value), value.at))
        return node.texts.map((text, index) => `${this.#value(text)}${values[index] ?? ''}`).join('')
      }
      case 'comprehension':
        return this.#comprehension(node)
      case 'conditional':
        return this.#value(node.choices.find(({ condition }) => this.#holds(condition))?.value ?? node.otherwise)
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
        if (node.isPage) return this.#page(node)
        return this.#scan(node).map((row) => this.#pair(node, row))
      case 'call':
        return this.#call(node)
      case 'unary': {
        const operand = this.#value(node.operand)
        if (node.operator === '-') return negate(operand, node.at)
        return !asBool(operand, node.operand.at)
      }
      case 'abort':
        throw new Completion('aborted', this.#value(node.value), node.at)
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
    if (left === null && right === '' && operator === '==') this.#reached.add('null compared with ""')
    switch (operator) {
      case '==':
        return areEqual(left, right, this.#world.isStrict)
      case '!=':
        return !areEqual(left, right, this.#world.isStrict)
      case 'in':
        return contains(right, left, at, this.#world)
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
    const index = this.#indexOf(target)
    if (index !== undefined && steps[0]?.type === 'member') {
      const rows = this.#indexRange(index, { prefix: target, from: null, to: null })
      if (rows.length > 1) this.#reached.add(`${steps[0].name} of a group`)
      return checkedTotal(partOf(totalsOf(index, rows, this.#types), steps[0].name, target.at), target.at)
    }
    let value = this.#value(target)
    for (const step of steps) {
      if (step.isOptional) this.#reached.add(`optional ${step.type} of ${kindOf(value)}`)
      if (step.isOptional && value === null) return null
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
    this.#reached.add(`${node.type} as key`)
    return key
  }

  #get(node: Get): Value {
    const index = this.#indexOf(node.key)
    if (index !== undefined) {
      const [row] = this.#indexRange(index, { prefix: node.key, from: null, to: null })
      this.#reached.add(row ? 'index hit' : 'index miss')
      if (node.type === 'exists') return row !== undefined
      return row ? this.#found(node.key, row.key, row.value, node.key.at) : null
    }
    const key = this.#key(node.key)
    const entry = this.#store.get(key)
    switch (node.type) {
      case 'get':
        this.#read.add(key)
        return this.#stored(node.key, key, entry?.value ?? null, node.at)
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

  #add(left: Value, right: Value, at: number): Value {
    const sum = add(left, right, at)
    if (left !== null && right !== null) return sum
    if (['string', 'bytes'].includes(kindOf(sum))) this.#forbidInModule(`null + ${kindOf(sum)}`, 'type_error', at)
    if (typeof sum === 'string') this.#nullsAdded += 1
    return sum
  }

  #scan(node: Scan, isDelete = false): Row[] {
    const index = this.#indexOf(node.prefix)
    if (index !== undefined) {
      const rows = this.#indexRange(index, node, isDelete)
      if (node.isReverse && rows.reverse().length > 1) this.#reached.add('reverse index')
      return this.#skip(node, rows).slice(0, this.#limit(node, isDelete))
    }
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
      if (isDelete && bound !== null && text === null) this.#forbidInModule('null bound', 'invalid_key', bound.at)
      if (text === null) return null
      const isValid = isPrefix(text) && (bound === node.after || isPrefix(prefix + text))
      if (!isValid) throw new NaiveFault('invalid_key', bound?.at ?? node.at)
      return text
    }) as [string | null, string | null, string | null]
    const limit = this.#limit(node, isDelete)
    const found = this.#store.all().filter(([key]) => {
      const rest = key.slice(prefix.length)
      const isInside = compareStrings(rest, from ?? '') >= 0 && (to === null || compareStrings(rest, to) < 0)
      const order = after === null || after === '' ? 1 : compareStrings(key, after) * (node.isReverse ? -1 : 1)
      return key.startsWith(prefix) && isInside && order > 0
    })
    if (node.isReverse) found.reverse()
    return found.slice(0, limit).map(([key, value]) => ({ order: [key], key, value }))
  }

  #limit(node: Scan, isDelete: boolean): number | undefined {
    if (node.limit === null) return undefined
    const limit = this.#value(node.limit)
    const { at } = node.limit
    if (typeof limit !== 'bigint') throw new NaiveFault('type_error', at)
    if (limit < 0n) throw new NaiveFault('invalid_argument', at)
    // Reject a scan limit above the maximum, even if only a few entries match.
    if (!isDelete && limit > SCAN_MAX) throw new NaiveFault('limit_exceeded', at)
    return Number(limit)
  }
}

function checkedTotal(total: Value, at: number): Value {
  if (typeof total === 'bigint' && (total < -(2n ** 63n) || total >= 2n ** 63n)) throw new NaiveFault('overflow', at)
  return total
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

/** A deterministic replacement for `uuid()`, so that both interpreters see the same sequence. */
export function sequentialUuids(): () => string {
  let count = 0
  return () => {
    count += 1
    return `00000000-0000-4000-8000-${String(count).padStart(12, '0')}`
  }
}
