import type { Assignment, Block, Declaration, EndStatement, Expression, For, If, Put, Statement, Try } from '../ast.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import type { Finding } from '../diagnostics/rules.ts'
import { exceeded } from '../errors.ts'
import { limits } from '../limits.ts'
import { memoize } from '../lru.ts'
import type { CheckedProgram } from '../module/check.ts'
import { formatDefinition } from '../module/signature.ts'
import { isKeep } from '../runtime/ttl.ts'
import type { Value } from '../value.ts'
import { assignedNames, flatten } from '../walk.ts'
import { Expressions, type Summary } from './expressions.ts'
import { ownedKeys, type Place } from './facts.ts'
import { Identifiers } from './identifiers.ts'
import {
  ANY,
  BOOL,
  caseOf,
  declarationsOf,
  fromDeclared,
  type Inferred,
  mapOf,
  NEVER,
  NOT_NULL,
  NULL,
  nameOf,
  onlyString,
  STRING,
  without,
} from './inferred.ts'
import { Layouts } from './key-layouts.ts'
import { checkKeyUses } from './key-uses.ts'
import { checkLikelyMistakes } from './likely-mistakes.ts'
import { Operations, type TypeObserver } from './operations.ts'
import { PartOrder } from './part-order.ts'
import { Relations, TOO_COMPLEX } from './relations.ts'
import { type Changes, NO_CHANGES, Scope } from './scope.ts'
import { checkSimilarFields } from './similar-fields.ts'

/**
 * Finds the type mistakes in a module's programs, in source order. See "The type checker" in
 * docs/internals/language.md. Adds the names of the declared keys that a `put` writes to `writtenKeys`.
 */
export function checkTypes(
  programs: readonly CheckedProgram[],
  literals: readonly Value[],
  observe?: TypeObserver,
  writtenKeys = new Set<string>(),
): readonly Finding[] {
  const relations = new Relations(programs[0]?.tags ?? new Set())
  const keys = [...(programs[0]?.keys.values() ?? [])]
  const layouts = new Layouts(keys, relations)
  const order = keys.length > 0 ? new PartOrder(programs, relations) : undefined
  const identifiers = new Identifiers(keys)
  const owned = ownedKeys(programs, literals)
  const findings: Finding[] = []
  const summaryOf = memoize((program: CheckedProgram): Summary => {
    const operations = new Operations(relations, observe)
    const callees = new Map(Array.from(program.callees, ([name, callee]) => [name, summaryOf(callee)]))
    const expressions = new Expressions(program, callees, literals, operations, owned)
    const summary = new ProgramCheck(program, expressions, operations).run()
    if (order !== undefined) {
      checkKeyUses({ program, literals, layouts, expressions, operations })
      order.check(program, operations)
      identifiers.collect(program, expressions, operations)
    }
    checkSimilarFields(program, expressions, operations)
    checkLikelyMistakes({ program, callees, literals, expressions, operations })
    findings.push(...operations.findings.values())
    for (const name of operations.writtenKeys) writtenKeys.add(name)
    return summary
  })
  for (const program of programs) {
    try {
      if (program === programs[0]) findings.push(...layouts.collisions(), ...layouts.reserved())
      summaryOf(program)
    } catch (thrown) {
      if (thrown !== TOO_COMPLEX) throw thrown
      const { at } = program.declaration
      findings.push({
        at,
        rule: 'too-complex',
        sentence: exceeded('typeStepsMax', 'checking the types up to this program', limits.typeStepsMax + 1, at)
          .message,
      })
      break
    }
  }
  return [...findings, ...identifiers.findings()].sort((a, b) => a.at - b.at)
}

/** After this many passes over a program, the variables in a loop whose types still change get the type `any`. */
const EXACT_PASSES_MAX = 6
const EMPTY_MAP = mapOf(new Map(), NEVER)

/** The paths that leave one iteration of a loop. */
interface Iteration extends Record<'break' | 'continue', Changes[]> {
  readonly start: Scope
  readonly loop: For
  /** The fact that the loop's map still contains the keys that later iterations will visit. */
  readonly unvisited: Place | undefined
}

