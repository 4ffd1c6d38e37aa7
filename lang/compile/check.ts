import type {
  Block,
  CallExpression,
  Comprehension,
  Declaration,
  DeclaredIndex,
  DeclaredKey,
  Expression,
  Get,
  MapNode,
  Path,
  Scan,
  Statement,
  Step,
} from '../ast.ts'
import { builtins } from '../builtins/index.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { lint } from '../diagnostics/lint/lint.ts'
import type { Check, ModuleScope } from '../diagnostics/lint/rule.ts'
import { adviceOnConstant, adviceOnFunction } from '../diagnostics/name-hint.ts'
import { suggestion } from '../diagnostics/suggestion.ts'
import { statementHint } from '../diagnostics/syntax-hint.ts'
import { TokenError } from '../errors.ts'
import { boundValues, calledIndex } from '../indexes/definition.ts'
import { checkedKey, keyProblem } from '../keys.ts'
import { isOmittable } from '../module/defaults.ts'
import { formatIndex, formatKey, shortestPrefix } from '../module/signature.ts'
import { isKeep } from '../runtime/ttl.ts'
import { checkClauses, checkDeletable, checkIndexRange, isTotal } from './check-reads.ts'
import { isInPlaceUpdate } from './in-place.ts'

/**
 * Identifies a literal. `slot` is its index among the program's literals, and `at` is its token index for error
 * reporting.
 */
export interface LiteralPlace {
  readonly slot: number
  readonly at: number
}

/** A constant key in a map literal: either a string literal or an unquoted name. */
export type MapKey = LiteralPlace | { readonly word: string; readonly at: number }

/** A store access whose key or scan prefix is given directly as a literal or a parameter. */
export interface KeyUse {
  readonly right: 'read' | 'scan' | 'write'
  readonly key: Expression & { readonly type: 'literal' | 'parameter' }
}

/** The results of statically analyzing a program. They do not depend on the values of its literals. */
export interface Facts {
  /** Maps each variable name to its zero-based slot in the frame. */
  readonly variables: ReadonlyMap<string, number>
  /**
   * The number of comprehension variables, such as `x` in `[x + 1 for x in list]`. The frame stores them after the
   * ordinary variables.
   */
  readonly localCount: number
  /**
   * Maps token indexes to comprehension variables, which are numbered from 0. Two kinds of token have an entry:
   * - A use of a variable, such as the first `x` in `[x + 1 for x in list]`, maps to that variable.
   * - The opening `[` of a comprehension maps to the first variable that the comprehension declares.
   */
  readonly locals: ReadonlyMap<number, number>
  /** Whether the program belongs to a module. Modules have stricter rules: for example, `"a" + null` is an error. */
  readonly isStrict: boolean
  /** Maps each callee to the token index of its first call site. */
  readonly calls: ReadonlyMap<Declaration, number>
  /** The declared keys that the program builds, or finds through an index. */
  readonly builtKeys: ReadonlySet<DeclaredKey>
  readonly readIndexes: ReadonlySet<DeclaredIndex>
  /** The store accesses whose operand is a call of a declared key or its index. They also count as `computedKeys`. */
  readonly declaredKeyUses: readonly { readonly right: KeyUse['right']; readonly name: string }[]
  /** The variables whose list or map value may be updated in place. */
  readonly changed: ReadonlySet<string>
  /** Maps each parameter that the program uses to the token index of its first use. */
  readonly parameters: ReadonlyMap<string, number>
  readonly parameterNames: ReadonlySet<string>
  /** The parameters that are used as keys. Each maps to the token index where it first appears as a key. */
  readonly keyParameters: ReadonlyMap<string, number>
  /** The parameters that are used as scan prefixes. Each maps to the token index where it first appears as a prefix. */
  readonly prefixParameters: ReadonlyMap<string, number>
  /** The indexes of the literals that are used as the key in a `get`. */
  readonly literalReads: readonly number[]
  /** The parameters that are used as the key in a `get`. */
  readonly parameterReads: ReadonlySet<string>
  /** The literals that are used as store keys. */
  readonly keyLiterals: readonly LiteralPlace[]
  readonly prefixLiterals: readonly LiteralPlace[]
  /** Every literal or parameter used as a key or prefix, with the kind of access. Includes branches that never run. */
  readonly keyUses: readonly KeyUse[]
  /**
   * How the program accesses dynamically computed keys: read, scan or write. An access counts even if it is in a branch
   * that never runs.
   */
  readonly computedKeys: ReadonlySet<KeyUse['right']>
  /**
   * The keys of map literals, one list per map. The check for duplicate keys runs later, in `bind`, because static
   * analysis has no access to the contents of string literals.
   */
  readonly mapKeys: readonly (readonly MapKey[])[]
  /** Whether there is a statement that writes, even in a branch that never runs. */
  readonly canWrite: boolean
  /**
   * Whether the program contains a `delete scan`, which needs a run-time safety check (see `NullJoins`). Without the
   * check, `delete scan ("user/" + id)` would delete every user if `id` were null.
   *
   * Always false in a module, where `"user/" + null` is already an error.
   */
  readonly deletesRanges: boolean
  /** Whether there is a `ttl` or an `expires`, even in a branch that never runs. */
  readonly usesExpiry: boolean
  /** Lint checks, deferred until the values of the literals are known. */
  readonly lints: readonly Check[]
}

