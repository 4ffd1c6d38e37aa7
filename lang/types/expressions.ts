import type {
  CallExpression,
  Comparison,
  Comprehension,
  Conditional,
  Declaration,
  DeclaredIndex,
  DeclaredKey,
  Expression,
  For,
  Get,
  Logic,
  MapNode,
  Path,
  Scan,
  Step,
  Type,
} from '../ast.ts'
import { builtins } from '../builtins/index.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { columnsType, groupType, totalsType } from '../indexes/columns.ts'
import { boundValues, calledIndex } from '../indexes/definition.ts'
import { memoize } from '../lru.ts'
import type { CheckedProgram } from '../module/check.ts'
import { partType, required } from '../module/conform.ts'
import { acceptedBy } from '../module/defaults.ts'
import type { Value } from '../value.ts'
import { typeName } from '../value-operations.ts'
import { childrenOf } from '../walk.ts'
import { callBuiltin } from './builtins.ts'
import { Facts, type Place, type Write } from './facts.ts'
import {
  ANY,
  BOOL,
  caseOf,
  declarationsOf,
  describe,
  fromDeclared,
  INT,
  type Inferred,
  listOf,
  mapOf,
  NEVER,
  NOT_NULL,
  NULL,
  nameOf,
  onlyString,
  STRING,
  without,
} from './inferred.ts'
import type { Operations } from './operations.ts'
import type { Relations } from './relations.ts'
import { type Changes, NO_CHANGES, type Scope } from './scope.ts'

/** What a caller can rely on. */
export interface Summary {
  readonly declaration: Declaration
  /** What is known about each argument once the program has returned, or null if the program always aborts. */
  readonly guarantees: readonly Inferred[] | null
  readonly result: Inferred
  /** The kinds of writes in the program and its callees. */
  readonly writes: ReadonlySet<Write>
  /** The type of the values with which the program can abort. Undefined if it cannot abort. */
  readonly reason: Reason | undefined
  /** Whether a call is pointless unless its result is used. */
  readonly needsUse: boolean
}

/** Computes the type of an abort's value. Only `catch` asks for it, so other modules spend no steps on it. */
export type Reason = () => Inferred

/** What is known if a condition is true, and if it is false. */
type Outcomes = readonly [ifTrue: Changes, ifFalse: Changes]

/** The elements of a longer list literal are not tracked individually. */
const ITEMS_MAX = 16
const [TRUE = NEVER, FALSE = NEVER] = ['true', 'false'].map(
  (value): Inferred => [{ kind: 'bool', values: new Set([value]) }],
)

/** Infers the types of one program's expressions, and what its conditions imply. */
export class Expressions {
  readonly facts: Facts
  /** The variables that the program reads. */
  readonly reads = new Set<string>()
  readonly writes = new Set<Write>()
  /** The aborts so far that no `catch` has handled. */
  readonly aborts: Reason[] = []
  readonly #keys: CheckedProgram['keys']
  readonly #indexes: CheckedProgram['indexes']
  readonly #operations: Operations
  readonly #relations: Relations
  readonly #literals: readonly Value[]
  readonly #callees: ReadonlyMap<string, Summary>
  readonly #declared: ReadonlyMap<string, Type>
  /** The latest type of each expression. */
  readonly #types = new Map<Expression, Inferred>()
  #isInStoredCondition = false