/** Checks one program's statements. The check is repeated until the types at the start of every loop are stable. */
class ProgramCheck {
  readonly #program: CheckedProgram
  readonly #declaration: Declaration
  readonly #expressions: Expressions
  readonly #operations: Operations
  readonly #relations: Relations
  /** For each loop, what earlier iterations may have changed. */
  readonly #carried = memoize((_loop: For) => new Map<string, Inferred>())
  readonly #iterations: Iteration[] = []
  #passes = 0
  #isStable = false
  /** The types of the parameters when the program returns. */
  #returned: readonly Inferred[] | null = null
  #result = NEVER

  constructor(program: CheckedProgram, expressions: Expressions, operations: Operations) {
    this.#program = program
    this.#declaration = program.declaration
    this.#expressions = expressions
    this.#operations = operations
    this.#relations = operations.relations
  }

  run(): Summary {
    const declaration = this.#declaration
    const { parameters, body, end } = declaration
    for (; !this.#isStable; this.#passes += 1) {
      this.#isStable = true
      this.#operations.findings.clear()
      this.#expressions.takeAborts(0)
      const scope = new Scope(this.#relations)
      for (const { name, type, at } of parameters) {
        scope.set(name, fromDeclared(type))
        this.#operations.observe?.(at, fromDeclared(type))
      }
      this.#block([...body, { type: 'return', value: null, at: end }], scope)
    }
    const nodes = flatten(body)
    const assignments = nodes.filter((node) => node.type === 'assignment')
    this.#reportUnread(assignments)
    this.#reportAlwaysNull(nodes.findLast(({ type }) => type === 'return')?.at ?? end)
    const assigned = assignedNames(body)
    // A helper that takes `any` and can abort may be a guard against null.
    const caught = new Set(flatten(nodes.flatMap((node) => (node.type === 'try' ? node.body : []))))
    const ofAny = nodes.some((node) => node.type === 'abort' && !caught.has(node)) ? NOT_NULL : ANY
    const guarantees = this.#returned?.map((type, index) =>
      assigned.has(parameters[index]?.name ?? '') ? ANY : type === ANY ? ofAny : type,
    )
    const declared = declaration.result === null ? ANY : fromDeclared(declaration.result)
    const result = withKeysOf(this.#result, declared)
    const { writes } = this.#expressions
    const reason = this.#expressions.takeAborts(0)
    const needsUse = writes.size === 0 && computesResult(declaration, reason !== undefined)
    return { declaration, guarantees: guarantees ?? null, result, writes, reason, needsUse }
  }

  #reportAlwaysNull(at: number): void {
    const { result, body } = this.#declaration
    // A body that only returns is a stub, and another mistake can hide the type of a result.
    if (body[0]?.type === 'return' || this.#operations.findings.size > 0) return
    if (result?.kind === 'optional' && this.#result.length === 1 && caseOf(this.#result, 'null'))
      this.#operations.report(
        at,
        `this program can only return null; no path returns ${nameOf(result.of)}`,
        'always-null',
      )
  }

  #reportUnread(assignments: readonly Assignment[]): void {
    const { reads } = this.#expressions
    // A declaration verifies its value, so it is useful by itself.
    const skipped = new Set([...reads, ...this.#declaration.variables.keys()])
    // A note already reports a change to an unread variable.
    for (const node of assignments) if (node.operator !== '=' || node.steps.length > 0) skipped.add(node.name)
    for (const { name, at } of assignments) {
      if (skipped.has(name) || name.startsWith('_')) continue
      skipped.add(name)
      this.#operations.report(
        at,
        `${abbreviate(name)} is assigned, but never read${this.#relations.suggest(name, reads)}`,
        'unused-variable',
      )
    }
  }

  #block(block: Block, scope: Scope): Scope {
    for (const statement of block) this.#statement(statement, scope)
    return scope
  }