/**
 * Checks a program for static errors, such as an unknown name or a wrong argument count, and throws a TokenError if it
 * finds one. Checks that need the values of literals run later.
 */
export function check(program: { readonly body: Block }, module?: ModuleScope): Facts {
  return new Checker(module).facts(program.body)
}

class Checker {
  readonly #facts = {
    variables: new Map<string, number>(),
    localCount: 0,
    locals: new Map<number, number>(),
    isStrict: false,
    calls: new Map<Declaration, number>(),
    builtKeys: new Set<DeclaredKey>(),
    readIndexes: new Set<DeclaredIndex>(),
    declaredKeyUses: [] as Facts['declaredKeyUses'][number][],
    changed: new Set<string>(),
    parameters: new Map<string, number>(),
    keyParameters: new Map<string, number>(),
    prefixParameters: new Map<string, number>(),
    literalReads: [] as number[],
    parameterReads: new Set<string>(),
    keyLiterals: [] as LiteralPlace[],
    prefixLiterals: [] as LiteralPlace[],
    keyUses: [] as KeyUse[],
    computedKeys: new Set<KeyUse['right']>(),
    mapKeys: [] as (readonly MapKey[])[],
    canWrite: false,
    deletesRanges: false,
    usesExpiry: false,
  }
  /**
   * The token index of each variable's first use. If the variable turns out never to be assigned, the error points
   * there.
   */
  readonly #uses = new Map<string, number>()
  /** The token indexes at which a variable is used as a key or scan prefix. Used only to improve error messages. */
  readonly #keyUses = new Set<number>()
  readonly #module: ModuleScope | undefined
  /** The variables of the enclosing comprehensions, innermost last. */
  readonly #locals: { readonly name: string; readonly index: number }[] = []
  /** The loop nesting depth of the statement being checked. */
  #loops = 0

  constructor(module: ModuleScope | undefined) {
    this.#module = module
    this.#facts.isStrict = module !== undefined
    for (const { name } of module?.declaration.parameters ?? []) this.#declareVariable(name)
  }

  facts(body: Block): Facts {
    this.#block(body)
    const { variables, parameters } = this.#facts
    for (const [name, at] of this.#uses) if (!variables.has(name)) throw this.#unassignedError(name, at)
    return { ...this.#facts, parameterNames: new Set(parameters.keys()), lints: lint(body, this.#module) }
  }

  #block(block: Block): void {
    for (const statement of block) this.#statement(statement)
  }

  #statement(statement: Statement): void {
    switch (statement.type) {
      case 'getStatement':
        return this.#expression(statement.get)
      case 'callStatement':
        if (this.#module?.programs.has(statement.call.name)) return this.#expression(statement.call)
        if (statement.call.name === 'log' && !this.#module?.keys.has('log') && !this.#module?.indexes.has('log'))
          return this.#all(statement.call.args)
        throw this.#unusedCallError(statement.call)
      case 'put':
        this.#facts.canWrite = true
        this.#key(statement.key, 'write')
        this.#expression(statement.value)
        if (statement.ttl !== null) this.#ttl(statement.ttl)
        return
      case 'delete':
        this.#facts.canWrite = true
        if (statement.key.type !== 'scan') return this.#key(statement.key, 'write')
        checkDeletable(statement.key)
        this.#facts.computedKeys.add('write')
        if (statement.key.prefix.type === 'call') this.#recordKeyUse(statement.key.prefix, 'write')
        this.#facts.deletesRanges = !this.#facts.isStrict
        return this.#expression(statement.key)
      case 'assignment':
        if (statement.declared !== undefined && this.#module === undefined)
          throw new TokenError('syntax_error', 'a variable can have a type only in a module', statement.at)
        this.#declareVariable(statement.name)
        if (isInPlaceUpdate(statement)) this.#facts.changed.add(statement.name)
        this.#steps(statement.steps)
        return this.#expression(statement.value)
      case 'if':
        for (const { condition, body } of statement.branches) {
          this.#expression(condition)
          this.#block(body)
        }
        return this.#block(statement.otherwise)
      case 'for':
        for (const name of statement.names) this.#declareVariable(name)
        this.#expression(statement.each)
        this.#loops += 1
        this.#block(statement.body)
        this.#loops -= 1
        return
      case 'try':
        this.#block(statement.body)
        this.#declareVariable(statement.name)
        return this.#block(statement.handler)
      case 'break':
      case 'continue':
        if (this.#loops > 0) return
        throw new TokenError('syntax_error', `${statement.type} is only allowed inside a for loop`, statement.at)
      case 'return':
      case 'abort':
        if (statement.value !== null) this.#expression(statement.value)
        return
      default:
        return statement satisfies never
    }
  }

  #expression(expression: Expression): void {
    switch (expression.type) {
      case 'constant':
      case 'literal':
        return
      case 'variable': {
        const local = this.#locals.findLast(({ name }) => name === expression.name)
        if (local === undefined) recordFirstUse(this.#uses, expression)
        else this.#facts.locals.set(expression.at, local.index)
        return
      }
      case 'parameter':
        if (this.#module === undefined) return recordFirstUse(this.#facts.parameters, expression)
        throw new TokenError(
          'syntax_error',
          'in a module, parameters are declared and written without $',
          expression.at,
        )
      case 'template':
        return this.#all(expression.values)
      case 'comprehension':
        return this.#comprehension(expression)
      case 'conditional':
        for (const { condition, value } of expression.choices) this.#all([condition, value])
        return this.#expression(expression.otherwise)
      case 'list':
        return this.#all(expression.items)
      case 'map':
        return this.#map(expression)
      case 'get':
      case 'exists':
      case 'version':
      case 'revision':
        return this.#get(expression)
      case 'expires':
        this.#facts.usesExpiry = true
        return this.#get(expression)
      case 'scan':
        return this.#scan(expression)
      case 'call':
        return this.#call(expression)
      case 'unary':
        return this.#expression(expression.operand)
      case 'logic': {
        const early = expression.operands.slice(0, -1).find(({ type }) => type === 'abort')
        if (early)
          throw new TokenError(
            'syntax_error',
            'abort must be the last operand of ??; put its value in parentheses',
            early.at,
          )
        return this.#all(expression.operands)
      }
      case 'abort':
        return this.#expression(expression.value)
      case 'comparison':
        this.#expression(expression.left)
        return this.#expression(expression.right)
      case 'sum':
      case 'product':
        this.#expression(expression.first)
        for (const { operand } of expression.terms) this.#expression(operand)
        return
      case 'path':
        return this.#path(expression)
      default:
        return expression satisfies never
    }
  }

  #all(expressions: readonly Expression[]): void {
    for (const expression of expressions) this.#expression(expression)
  }

  #comprehension({ item, names, each, condition, at }: Comprehension): void {
    this.#expression(each)
    this.#facts.locals.set(at, this.#facts.localCount)
    for (const name of names) this.#locals.push({ name, index: this.#facts.localCount++ })
    this.#all(condition === null ? [item] : [condition, item])
    this.#locals.length -= names.length
  }

  #steps(steps: readonly Step[]): void {
    for (const step of steps) if (step.type === 'index') this.#expression(step.index)
  }

  #declareVariable(name: string): void {
    if (!this.#facts.variables.has(name)) this.#facts.variables.set(name, this.#facts.variables.size)
  }

  #ttl(ttl: Expression): void {
    this.#facts.usesExpiry = true
    // The parser treats `keep` in `ttl keep` as a variable. Skip it, so that we do not report it as unassigned.
    if (!isKeep(ttl)) this.#expression(ttl)
  }

  #get({ type, key }: Get): void {
    const index = calledIndex(key, this.#module ?? {})
    if (index !== undefined && key.type === 'call' && (type === 'get' || type === 'exists')) {
      const { name, isUnique, columns } = index
      if (isUnique && key.args.length === columns.length) return this.#indexCall(index, key)
      const problem = isUnique
        ? `needs all values of ${formatIndex(index)}`
        : `needs a unique index, but ${name} is not unique`
      throw new TokenError('syntax_error', `${type} ${problem}; use scan or page to read several records`, key.at)
    }
    this.#key(key, 'read')
    if (type !== 'get') return
    if (key.type === 'literal') this.#facts.literalReads.push(key.slot)
    if (key.type === 'parameter') this.#facts.parameterReads.add(key.name)
  }

  #key(key: Expression, right: KeyUse['right']): void {
    this.#expression(key)
    this.#recordKeyUse(key, right)
    if (key.type === 'variable') this.#keyUses.add(key.at)
    if (key.type === 'parameter') recordFirstUse(this.#facts.keyParameters, key)
    if (key.type === 'literal') this.#facts.keyLiterals.push(key)
    if (key.type === 'constant') checkedKey(key.value, keyProblem, 'a key', key.at)
  }

  #recordKeyUse(key: Expression, right: KeyUse['right']): void {
    if (key.type === 'literal' || key.type === 'parameter') this.#facts.keyUses.push({ right, key })
    else this.#facts.computedKeys.add(right)
    if (key.type !== 'call') return
    const declared = this.#module?.indexes.get(key.name)?.key ?? this.#module?.keys.get(key.name)
    if (declared !== undefined) this.#facts.declaredKeyUses.push({ right, name: declared.name })
  }

  #indexCall(index: DeclaredIndex, call: CallExpression): void {
    this.#all(call.args)
    this.#facts.readIndexes.add(index)
    this.#facts.builtKeys.add(index.key)
    this.#recordKeyUse(call, 'scan')
  }

  #path({ target, steps }: Path): void {
    const index = calledIndex(target, this.#module ?? {})
    if (index !== undefined && target.type === 'call' && isTotal(index, target, steps))
      return this.#indexCall(index, target)
    this.#expression(target)
    this.#steps(steps)
  }

  #scan(scan: Scan): void {
    const { prefix, yields, from, to, after, offset = null, limit, isPage } = scan
    const index = calledIndex(prefix, this.#module ?? {})
    if (
      (isPage || yields === 'columns') &&
      index === undefined &&
      !(prefix.type === 'call' && this.#module?.keys.has(prefix.name))
    ) {
      const near = prefix.type === 'call' ? this.#suggestProgram(prefix.name) : ''
      throw new TokenError(
        'syntax_error',
        `${isPage ? 'page' : yields} needs an index or a declared key of a module${near}`,
        prefix.at,
      )
    }
    checkClauses(scan, index)
    if (index !== undefined && prefix.type === 'call') {
      this.#indexCall(index, prefix)
      const bounds = [from, to].map((bound) =>
        bound ? boundValues(bound, (name) => this.#module?.programs.has(name) === true) : [],
      )
      checkIndexRange(index, prefix, scan, Math.max(...bounds.map(({ length }) => length)))
      return this.#all([...bounds.flat(), ...[after, offset, limit].filter((clause) => clause !== null)])
    }
    if (prefix.type === 'call') this.#call(prefix, true)
    else this.#expression(prefix)
    this.#recordKeyUse(prefix, 'scan')
    if (prefix.type === 'variable') this.#keyUses.add(prefix.at)
    if (prefix.type === 'parameter') recordFirstUse(this.#facts.prefixParameters, prefix)
    if (prefix.type === 'literal') this.#facts.prefixLiterals.push(prefix)
    for (const clause of [from, to, after, limit]) if (clause !== null) this.#expression(clause)
  }

  #map({ entries }: MapNode): void {
    const keys: MapKey[] = []
    const words = new Set<string>()
    for (const { key, value, at } of entries) {
      if (key.type === 'literal') keys.push({ slot: key.slot, at })
      else if (key.type === 'constant' && typeof key.value === 'string') {
        if (words.has(key.value)) throw duplicateKey(key.value, at)
        words.add(key.value)
        keys.push({ word: key.value, at })
      } else this.#expression(key)
      this.#expression(value)
    }
    if (keys.length > Math.max(words.size, 1)) this.#facts.mapKeys.push(keys)
  }

  #call({ name, args, at }: CallExpression, isPrefix = false): void {
    this.#all(args)
    const key = this.#module?.keys.get(name)
    if (key !== undefined) return this.#keyCall(key, args.length, isPrefix, at)
    if (this.#module?.indexes.has(name))
      throw new TokenError(
        'syntax_error',
        `${name} is an index, which only get, exists, scan, page, .count and .sum can read`,
        at,
      )
    const program = this.#module?.programs.get(name)
    if (program !== undefined) return this.#programCall(program, args.length, at)
    if (name === 'log') throw new TokenError('unknown_name', 'log(…) prints values, and has no result', at)
    const builtin = builtins.get(name)
    if (builtin === undefined) {
      throw new TokenError(
        'unknown_name',
        `there is no function ${abbreviate(name)}${this.#suggestProgram(name) || adviceOnFunction(name)}`,
        at,
      )
    }
    const [least, most] = builtin.arity
    if ((name === 'entry' || name === 'owned') && args[0] !== undefined) this.#recordKeyUse(args[0], 'read')
    if (args.length >= least && args.length <= most) return
    throw new TokenError(
      'syntax_error',
      `${name} takes ${describeArity(least, most)}, not ${args.length}: ${builtin.signature}`,
      at,
    )
  }

  #keyCall(key: DeclaredKey, args: number, isPrefix: boolean, at: number): void {
    this.#facts.builtKeys.add(key)
    const { length } = key.parameters
    if (isPrefix && args < shortestPrefix(key).parameters) {
      const advice = 'declare a fixed part before the omitted ones and none after them, or use keyPrefix(…)'
      throw new TokenError(
        'syntax_error',
        `this prefix of ${abbreviate(formatKey(key), 200)} also covers other keys; ${advice}`,
        at,
      )
    }
    if (isPrefix ? args < length : args === length) return
    const problem =
      args === length
        ? 'is a single key here; use get, or give scan only the leading parts'
        : `takes ${describeArgumentCount(length)}, not ${args}${args < length ? '; only scan can omit parts' : ''}`
    throw new TokenError('syntax_error', `${abbreviate(formatKey(key), 200)} ${problem}`, at)
  }

  #programCall(program: Declaration, args: number, at: number): void {
    const { name, parameters } = program
    if (!this.#facts.calls.has(program)) this.#facts.calls.set(program, at)
    const least = parameters.findLastIndex((parameter) => !isOmittable(parameter)) + 1
    if (args >= least && args <= parameters.length) return
    throw new TokenError(
      'syntax_error',
      `${abbreviate(name)} takes ${describeArity(least, parameters.length)}, not ${args}`,
      at,
    )
  }

  #unusedCallError({ name, at }: CallExpression): TokenError {
    const sentence =
      builtins.has(name) || this.#module?.keys.has(name)
        ? `the result of ${name} is not used; functions never change their arguments, so assign or return it`
        : `there is no statement or program named ${abbreviate(name)}${this.#suggestProgram(name) || `; ${statementHint(name, this.#facts.isStrict)}`}`
    return new TokenError('syntax_error', sentence, at)
  }

  #suggestProgram(name: string): string {
    const { programs, keys, indexes } = this.#module ?? {}
    return suggestion(
      name,
      [programs, keys, indexes].flatMap((declared) => [...(declared?.keys() ?? [])]),
    )
  }

  #unassignedError(name: string, at: number): TokenError {
    const advice = this.#adviceOnVariable(name, at)
    return new TokenError(
      'unknown_name',
      `the variable "${abbreviate(name)}" is never assigned in the program${advice}`,
      at,
    )
  }

  #adviceOnVariable(name: string, at: number): string {
    const makesKeys = name === 'key' || this.#module?.keys.has(name) || this.#module?.programs.has(name)
    if (makesKeys && this.#keyUses.has(at)) return `; to use a call as this key, write (${abbreviate(name)}(…))`
    const near = suggestion(name, this.#facts.variables.keys())
    if (near !== '') return near
    if (this.#keyUses.has(at)) return `; a literal key is written in quotes: "${abbreviate(name)}"`
    const builtin = builtins.get(name)
    if (builtin !== undefined) return `; to call the function, write ${builtin.signature}`
    const rule = this.#facts.isStrict ? 'must be declared' : 'begins with $'
    return adviceOnConstant(name) || `; a string needs quotes, and a parameter ${rule}`
  }
}

/** The error for a duplicate key in a map literal. `at` is the token index of the key's second occurrence. */
export function duplicateKey(key: string, at: number): TokenError {
  return new TokenError('syntax_error', `this map has the key "${abbreviate(key)}" twice`, at)
}

/** Describes how many arguments a function takes. */
function describeArity(least: number, most: number): string {
  if (most === Number.POSITIVE_INFINITY) return `at least ${describeArgumentCount(least)}`
  return least === most ? describeArgumentCount(least) : `${least} to ${describeArgumentCount(most)}`
}

function describeArgumentCount(args: number): string {
  return args === 1 ? '1 argument' : args === 0 ? 'no arguments' : `${args} arguments`
}

function recordFirstUse(
  places: Map<string, number>,
  { name, at }: { readonly name: string; readonly at: number },
): void {
  if (!places.has(name)) places.set(name, at)
}