  constructor(
    { declaration: { parameters, variables }, keys, indexes }: CheckedProgram,
    callees: ReadonlyMap<string, Summary>,
    literals: readonly Value[],
    operations: Operations,
    owned: ReadonlySet<DeclaredKey>,
  ) {
    this.#operations = operations
    this.#relations = operations.relations
    this.#literals = literals
    this.#keys = keys
    this.#indexes = indexes
    this.#callees = callees
    this.#declared = new Map([...parameters.map(({ name, type }) => [name, type] as const), ...variables])
    this.facts = new Facts(this.#relations, literals, (node) => {
      const [key, other] = declarationsOf(this.typeOf(node))
      return [key && !other && !owned.has(key) ? `delete ${key.name}` : 'delete ?']
    })
  }

  infer(node: Expression, scope: Scope): Inferred {
    this.#relations.spend(1)
    const type = this.#infer(node, scope)
    this.#types.set(node, type)
    if (node.type !== 'path') this.#observe(node.at, type)
    return type
  }

  variable(name: string, scope: Scope): Inferred {
    return scope.isReachable ? this.facts.refine(scope.get(name), this.facts.variable(name), scope) : NEVER
  }

  /** The type that was last inferred for an expression. */
  typeOf(node: Expression): Inferred {
    return this.#types.get(node) ?? ANY
  }

  written(statement: Write, scope: Scope): void {
    if (this.#keys.size > 0) this.#relations.spend(1)
    this.writes.add(statement)
    this.facts.written(statement, scope)
  }

  aborted(value: Inferred, scope: Scope): void {
    this.#addAbort(() => value, scope)
  }

  /** A stored condition has already run where it was assigned, so it cannot abort where it is tested. */
  #addAbort(reason: Reason, scope: Scope): void {
    if (scope.isReachable && !this.#isInStoredCondition) this.aborts.push(reason)
  }

  /** Removes the aborts from the index `first` onwards, and combines them. Returns undefined if there are none. */
  takeAborts(first: number): Reason | undefined {
    const reasons = this.aborts.splice(first)
    let joined: Inferred | undefined
    if (reasons.length === 0) return undefined
    return () => {
      joined ??= this.#relations.joinAll(reasons.map((reason) => reason()))
      return joined
    }
  }

  /** Checks a call whose result is dropped. */
  callStatement(node: CallExpression, scope: Scope): void {
    this.infer(node, scope)
    if (!this.#callees.get(node.name)?.needsUse) return
    const sentence = `the result of ${node.name} is not used; the program writes nothing, and changes only copies of its arguments, so assign or store the result`
    this.#operations.report(node.at, sentence, 'unused-result')
  }

  #observe(at: number, type: Inferred): void {
    if (!this.#isInStoredCondition) this.#operations.observe?.(at, type)
  }

  /** Tells an editor which type is expected of an inferred expression, and of the literals in it. */
  observeExpected(node: Expression | undefined, expected: Inferred): void {
    if (this.#operations.observe === undefined || node === undefined || expected === ANY) return
    if (node.type === 'map' || node.type === 'literal') this.#operations.observe(node.at, expected, true)
    const map = caseOf(expected, 'map')
    const list = caseOf(expected, 'list')
    if (node.type === 'map') {
      for (const { key, value } of node.entries)
        this.observeExpected(value, map?.fields?.get(onlyString(this.typeOf(key)) ?? '') ?? map?.of ?? ANY)
    }
    const isList = node.type === 'list' || node.type === 'comprehension'
    if (isList || ['logic', 'conditional', 'sum'].includes(node.type) || this.builtinOf(node) === 'merge')
      for (const child of childrenOf(node))
        if (child) this.observeExpected(child as Expression, isList ? (list?.of ?? ANY) : expected)
  }

  /** Infers a type, and reports it unless it has one of the `kinds`. */
  expect(node: Expression, kinds: Parameters<Operations['expect']>[1], subject: string, scope: Scope): Inferred {
    return this.#operations.expect(this.infer(node, scope), kinds, subject, node.at)
  }

  /** Reports an expression that does not fit a declared type. The expression's type must have been inferred. `key` names the declared key that stores the value, if any. */
  checkFit(node: Expression, declared: Type, subject: string, key?: string): void {
    const type = this.#types.get(node) ?? ANY
    this.observeExpected(node, fromDeclared(declared))
    // In `get k ?? 0`, the first operand would hide a mistake in the second.
    const fallback = node.type === 'logic' && node.operator === '??' ? node.operands.at(-1) : undefined
    if (type === ANY && fallback !== undefined) this.checkFit(fallback, declared, subject)
    const record = required(declared)
    if (
      node.type === 'scan' &&
      node.isPage &&
      record.kind === 'record' &&
      !record.fields.some(({ name }) => name === 'next')
    )
      return void this.#operations.report(
        node.at,
        `${subject} needs the field next: string?, which contains the page's cursor`,
      )
    const reported = this.#operations.findings.size
    if (node.type === 'map' && record.kind === 'record' && record.name !== undefined && !record.variants)
      for (const { key, at } of node.entries)
        this.#operations.element(fromDeclared(record), this.#types.get(key) ?? ANY, at)
    const problem = reported === this.#operations.findings.size ? this.#relations.misfit(type, declared) : undefined
    if (problem !== undefined) this.#operations.report(node.at, subject + problem)
    if (reported < this.#operations.findings.size) return
    const extra = key ? this.#relations.extraField(type, declared) : this.#relations.addedField(type, declared)
    const holder = key ? `the key ${key} holds` : `${subject} is`
    if (extra)
      this.#operations.report(node.at, `${holder} ${nameOf(declared)}, which has no field ${extra}`, 'extra-field')
  }

  #infer(node: Expression, scope: Scope): Inferred {
    switch (node.type) {
      case 'constant':
      case 'literal':
        return typeOfConstant(node.type === 'constant' ? node.value : (this.#literals[node.slot] ?? null))
      case 'variable':
        this.reads.add(node.name)
        return this.variable(node.name, scope)
      case 'parameter':
        return ANY
      case 'template':
        for (const value of node.values)
          this.expect(value, ['string', 'int', 'float', 'bool', 'bytes'], 'a value in a template', scope)
        return STRING
      case 'list': {
        const items = node.items.map((item) => this.infer(item, scope))
        return listOf(this.#relations.joinAll(items), items.length <= ITEMS_MAX ? items : undefined)
      }
      case 'comprehension': {
        const inner = scope.branch()
        this.enterLoop(node, this.infer(node.each, scope), inner)
        if (node.condition !== null) inner.apply(this.condition(node.condition, inner)[0])
        return listOf(this.infer(node.item, inner))
      }
      case 'map':
        return this.#map(node, scope)
      case 'get':
      case 'exists':
      case 'version':
      case 'revision':
      case 'expires':
        return this.#read(node, scope)
      case 'scan':
        return this.scan(node, scope, false)
      case 'call':
        return this.#call(node, scope)
      case 'conditional':
        return this.#conditional(node, scope)
      case 'unary':
      case 'logic':
      case 'comparison':
        if (node.operator === '-') return this.expect(node.operand, ['int', 'float'], 'the operand of -', scope)
        if (node.operator === '??') return this.#coalesce(node, scope)
        this.condition(node, scope)
        return BOOL
      case 'sum':
      case 'product': {
        let type = this.infer(node.first, scope)
        for (const { operator, operand, at } of node.terms)
          type = this.#operations.arithmetic(operator, type, this.infer(operand, scope), at)
        return type
      }
      case 'abort':
        this.aborted(this.infer(node.value, scope), scope)
        return NEVER
      case 'path':
        return this.#path(node, scope)
    }
  }

  #read(node: Get, scope: Scope): Inferred {
    const key = this.expect(node.key, ['string'], 'a key', scope)
    // Any write to a record can change what an index finds, so no fact about such a read is kept.
    if (node.type === 'get' && this.#indexOf(node.key))
      return this.#relations.join(this.#storedAt(key, fromDeclared), NULL)
    if (node.type === 'exists' || node.type === 'revision') return node.type === 'exists' ? BOOL : INT
    return this.#orNull(node, node.type === 'get' ? this.#storedAt(key, fromDeclared) : INT, scope)
  }

  /** Applies `typeOf` to the type of the value that a key holds. */
  #storedAt(key: Inferred, typeOf: (value: Type) => Inferred): Inferred {
    const types = declarationsOf(key).map(({ value }) => typeOf(value))
    return types.length === 0 ? typeOf(UNDECLARED) : this.#relations.joinAll(types)
  }

  /** Adds null to the type of a read, unless the program has ruled it out. */
  #orNull(node: Expression, type: Inferred, scope: Scope): Inferred {
    if (type === ANY) return ANY
    const place = this.#presenceOf(node)
    return place && scope.get(place.key) !== ANY ? type : this.#relations.join(type, NULL)
  }

  /** The place for the fact that a read from the store, or `caller()`, is not null. */
  #presenceOf(node: Expression): Place | undefined {
    if (node.type === 'get' || node.type === 'version') return this.facts.stored(node.key)
    if (node.type === 'expires') return this.facts.stored(node.key, 'expires')
    const key = this.#argumentOf(node, 'entry')
    return key ? this.facts.stored(key) : this.builtinOf(node) === 'caller' ? CALLER : undefined
  }

  #map({ entries }: MapNode, scope: Scope): Inferred {
    const fields = new Map<string, Inferred>()
    const others: Inferred[] = []
    for (const { key, value } of entries) {
      const name = onlyString(this.expect(key, ['string'], 'a key of a map', scope))
      if (name === undefined) others.push(this.infer(value, scope))
      else fields.set(name, this.infer(value, scope))
    }
    return mapOf(fields, this.#relations.joinAll(others))
  }

  scan({ prefix, yields, from, to, after, offset, limit, isPage }: Scan, scope: Scope, isDeleted: boolean): Inferred {
    this.expect(prefix, ['string'], 'the prefix of a scan', scope)
    const index = this.#indexOf(prefix)
    let hazard: number | undefined
    for (const bound of [from, to, after].filter((part) => part !== null)) {
      if (index !== undefined && prefix.type === 'call' && bound !== after) {
        const values = boundValues(bound, (name) => this.#callees.has(name))
        const mayBeNull = !isDeleted && values[0] === bound
        this.#columns(values, index, prefix.args.length, scope, mayBeNull)
        if (mayBeNull && caseOf(this.typeOf(bound), 'null') !== undefined) hazard = bound.at
        continue
      }
      const given = this.infer(bound, scope)
      if (bound !== after && (caseOf(given, 'int') || caseOf(given, 'float')))
        this.#operations.report(bound.at, 'a bound of a scan must be string; for a numeric key part, write key(…)')
      const type = this.#operations.expect(
        given,
        isDeleted ? ['string'] : ['string', 'null'],
        'a bound of a scan',
        bound.at,
      )
      // It is normal for `after` to be null on the first page.
      if (bound !== after && caseOf(type, 'null') !== undefined) hazard = bound.at
    }
    if (offset !== undefined) this.expect(offset, ['int'], 'the offset of a scan', scope)
    if (limit !== null) this.expect(limit, ['int'], 'the limit of a scan', scope)
    const key: Inferred = [{ kind: 'string', hazard, keys: caseOf(this.typeOf(prefix), 'string')?.keys }]
    const pairOf = (...pair: Inferred[]) => listOf(this.#relations.joinAll(pair), pair)
    if (yields === 'groups' && index !== undefined)
      return (isPage ? pageOf : listOf)(pairOf(fromDeclared(groupType(index)), fromDeclared(totalsType(index))))
    const source = yields && (index ?? declarationsOf(key)[0])
    const value = source ? fromDeclared(columnsType(source)) : this.#storedAt(key, fromDeclared)
    return isPage ? pageOf(value) : listOf(pairOf(key, value))
  }

  #indexOf(operand: Expression): DeclaredIndex | undefined {
    return calledIndex(operand, { indexes: this.#indexes })
  }

  /** Checks values for an index's columns from `first` onwards. */
  #columns(values: readonly Expression[], index: DeclaredIndex, first: number, scope: Scope, mayBeNull = false): void {
    for (const [offset, value] of values.entries()) {
      const column = index.columns[first + offset]
      this.infer(value, scope)
      if (column === undefined) continue
      const subject = `in the index ${index.name}, the value of ${abbreviate(column.name)}`
      this.checkFit(value, mayBeNull ? { kind: 'optional', of: column.type } : column.type, subject)
    }
  }

  #keyCall({ name, args }: CallExpression, key: DeclaredKey, scope: Scope): Inferred {
    for (const [index, arg] of args.entries()) {
      const part = key.parameters[index]
      this.infer(arg, scope)
      if (part) this.checkFit(arg, part.type, `in the key ${name}, the part ${abbreviate(part.name)}`)
    }
    return [{ kind: 'string', keys: [key] }]
  }

  #call(node: CallExpression, scope: Scope): Inferred {
    const key = this.#keys.get(node.name)
    if (key !== undefined) return this.#keyCall(node, key, scope)
    const index = this.#indexOf(node)
    if (index !== undefined) {
      this.#columns(node.args, index, 0, scope)
      return [{ kind: 'string', keys: [index.key] }]
    }
    const callee = this.#callees.get(node.name)
    const builtin = builtins.get(node.name)
    if (callee === undefined) {
      const args = node.args.map((arg) => this.infer(arg, scope))
      if (node.name === 'merge') this.observeExpected(node.args[1], args[0] ?? ANY)
      const result = builtin
        ? callBuiltin(builtin, { ...node, position: this.position(node.args[1]) }, args, this.#operations)
        : ANY
      if (node.name === 'entry') return this.#orNull(node, this.#storedAt(args[0] ?? ANY, entryOf), scope)
      return node.name === 'caller' ? this.#orNull(node, result, scope) : result
    }
    const { declaration, guarantees, result, writes, reason } = callee
    const learned = node.args.map((arg, index): Changes => {
      const parameter = declaration.parameters[index]
      const guarantee = guarantees?.[index] ?? ANY
      const subject = `in the call of ${node.name}, the argument ${abbreviate(parameter?.name ?? '')}`
      const accepted = parameter && acceptedBy(parameter)
      if (accepted?.kind === 'bool') {
        const { values } = caseOf(guarantee, 'bool') ?? {}
        const outcomes = this.condition(arg, scope, subject)
        return values?.size === 1 ? outcomes[values.has('true') ? 0 : 1] : NO_CHANGES
      }
      const type = this.infer(arg, scope)
      if (accepted !== undefined) this.checkFit(arg, accepted, subject)
      const isGuarded =
        !parameter?.defaultText && caseOf(type, 'null') && guarantee !== ANY && !caseOf(guarantee, 'null')
      return isGuarded ? (this.#assume(arg, NOT_NULL, scope) ?? NO_CHANGES) : NO_CHANGES
    })
    if (reason !== undefined) this.#addAbort(reason, scope)
    for (const changes of guarantees === null ? [null] : learned) scope.apply(changes)
    for (const statement of writes) this.written(statement, scope)
    return guarantees === null ? NEVER : result
  }

  #conditional({ choices, otherwise }: Conditional, scope: Scope): Inferred {
    const rest = scope.branch()
    const types = choices.map(({ condition, value }) => {
      const [ifTrue, ifFalse] = this.condition(condition, rest)
      const type = this.#inferIfReachable(value, rest.branch(ifTrue))
      rest.apply(ifFalse)
      return type
    })
    return this.#relations.joinAll([...types, this.#inferIfReachable(otherwise, rest)])
  }

  #inferIfReachable(node: Expression, scope: Scope): Inferred {
    const type = this.infer(node, scope)
    return scope.isReachable ? type : NEVER
  }

  #coalesce({ operands }: Logic, scope: Scope): Inferred {
    const mayAbort = operands.at(-1)?.type === 'abort'
    const types = operands.map((operand, index) =>
      this.infer(operand, mayAbort && index === 0 ? scope : scope.branch()),
    )
    this.observeExpected(operands.at(-1), types[0] ?? ANY)
    const [tested, second] = operands
    if (tested && second?.type === 'abort') scope.apply(this.#assume(tested, NOT_NULL, scope) ?? NO_CHANGES)
    const all = this.#relations.joinAll(types)
    return types.every((type) => caseOf(type, 'null')) ? all : without(all, 'null')
  }

  #path({ target, steps }: Path, scope: Scope): Inferred {
    let type = this.infer(target, scope)
    let place = this.facts.placeOf(target)
    let skipped = NEVER
    const index = this.#indexOf(target)
    if (index !== undefined) type = fromDeclared(totalsType(index))
    for (const step of steps) {
      this.#observe(step.at - 1, type)
      if (
        step.isOptional &&
        step.type === 'index' &&
        this.position(step.index) === 0 &&
        type.length === 1 &&
        caseOf(type, 'list')
      )
        this.#operations.report(step.at, '?.[0] still fails if this list is empty; write first(list)', 'empty-list')
      if (step.isOptional && caseOf(type, 'null')) {
        type = without(type, 'null')
        skipped = NULL
      }
      // A missing test for null is reported only at the first use.
      if (caseOf(type, 'null') && type.length > 1) this.facts.narrow(place, NOT_NULL, scope)
      type = this.#operations.element(
        type,
        this.keyOf(step, skipped === NULL ? scope.branch() : scope),
        step.at,
        step.type === 'index' ? this.position(step.index) : undefined,
      )
      place = this.facts.inside(place, step)
      type = this.facts.refine(type, place, scope)
      if (step.type === 'member') this.#observe(step.at + 1, type)
    }
    return this.#relations.join(type, skipped)
  }

  keyOf(step: Step, scope: Scope): Inferred {
    return step.type === 'member' ? typeOfConstant(step.name) : this.infer(step.index, scope)
  }

  /** The value of an int literal. */
  position(node: Expression | undefined): number | undefined {
    const value = node?.type === 'literal' ? this.#literals[node.slot] : undefined
    return typeof value === 'bigint' ? Number(value) : undefined
  }

  /** Assigns a loop's variables. `source` is the type of the value that the loop iterates over. */
  enterLoop({ names, each }: For | Comprehension, source: Inferred, scope: Scope, hasAllKeys = true): void {
    const types = this.#operations.loopVariables(source, names.length, each.at)
    const map = this.iterated(each)
    for (const [index, name] of names.entries()) {
      scope.set(name, types[index] ?? ANY)
      this.facts.assigned(name, [], ANY, scope)
    }
    const key: Expression = { type: 'variable', name: names[0], at: each.at }
    this.#types.set(key, types[0] ?? ANY)
    if (hasAllKeys && this.facts.placeOf(map)?.path[0] !== names[0]) this.#assumeKey(key, map, scope)
    if ((map.type === 'scan' && !map.isPage && !this.#mayRepeat(map)) || this.builtinOf(map) === 'owned')
      this.facts.narrow(this.facts.stored(key), NOT_NULL, scope)
  }

  /** Whether a scan can yield a record twice, so that an earlier iteration may have deleted the current key. */
  #mayRepeat({ prefix }: Scan): boolean {
    const open = prefix.type === 'call' ? this.#indexOf(prefix)?.columns.slice(prefix.args.length) : undefined
    return open?.some(({ isList }) => isList) === true
  }

  /** Returns `map` for a loop over `map` or `sort(keys(map))`. */
  iterated(each: Expression): Expression {
    const inner = this.#argumentOf(each, 'sort', 'reverse', 'slice', 'keys')
    return inner === undefined ? each : this.iterated(inner)
  }

  /** The name of the built-in function that `node` calls, or an empty string. */
  builtinOf(node: Expression): string {
    return node.type === 'call' && !this.#callees.has(node.name) && !this.#keys.has(node.name) && !this.#indexOf(node)
      ? node.name
      : ''
  }

  /** The first argument, if `node` calls one of these built-in functions. */
  #argumentOf(node: Expression, ...names: readonly string[]): Expression | undefined {
    return node.type === 'call' && names.includes(this.builtinOf(node)) ? node.args[0] : undefined
  }

  /** Checks a condition, and returns what it implies. */
  condition(node: Expression, scope: Scope, subject = 'a condition'): Outcomes {
    if (node.type === 'unary' && node.operator === '!')
      return swapped(this.condition(node.operand, scope, 'the operand of !'))
    if (node.type === 'logic' && node.operator !== '??') return this.#logic(node, scope)
    if (node.type === 'comparison') return this.#comparison(node, scope)
    const type = this.expect(node, ['bool'], subject, scope)
    const [container, element] = node.type === 'call' && this.#argumentOf(node, 'contains') ? node.args : []
    if (container !== undefined && element !== undefined) return this.#membership(element, container, scope)
    if (type.length === 0) return [NO_CHANGES, NO_CHANGES]
    const stored =
      node.type === 'variable' && !this.#isInStoredCondition ? this.facts.conditionIn(node.name, scope) : undefined
    if (stored === undefined || stored.type === 'get')
      return [this.#assume(node, TRUE, scope), this.#assume(node, FALSE, scope)]
    this.#isInStoredCondition = true
    const outcomes = this.condition(stored, scope)
    this.#isInStoredCondition = false
    return outcomes
  }

  #logic({ operator, operands }: Logic, scope: Scope): Outcomes {
    const ordered = (outcomes: Outcomes) => (operator === '&&' ? outcomes : swapped(outcomes))
    const rest = scope.branch()
    const exits = operands.map((operand) => {
      const [ifContinued, ifDecided] = ordered(this.condition(operand, rest, `an operand of ${operator}`))
      const exit = rest.branch(ifDecided).since(scope)
      rest.apply(ifContinued)
      return exit
    })
    return ordered([rest.since(scope), scope.either(exits)])
  }

  #comparison({ operator, left, right, at }: Comparison, scope: Scope): Outcomes {
    const a = this.infer(left, scope)
    const b = this.infer(right, scope)
    if (operator === 'in') {
      this.#operations.contained(a, b, at)
      return this.#membership(left, right, scope)
    }
    if (operator !== '==' && operator !== '!=') {
      for (const type of [a, b, this.#relations.join(a, b)])
        this.#operations.ordered(type, `an operand of ${operator}`, at)
      // If `(x ?? 0) > 0` holds, `x` is not null.
      const [value, fallback] = defaulted(left)
      const one = this.position(fallback)
      const other = this.position(right)
      if (value === undefined || one === undefined || other === undefined) return [NO_CHANGES, NO_CHANGES]
      const holdsForNull = operator.includes(one < other ? '<' : one > other ? '>' : '=')
      const outcomes: Outcomes = [this.#assume(value, NOT_NULL, scope), NO_CHANGES]
      return holdsForNull ? swapped(outcomes) : outcomes
    }
    this.observeExpected(right, a)
    this.#operations.comparable(a, b, at)
    const [node, type, other] =
      left.type === 'literal' ||
      left.type === 'constant' ||
      (right.type !== 'constant' && caseOf(b, 'null') && !caseOf(a, 'null'))
        ? [right, b, a]
        : [left, a, b]
    if ([left, right].some((side) => side.type === 'constant' && side.value === null) && this.#isNeverNull(node, type))
      this.#operations.report(
        at,
        `${describe(type)} never equals null${NULL_TESTS.get(node.type) ?? ''}`,
        'never-equal',
      )
    const outcomes: Outcomes = this.#operations.findings.has(at)
      ? [NO_CHANGES, NO_CHANGES]
      : this.#equality(node, type, other, scope)
    return operator === '==' ? outcomes : swapped(outcomes)
  }

  /** Whether a test for null is a mistake. A test that only repeats an earlier one is not. */
  #isNeverNull(node: Expression, type: Inferred): boolean {
    if (type === ANY || type.length === 0 || caseOf(type, 'null') || this.#presenceOf(node)) return false
    const [name, ...steps] = this.facts.placeOf(node)?.path ?? []
    if (name === undefined) return node.type === 'call' || NULL_TESTS.has(node.type)
    let declared = this.#declared.get(name)
    for (const step of steps) declared = declared?.kind === 'record' ? partType(declared, step.slice(1)) : undefined
    return declared !== undefined && declared.kind !== 'optional' && declared.kind !== 'any'
  }

  #equality(node: Expression, type: Inferred, other: Inferred, scope: Scope): Outcomes {
    if (other === ANY || other.length === 0) return [NO_CHANGES, NO_CHANGES]
    const text = onlyString(other)
    const tested = text === undefined ? undefined : this.#argumentOf(node, 'type')
    const kind = tested === undefined ? (without(other, 'null').length === 0 ? 'null' : undefined) : text
    if (kind === 'int' || kind === 'float') {
      // A value that is declared as a float may still be an int.
      return [
        this.#assume(tested ?? node, [...INT, { kind }], scope),
        kind === 'int' ? this.#assume(tested ?? node, without([...NOT_NULL, ...NULL], kind), scope) : NO_CHANGES,
      ]
    }
    if (kind !== undefined) {
      const those = (isSame: boolean) =>
        this.#assume(
          tested ?? node,
          [...NOT_NULL, ...NULL].filter((one) => (one.kind === kind) === isSame),
          scope,
        )
      return [those(true), those(false)]
    }
    const ifEqual = this.#assume(node, caseOf(other, 'float') ? this.#relations.join(other, INT) : other, scope)
    return [
      ifEqual,
      text === undefined ? NO_CHANGES : this.#assume(node, this.#relations.exclude(type, new Set([text])), scope),
    ]
  }

  #membership(element: Expression, container: Expression, scope: Scope): Outcomes {
    const type = this.#types.get(element) ?? ANY
    const [list, other] = this.#types.get(container) ?? ANY
    if (list?.kind !== 'list' || other !== undefined) {
      const inner = scope.branch()
      this.#assumeKey(element, container, inner)
      return [inner.since(scope), NO_CHANGES]
    }
    const listed = new Set(list.items?.flatMap((item) => onlyString(item) ?? []))
    return [
      this.#equality(element, type, list.of ?? ANY, scope)[0],
      this.#assume(element, this.#relations.exclude(type, listed), scope),
    ]
  }

  /** Records that a map has a key. */
  #assumeKey(key: Expression, container: Expression, scope: Scope): void {
    const [map, other] = this.#types.get(container) ?? ANY
    if (map?.kind !== 'map' || other !== undefined || caseOf(this.#relations.parts(map), 'null')) return
    this.facts.narrow(
      this.facts.inside(this.facts.placeOf(container), { type: 'index', index: key, at: key.at }),
      NOT_NULL,
      scope,
    )
  }

  /** Returns what follows if an expression has one of the kinds and strings in `allowed`. */
  #assume(node: Expression, allowed: Inferred, scope: Scope): Changes {
    const type = this.#types.get(node) ?? ANY
    if (allowed === ANY || type.length === 0) return NO_CHANGES
    if (this.#relations.restrict(type, allowed).length === 0) return null
    const [value, fallback] = defaulted(node)
    if (value && fallback?.type === 'constant' && allowed === (fallback.value === false ? TRUE : FALSE))
      return this.#assume(value, allowed, scope)
    const inner = scope.branch()
    this.facts.narrow(this.facts.placeOf(node), allowed, inner)
    if (node.type === 'exists' && allowed === TRUE) this.facts.narrow(this.facts.stored(node.key), NOT_NULL, inner)
    const source = (node.type === 'variable' && this.facts.conditionIn(node.name, scope)) || node
    if (!caseOf(allowed, 'null')) this.facts.narrow(this.#presenceOf(source), NOT_NULL, inner)
    if (node.type === 'path' && !caseOf(allowed, 'null')) {
      // If `a?.b` is not null, neither is `a`.
      let place = this.facts.placeOf(node.target)
      for (const step of node.steps) {
        if (step.isOptional) this.facts.narrow(place, NOT_NULL, inner)
        place = this.facts.inside(place, step)
      }
    }
    return inner.since(scope)
  }
}

const UNDECLARED: Type = { kind: 'any' }
const CALLER: Place = { key: '[caller]', path: ['caller()', ''], inputs: [] }
const ZERO: Inferred = [{ kind: 'int', isZero: true }]

/** The result of the built-in function `entry`, for a key that exists. */
const entryOf = memoize((value: Type): Inferred => {
  const int: Type = { kind: 'int' }
  const optional = (of: Type): Type => ({ kind: 'optional', of })
  const types = {
    value,
    version: int,
    revision: int,
    created: optional(int),
    expires: optional(int),
    owner: optional({ kind: 'string' }),
  }
  const fields = Object.entries(types).map(([name, type]) => ({ name, type, at: 0 }))
  return fromDeclared({ kind: 'record', name: 'entry(key)', fields })
})

/** The result of `page`. */
const pageOf = memoize((item: Inferred): Inferred => {
  const next = fromDeclared({ kind: 'optional', of: { kind: 'string' } })
  return mapOf(
    new Map([
      ['items', listOf(item)],
      ['next', next],
    ]),
    NEVER,
  )
})

const NULL_TESTS: ReadonlyMap<Expression['type'], string> = new Map([
  ['variable', '; add ? to its type if the value may be absent'],
  ['exists', '; write !exists key'],
  ['revision', '; an absent key has the revision 0'],
  ['scan', '; write len(scan prefix) == 0'],
])

function typeOfConstant(value: Value): Inferred {
  if (typeof value === 'string') return [{ kind: 'string', values: new Set([value]) }]
  if (value === 0n) return ZERO
  return typeof value === 'boolean' ? BOOL : typeof value === 'bigint' ? INT : [{ kind: typeName(value) }]
}

/** Splits `value ?? fallback` into its operands. Returns an empty list for any other expression. */
function defaulted(node: Expression): readonly Expression[] {
  return node.type === 'logic' && node.operator === '??' && node.operands.length === 2 ? node.operands : []
}

function swapped([ifTrue, ifFalse]: Outcomes): Outcomes {
  return [ifFalse, ifTrue]
}