  #statement(node: Statement, scope: Scope): void {
    const expressions = this.#expressions
    switch (node.type) {
      case 'getStatement':
        return void expressions.infer(node.get, scope)
      case 'callStatement':
        return expressions.callStatement(node.call, scope)
      case 'put':
        return this.#put(node, scope)
      case 'delete': {
        const deleted =
          node.key.type === 'scan'
            ? expressions.scan(node.key, scope, true)
            : expressions.expect(node.key, ['string'], 'a key', scope)
        const { hazard } = caseOf(deleted, 'string') ?? {}
        if (hazard !== undefined)
          this.#operations.report(hazard, 'this bound may be null, and then does not limit which keys are deleted')
        const keys = declarationsOf(node.key.type === 'scan' ? expressions.typeOf(node.key.prefix) : deleted)
        for (const { name } of keys) expressions.written(`delete ${name}`, scope)
        return expressions.written(keys.length > 0 ? 'delete ?' : 'delete', scope)
      }
      case 'assignment':
        return this.#assign(node, scope)
      case 'if':
        return this.#if(node, scope)
      case 'for':
        return this.#for(node, scope)
      case 'try':
        return this.#try(node, scope)
      case 'break':
      case 'continue': {
        const iteration = this.#iterations.at(-1)
        iteration?.[node.type].push(scope.since(iteration.start))
        return void scope.apply(null)
      }
      case 'return':
      case 'abort':
        return this.#end(node, scope)
      default:
        return node satisfies never
    }
  }

  #put({ key, value, ttl }: Put, scope: Scope): void {
    const expressions = this.#expressions
    const declarations = declarationsOf(expressions.expect(key, ['string'], 'a key', scope))
    const type = expressions.infer(value, scope)
    if (caseOf(type, 'null'))
      this.#operations.report(value.at, 'null cannot be stored, but this value may be null; use delete to remove a key')
    for (const { name, value: declared } of declarations) {
      expressions.checkFit(value, declared, `at the key ${name}, the value`, name)
      this.#operations.writtenKeys.add(name)
    }
    const [lifetime, other] = this.#ttl(ttl, scope)
    const { facts } = expressions
    expressions.written('put', scope)
    facts.narrow(facts.stored(key), NOT_NULL, scope)
    if (lifetime?.kind === 'int' && !other) facts.narrow(facts.stored(key, 'expires'), NOT_NULL, scope)
  }

  #ttl(ttl: Put['ttl'], scope: Scope): Inferred {
    if (ttl === null || (isKeep(ttl) && !this.#program.facts.variables.has('keep'))) return NULL
    if (isKeep(ttl))
      this.#operations.report(
        ttl.at,
        'keep is a variable here, so ttl keep uses its value instead of keeping the expiry; rename the variable',
      )
    return this.#expressions.expect(ttl, ['int', 'string', 'null'], 'a ttl', scope)
  }

  #end({ type, value, at }: EndStatement, scope: Scope): void {
    const { result, parameters, end, isExported } = this.#declaration
    const given = value === null ? NULL : this.#expressions.infer(value, scope)
    if (type === 'abort') this.#expressions.aborted(given, scope)
    if (type === 'return' && result !== null) {
      if (value !== null) this.#expressions.checkFit(value, result, 'the result')
      else if (scope.isReachable && this.#relations.misfit(NULL, result) !== undefined)
        this.#operations.report(
          at,
          `${at === end ? 'the program can end here without a return' : 'this returns nothing'}, but the result must be ${nameOf(result)}`,
        )
      const leaked = isExported && this.#relations.leakedField(given, result)
      if (leaked)
        this.#operations.report(
          value?.at ?? at,
          `the caller also receives the result${leaked}; declare that field, or use a named type, which drops other fields`,
          'leaked-field',
        )
    }
    if (type === 'return' && scope.isReachable) {
      this.#result = this.#relations.join(this.#result, given)
      this.#returned = parameters.map(({ name }, index) =>
        this.#relations.join(this.#returned?.[index] ?? NEVER, scope.get(name)),
      )
    }
    scope.apply(null)
  }

  #assign(node: Assignment, scope: Scope): void {
    const { name, steps, operator, value, at } = node
    const expressions = this.#expressions
    const operations = this.#operations
    const relations = this.#relations
    const keys = steps.map((step) => expressions.keyOf(step, scope))
    const right = expressions.infer(value, scope)
    const holders: Inferred[] = []
    let old = expressions.variable(name, scope)
    let place = expressions.facts.placeOf({ type: 'variable', name, at })
    for (const [index, step] of steps.entries()) {
      // An assignment creates a missing map.
      operations.checkDefault(old, step.at, ['{}'])
      const holder = caseOf(old, 'null') && !caseOf(old, 'list') ? relations.join(without(old, 'null'), EMPTY_MAP) : old
      holders.push(holder)
      operations.observe?.(step.at - 1, holder)
      const isReplaced = operator === '=' && index === steps.length - 1
      if (isReplaced)
        expressions.observeExpected(
          value,
          caseOf(holder, 'map')?.fields?.get(onlyString(keys[index] ?? ANY) ?? '') ?? ANY,
        )
      old = isReplaced ? NEVER : operations.element(holder, keys[index] ?? ANY, step.at)
      place = expressions.facts.inside(place, step)
      old = expressions.facts.refine(old, place, scope)
    }
    const part = operator === '=' ? right : operations.arithmetic(operator.charAt(0), old, right, at)
    const whole = steps.reduceRight(
      (built, step, index) => operations.withElement(holders[index] ?? ANY, keys[index] ?? ANY, built, step.at),
      part,
    )
    const last = steps.at(-1)
    const isUntested = operator !== '=' && steps.length === 1 && place !== undefined && scope.get(place.key) === ANY
    // A variable as the index often holds a field name of another record, so only an index such as `row.name` counts.
    const mayAddField = isUntested && last?.type === 'index' && last.index.type === 'path' && keys[0] === STRING
    scope.set(
      name,
      this.#asDeclared(node, mayAddField && whole !== ANY ? whole.map((one) => ({ ...one, hazard: at })) : whole),
    )
    if (last?.type !== 'index') operations.observe?.(last ? last.at + 1 : at, last ? part : scope.get(name))
    const kept = this.#iterations.filter((iteration) => this.#keepsKeys(node, place, iteration, scope))
    expressions.facts.assigned(name, steps, part, scope)
    for (const { unvisited } of kept) expressions.facts.narrow(unvisited, NOT_NULL, scope)
    if ((right === BOOL || (value.type === 'get' && operator === '=' && steps.length === 0)) && whole === right)
      expressions.facts.assignedCondition(name, value, scope)
  }

  /** Whether an assignment to `target` replaces a loop's map, but removes at most the current key. */
  #keepsKeys({ value }: Assignment, target: Place | undefined, { loop, unvisited }: Iteration, scope: Scope): boolean {
    if (unvisited === undefined || scope.get(unvisited.key) === ANY || value.type !== 'call') return false
    const expressions = this.#expressions
    const builtin = expressions.builtinOf(value)
    const [map, key] = value.args
    const isTarget = (node?: Expression) => node && expressions.facts.placeOf(node)?.key === target?.key
    if (!isTarget(expressions.iterated(loop.each))) return false
    if (builtin === 'merge') return value.args.some(isTarget)
    const isCurrent = key?.type === 'variable' && key.name === loop.names[0]
    return isTarget(map) === true && (builtin === 'set' || (builtin === 'unset' && isCurrent))
  }

  /** Checks a variable's new value against its declared type, if any. Returns the variable's new type. */
  #asDeclared({ name, steps, operator, value, at }: Assignment, whole: Inferred): Inferred {
    const declared = this.#declaration.variables.get(name)
    if (declared === undefined) return whole
    const problem = this.#relations.misfit(whole, declared)
    if (operator === '=' && steps.length === 0) this.#expressions.checkFit(value, declared, abbreviate(name))
    else if (problem !== undefined) this.#operations.report(at, abbreviate(name) + problem)
    const type = fromDeclared(declared)
    if (problem === undefined && whole !== ANY) {
      const map = caseOf(whole, 'map')
      const tagOf = (tag: string) =>
        map?.fields?.get(tag)?.every(({ kind }) => kind === 'string') ? this.#relations.field(map, tag) : ANY
      return withKeysOf(whole, this.#relations.narrowed(this.#relations.restrict(type, whole), tagOf))
    }
    const fallback = value.type === 'logic' ? value.operands.at(-1) : undefined
    const hasDefault =
      fallback !== undefined && fallback.type !== 'get' && !caseOf(this.#expressions.typeOf(fallback), 'null')
    return hasDefault || steps.length > 0 || operator !== '=' ? without(type, 'null') : type
  }

  #if({ branches, otherwise }: If, scope: Scope): void {
    const rest = scope.branch()
    const ends = branches.map(({ condition, body }) => {
      const [ifTrue, ifFalse] = this.#expressions.condition(condition, rest)
      const end = this.#block(body, rest.branch(ifTrue)).since(scope)
      rest.apply(ifFalse)
      return end
    })
    scope.apply(scope.either([...ends, this.#block(otherwise, rest).since(scope)]))
  }

  /** An abort undoes the body's writes and assignments, so the handler starts with what was known before the body. */
  #try({ body, name, nameAt, handler, at }: Try, scope: Scope): void {
    const expressions = this.#expressions
    const first = expressions.aborts.length
    const completed = this.#block(body, scope.branch()).since(scope)
    const reason = expressions.takeAborts(first)?.()
    if (reason === undefined && scope.isReachable)
      this.#operations.report(
        at,
        'nothing in this block can abort, and errors such as duplicate cannot be caught',
        'nothing-to-catch',
      )
    const caught = scope.branch()
    caught.set(name, reason ?? NEVER)
    expressions.facts.assigned(name, [], ANY, caught)
    this.#operations.observe?.(nameAt, caught.get(name))
    scope.apply(scope.either([completed, this.#block(handler, caught).since(scope)]))
  }

  #for(loop: For, scope: Scope): void {
    const source = this.#expressions.infer(loop.each, scope)
    const carried = this.#carried(loop)
    const { facts } = this.#expressions
    const iterated = this.#expressions.iterated(loop.each)
    const isTracked = caseOf(this.#expressions.typeOf(iterated), 'map')
    const map = isTracked ? facts.placeOf(iterated) : undefined
    const unvisited = map && { ...map, key: `[loop ${loop.at}]`, path: [...map.path, ''] }
    facts.narrow(unvisited, NOT_NULL, scope)
    const start = scope.apply(scope.either([NO_CHANGES, carried]))
    const iteration: Iteration = { start, loop, unvisited, break: [], continue: [] }
    const body = scope.branch()
    this.#expressions.enterLoop(loop, source, body, unvisited === undefined || scope.get(unvisited.key) !== ANY)
    for (const [index, name] of loop.names.entries())
      this.#operations.observe?.(loop.at + 1 + 2 * index, body.get(name))
    this.#iterations.push(iteration)
    this.#block([...loop.body, { type: 'continue', at: loop.at }], body)
    this.#iterations.pop()
    const changes = [...(scope.either(iteration.continue) ?? [])]
    const joined = changes.map(([key, type]) => [key, this.#relations.join(carried.get(key) ?? NEVER, type)] as const)
    if (joined.some(([key, type]) => type !== carried.get(key))) {
      this.#isStable = false
      for (const [key, type] of joined) carried.set(key, this.#passes < EXACT_PASSES_MAX ? type : ANY)
    }
    scope.apply(scope.either([NO_CHANGES, carried, ...iteration.break]))
  }
}

/**
 * Whether a program returns a value, and is not meant to validate its arguments. A program that can abort, takes `any` or
 * parses an argument counts as a validation, unless it returns a changed argument or a new record of an argument's type.
 */
function computesResult({ parameters, body, result }: Declaration, canAbort: boolean): boolean {
  const nodes = flatten(body)
  const results = nodes.flatMap((node) => (node.type === 'return' && node.value) || [])
  const typeOf = (node?: Expression) =>
    node?.type === 'variable' ? parameters.find(({ name }) => name === node.name)?.type : undefined
  const parses = nodes.some(
    (node) => node.type === 'call' && PARSERS.includes(node.name) && typeOf(node.args[0])?.kind === 'string',
  )
  if (!canAbort && !parses && parameters.every(({ type }) => type.kind !== 'any')) return results.length > 0
  const assigned = assignedNames(body)
  const isUnchanged = (node: Expression) => node.type === 'variable' && typeOf(node) && !assigned.has(node.name)
  const changed = results.filter((node) => !isUnchanged(node))
  if (result?.kind === 'record' && parameters.some(({ type }) => formatDefinition(type) === formatDefinition(result)))
    return changed.length > 0
  return changed.some((node) =>
    typeOf(node.type === 'call' && ['merge', 'set'].includes(node.name) ? node.args[0] : node),
  )
}

/** The functions that fail if a string is malformed. */
const PARSERS = ['time', 'int', 'float']

/** Lets a key keep its declaration in a variable or result of the type `string`. */
function withKeysOf(value: Inferred, declared: Inferred): Inferred {
  const keys = declarationsOf(value)
  if (keys.length === 0) return declared
  return declared === ANY ? value : declared.map((one) => (one.kind === 'string' ? { ...one, keys } : one))
}
