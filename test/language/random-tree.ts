import type fc from 'fast-check'
import type {
  Block,
  CallExpression,
  Declaration,
  Expression,
  For,
  Get,
  Literal,
  MapEntry,
  ProgramNode,
  Statement,
  Step,
  Type,
  TypeNode,
} from '../../lang/ast.ts'
import type { Value } from '../../lang/value.ts'
import { arbitraryFrom, type Choices } from './choices.ts'
import type { Case } from './naive.ts'
import type { Kind } from './naive-values.ts'
import { type LaidOut, layOut } from './print.ts'
import { randomCall } from './random-call.ts'
import { kindOfType, randomType } from './random-type.ts'
import {
  hostileStrings,
  keyKinds,
  keys,
  randomFloat,
  randomInt,
  randomState,
  randomString,
  randomValue,
} from './random-value.ts'
import { render } from './spelling.ts'

/** A generated test case: a program, its source text and its inputs. */
export interface RandomCase extends Case, LaidOut {
  readonly text: string
}

/** The approximate number of nodes in a program. */
const SIZE = 90

/** Generates random programs with inputs. If `styled` is set, the formatting is random too, which is slower. */
export function randomCases(styled: boolean, size: number = SIZE): fc.Arbitrary<RandomCase> {
  return arbitraryFrom((choices) => randomCase(choices, styled, size))
}

export function randomCase(choices: Choices, styled: boolean, size: number = SIZE): RandomCase {
  const maker = new TreeGenerator(choices, size)
  const program = maker.program()
  const laidOut = layOut(program, maker.literals, styled ? choices : null)
  const parameters = parametersFor(choices, maker.parameters)
  const text = render(laidOut.tokens, styled ? choices : null)
  return { ...laidOut, text, state: randomState(choices), parameters, nowMs: 1_700_000_000_000 }
}

function parametersFor(choices: Choices, named: ReadonlyMap<string, Kind>): Map<string, Value> {
  const parameters = new Map<string, Value>()
  for (const [name, kind] of named) {
    if (choices.chance(1)) continue
    const isKey = name === 'k' || name === 'constructor'
    if (isKey && !choices.chance(4)) parameters.set(name, choices.pick(keys))
    else parameters.set(name, randomValue(choices, choices.chance(2) ? 'null' : kind, 2))
  }
  if (choices.chance(1)) parameters.set('more', null)
  return parameters
}

/** Variable names, each with the type of value that it usually holds. Some of the names are contextual keywords. */
const VARIABLES: readonly (readonly [string, Kind])[] = [
  ['i', 'int'],
  ['limit', 'int'],
  ['s', 'string'],
  ['after', 'string'],
  ['ttl', 'int'],
  ['expires', 'string'],
  ['from', 'string'],
  ['to', 'int'],
  ['reverse', 'list'],
  ['break', 'map'],
  ['f', 'float'],
  ['y', 'bytes'],
  ['l', 'list'],
  ['len', 'list'],
  ['m', 'map'],
  ['__proto__', 'map'],
  ['t', 'bool'],
  ['continue', 'bool'],
  ['module', 'int'],
  ['key', 'string'],
  ['constructor', 'null'],
]
const PARAMETERS: readonly (readonly [string, Kind])[] = [
  ['n', 'int'],
  ['k', 'string'],
  ['constructor', 'string'],
  ['f', 'float'],
  ['y', 'bytes'],
  ['l', 'list'],
  ['get', 'map'],
  ['t', 'bool'],
  ['__proto__', 'null'],
]
const KINDS: readonly Kind[] = ['int', 'string', 'bool', 'list', 'map', 'float', 'bytes', 'null']
const MEMBERS: readonly string[] = ['a', 'b', 'version', 'get', 'ttl', 'from', 'break', '__proto__', 'constructor']

export type Signature = Pick<Declaration, 'name' | 'parameters' | 'result'>

/** The generator state that all programs in a module share. */
interface ModuleContext {
  readonly literals: Value[]
  readonly callees: readonly Signature[]
  annotate(type: Type): TypeNode
}

/**
 * Generates random syntax trees. Every position (`at`) is 0 until `layOut` assigns the real positions and renumbers the
 * literals.
 */
export class TreeGenerator {
  readonly literals: Value[]
  /** The parameters that the program uses, and their expected kinds. */
  readonly parameters = new Map<string, Kind>()
  readonly #choices: Choices
  readonly #assigned: (readonly [string, Kind])[] = []
  /** How many more syntax tree nodes may be generated. This bounds a program's size regardless of its depth. */
  #nodesLeft: number
  #loops = 0
  readonly #module: ModuleContext | undefined
  #result: Type | null = null

  constructor(choices: Choices, size: number = SIZE, module?: ModuleContext) {
    this.literals = module?.literals ?? []
    this.#module = module
    this.#choices = choices
    this.#nodesLeft = Math.ceil(size / 3) + choices.below(size)
  }

  program(): ProgramNode {
    const first = this.#choices.list(5, () => this.#assignment(1))
    const rest = this.#block(6, 2)
    const last = this.#choices.chance(30) ? [this.#returnOrAbort()] : []
    return { type: 'program', body: [...first, ...rest, ...last], at: 0 }
  }

  /** Generates the body of a program in a module. */
  body({ parameters, result }: Signature): Block {
    this.#result = result
    for (const { name, type } of parameters) this.#assign(name, kindOfType(type))
    const body = [...(this.#choices.chance(25) ? this.#typedVariable() : []), ...this.#block(5, 2)]
    if (this.#choices.chance(result === null ? 20 : 3)) return body
    if (result !== null) return [...body, this.#returnOrAbort()]
    // Return all variables, so that the result exposes type conversions and any aliasing between variables.
    const items = this.#assigned.map(([name]): Expression => ({ type: 'variable', name, at: 0 }))
    return [...body, { type: 'return', value: { type: 'list', items, at: 0 }, at: 0 }]
  }

  /** Declares a typed variable, and then changes it or one of its parts. */
  #typedVariable(): Block {
    const type = randomType(this.#choices, 2)
    const target = { type: 'assignment', name: 'typed', steps: [], operator: '=', at: 0 } as const
    const declaration = { ...target, declared: this.#module?.annotate(type) as TypeNode, value: this.#typed(type, 1) }
    this.#assign(target.name, kindOfType(type))
    const steps: Step[] = []
    let part = type
    while (this.#choices.chance(80)) {
      const field = part.kind === 'record' ? part.fields[0] : undefined
      if (field !== undefined || part.kind === 'map') steps.push({ type: 'member', name: field?.name ?? 'a', at: 0 })
      part = field?.type ?? (part.kind === 'map' || part.kind === 'optional' ? part.of : part)
    }
    return [declaration, { ...target, steps, operator: part.kind === 'list' ? '+=' : '=', value: this.#typed(part, 1) }]
  }

  #block(most: number, depth: number): Block {
    return this.#choices.list(most, () => this.#statement(depth))
  }

  #statement(depth: number): Statement {
    if (this.#loops > 0 && this.#choices.chance(10)) return { type: this.#choices.pick(['break', 'continue']), at: 0 }
    const call = this.#programCall('null', 2)
    if (call !== undefined) {
      if (this.#choices.chance(40)) return { type: 'callStatement', call, at: 0 }
      this.#assign('e', 'null')
      return { type: 'assignment', name: 'e', steps: [], operator: '=', value: call, at: 0 }
    }
    const choice = this.#nodesLeft <= 0 ? 0 : this.#choices.below(depth > 0 ? 100 : 70)
    if (choice < 10) {
      const get = this.#get('get', 0)
      return { type: 'getStatement', get, at: 0 }
    }
    if (choice < 38) {
      const [key, kind] = this.#key(1)
      const value = this.expression(this.#choices.chance(10) ? this.#anyKind() : kind, 3)
      const ttl = this.#choices.chance(15) ? this.#ttl() : null
      return { type: 'put', key, value, ttl, at: 0 }
    }
    if (choice < 46) return { type: 'delete', key: this.#choices.chance(30) ? this.#scan(1) : this.#key(1)[0], at: 0 }
    if (choice < 59) return this.#assignment(3)
    if (choice < 67) return this.#change(2)
    if (choice < 70) return this.#returnOrAbort()
    if (choice < 86) {
      const count = 1 + Math.min(this.#choices.below(3), this.#choices.below(3))
      const branches = Array.from({ length: count }, () => ({
        condition: this.expression('bool', 2),
        body: this.#block(3, depth - 1),
        at: 0,
      }))
      return { type: 'if', branches, otherwise: this.#choices.chance(50) ? this.#block(3, depth - 1) : [], at: 0 }
    }
    return this.#for(depth)
  }

  #ttl(): Expression {
    if (this.#choices.chance(20)) return { type: 'variable', name: 'keep', at: 0 }
    if (this.#choices.chance(30)) return this.#key(1)[0]
    if (this.#choices.chance(20)) return this.expression(this.#choices.chance(50) ? 'int' : 'null', 2)
    return this.#literal(this.#choices.pick([1n, 60_000n, 315_576_000_000n, 315_576_000_001n, 0n]))
  }

  #for(depth: number): Statement {
    const head = this.#loopHead(2)
    this.#loops += 1
    const body = this.#block(3, depth - 1)
    this.#loops -= 1
    return { type: 'for', ...head, body, at: 0 }
  }

  #loopHead(depth: number): Pick<For, 'names' | 'each'> {
    if (this.#choices.chance(50)) {
      const each = this.expression('list', depth)
      this.#assign('e', 'null')
      return { names: ['e'], each }
    }
    if (this.#choices.chance(50)) {
      const each = this.expression('map', depth)
      this.#assign('s', 'string')
      return { names: ['s'], each }
    }
    const each = this.#choices.chance(50)
      ? this.#scan(depth - 1)
      : this.expression(this.#choices.pick(['map', 'map', 'list']), depth)
    this.#assign('s', 'string')
    this.#assign('e', 'null')
    return { names: this.#choices.chance(2) ? ['s', 's'] : ['s', 'e'], each }
  }

  #comprehension(depth: number): Expression {
    const outer = this.#assigned.length
    const head = this.#loopHead(depth - 1)
    const local: Expression = { type: 'variable', name: this.#choices.pick(head.names), at: 0 }
    const item = this.#choices.chance(40) ? local : this.expression(this.#anyKind(), depth - 1)
    const condition = this.#choices.chance(50) ? this.expression('bool', depth - 1) : null
    // Occasionally leave the loop variables in the list of known variables, so that the generated program may use them
    // out of scope.
    if (!this.#choices.chance(5)) this.#assigned.length = outer
    return { type: 'comprehension', ...head, item, condition, at: 0 }
  }

  #returnOrAbort(): Statement {
    if (this.#choices.chance(5)) return { type: 'return', value: null, at: 0 }
    const value = this.#result === null ? this.expression(this.#anyKind(), 2) : this.#typed(this.#result, 2)
    return { type: this.#choices.chance(this.#module ? 10 : 30) ? 'abort' : 'return', value, at: 0 }
  }

  /**
   * Generates a call to a module program whose result is of the given kind. Returns undefined if there is no such
   * program, or if the generator randomly skips the call.
   */
  #programCall(kind: Kind, depth: number): CallExpression | undefined {
    const fitting = this.#module?.callees.filter(
      ({ result }) => kind === 'null' || (result && kindOfType(result)) === kind,
    )
    if (!fitting?.length || !this.#choices.chance(35)) return undefined
    const { name, parameters } = this.#choices.pick(fitting)
    const args = parameters.map(({ type }) => this.#typed(type, depth - 1))
    if (this.#choices.chance(parameters.at(-1)?.type.kind === 'optional' ? 50 : 1)) args.pop()
    else if (this.#choices.chance(1)) args.push(this.#constant('null'))
    return { type: 'call', name, args, at: 0 }
  }

  /** Generates an expression that usually matches `type`. */
  #typed(type: Type, depth: number): Expression {
    if (this.#choices.chance(15)) return this.#variable(kindOfType(type))
    const entry = (name: string, of: Type): MapEntry => ({
      key: this.#literal(name),
      value: this.#typed(of, depth - 1),
      at: 0,
    })
    switch (type.kind) {
      case 'optional':
        return this.#choices.chance(30) ? this.#constant('null') : this.#typed(type.of, depth)
      case 'union':
        return this.#literal(this.#choices.pick(type.values))
      case 'list':
        return { type: 'list', items: this.#some(0, 2, () => this.#typed(type.of, depth - 1)), at: 0 }
      case 'map':
        return { type: 'map', entries: this.#some(0, 1, () => entry('a', type.of)), at: 0 }
      case 'record': {
        const fields = type.fields.filter((field) => !this.#choices.chance(field.type.kind === 'optional' ? 40 : 3))
        const more = this.#some(0, 1, () => entry('more', { kind: 'int' }))
        return { type: 'map', entries: [...fields.map((field) => entry(field.name, field.type)), ...more], at: 0 }
      }
      default:
        return this.expression(type.kind === 'float' && this.#choices.chance(50) ? 'int' : kindOfType(type), depth)
    }
  }

  #assignment(depth: number): Statement {
    const [name, kind] = this.#choices.pick(VARIABLES)
    const value = this.expression(kind, depth)
    this.#assign(name, kind)
    return { type: 'assignment', name, steps: [], operator: '=', value, at: 0 }
  }

  /** Generates an assignment that modifies a variable or one of its elements. */
  #change(depth: number): Statement {
    const [name, kind] = this.#choices.pick(VARIABLES)
    const isWhole = kind !== 'map' && kind !== 'list' && this.#choices.chance(90)
    const steps = isWhole ? [] : this.#steps(kind === 'list' ? 'int' : 'string', depth)
    const operator = this.#choices.pick(isWhole ? (['+=', '+=', '-='] as const) : (['=', '=', '+=', '-='] as const))
    const value = this.expression(isWhole ? kind : 'int', depth)
    this.#assign(name, kind)
    return { type: 'assignment', name, steps, operator, value, at: 0 }
  }

  #assign(name: string, kind: Kind): void {
    this.#assigned.push([name, kind])
  }

  #anyKind(): Kind {
    return this.#choices.pick(KINDS)
  }

  /**
   * Generates an expression, usually of the given kind. Pass `'null'` to allow any expression, including a reference to
   * an undefined variable.
   */
  expression(kind: Kind, depth: number): Expression {
    this.#nodesLeft -= 1
    const wanted = this.#choices.chance(2) ? this.#anyKind() : kind
    if (depth <= 0 || this.#nodesLeft <= 0 || this.#choices.chance(25)) return this.#leaf(wanted)
    const call = this.#programCall(wanted, depth)
    if (call !== undefined) return call
    const choice = this.#choices.below(100)
    if (choice < 6) {
      const first = this.#choices.chance(50) ? this.#read(depth) : this.#leaf('null')
      const operands = [first, ...this.#some(1, 2, () => this.expression(wanted, depth - 1))]
      if (choice === 0) operands.push({ type: 'abort', value: operands.pop() ?? first, at: 0 })
      return { type: 'logic', operator: '??', operands, at: 0 }
    }
    if (choice < 9) return this.#path(this.expression(this.#choices.pick(['map', 'list']), depth - 1), depth)
    if (choice < 12) {
      return { type: 'logic', operator: '??', operands: [this.#optionalPath(depth), this.#leaf(wanted)], at: 0 }
    }
    if (choice < 16) {
      const operand = (each: Kind) => this.expression(each, depth - 1)
      const choices = this.#some(1, 2, () => ({ condition: operand('bool'), value: operand(wanted), at: 0 }))
      return { type: 'conditional', choices, otherwise: operand(wanted), at: 0 }
    }
    if (choice < 48)
      return randomCall(this.#choices, wanted, {
        expression: (each) => this.expression(each, depth - 1),
        literal: (value) => this.#literal(value),
      })
    return this.#composed(wanted, depth)
  }

  #composed(kind: Kind, depth: number): Expression {
    switch (kind) {
      case 'int':
      case 'float':
        return this.#number(kind, depth)
      case 'bool':
        return this.#condition(depth)
      case 'list':
        if (this.#choices.chance(30)) return this.#comprehension(depth)
        if (this.#choices.chance(20)) return this.#scan(depth - 1)
        if (this.#choices.chance(30)) return this.#sum(['+'], () => this.expression('list', depth - 1))
        return { type: 'list', items: this.#some(0, 3, () => this.expression(this.#anyKind(), depth - 1)), at: 0 }
      case 'map':
        return { type: 'map', entries: this.#some(0, 3, () => this.#entry(depth)), at: 0 }
      case 'string':
      case 'bytes':
        if (kind === 'string' && this.#choices.chance(35)) return this.#template(depth)
        return this.#sum(['+'], () => this.expression(this.#choices.chance(5) ? 'null' : kind, depth - 1))
      case 'null':
        return this.#choices.chance(30) ? this.#read(depth) : this.expression(this.#anyKind(), depth - 1)
    }
  }

  #template(depth: number): Expression {
    const kinds = ['string', 'string', 'int', 'float', 'bool', 'bytes'] as const
    const values = this.#some(1, 3, () => this.expression(this.#choices.pick(kinds), depth - 1))
    const texts = Array.from({ length: values.length + 1 }, () => this.#literal(randomString(this.#choices)))
    return { type: 'template', texts, values, at: 0 }
  }

  #number(kind: 'int' | 'float', depth: number): Expression {
    const operand = () => this.expression(this.#choices.chance(kind === 'float' ? 30 : 3) ? 'int' : kind, depth - 1)
    const choice = this.#choices.below(10)
    if (choice < 5) return this.#sum(['+', '+', '-'], operand)
    if (choice < 8) {
      const terms = this.#some(1, 2, () => {
        return { operator: this.#choices.pick(['*', '/', '%'] as const), operand: operand(), at: 0 }
      })
      return { type: 'product', first: operand(), terms, at: 0 }
    }
    return { type: 'unary', operator: '-', operand: operand(), at: 0 }
  }

  #sum(operators: readonly ('+' | '-')[], operand: () => Expression): Expression {
    const first = operand()
    const terms = this.#some(1, 2, () => ({ operator: this.#choices.pick(operators), operand: operand(), at: 0 }))
    return { type: 'sum', first, terms, at: 0 }
  }

  #condition(depth: number): Expression {
    const choice = this.#choices.below(12)
    if (choice === 11)
      return { type: 'comparison', operator: '==', left: this.#leaf('null'), right: this.#literal(''), at: 0 }
    if (choice === 10) {
      const kind = this.#choices.pick(['list', 'map', 'string'] as const)
      const left = this.expression(kind === 'list' ? this.#anyKind() : 'string', depth - 1)
      return { type: 'comparison', operator: 'in', left, right: this.expression(kind, depth - 1), at: 0 }
    }
    if (choice < 2) {
      const operator = this.#choices.pick(['&&', '||'] as const)
      return { type: 'logic', operator, operands: this.#some(2, 3, () => this.expression('bool', depth - 1)), at: 0 }
    }
    if (choice < 3) return { type: 'unary', operator: '!', operand: this.expression('bool', depth - 1), at: 0 }
    if (choice < 5) return this.#get('exists', depth - 1)
    const isOrder = choice < 7
    const kind = isOrder ? this.#choices.pick(['int', 'float', 'string', 'bytes'] as const) : this.#anyKind()
    const other = this.#choices.chance(kind === 'float' ? 50 : 3) ? 'int' : kind
    const operator = this.#choices.pick(isOrder ? (['<', '<=', '>', '>='] as const) : (['==', '!='] as const))
    const left = this.expression(kind, depth - 1)
    const right = this.expression(other, depth - 1)
    return { type: 'comparison', operator, left, right, at: 0 }
  }

  #entry(depth: number): MapEntry {
    const value = this.expression(this.#anyKind(), depth - 1)
    const choice = this.#choices.below(10)
    if (choice < 5) return { key: { type: 'constant', value: this.#choices.pick(MEMBERS), at: 0 }, value, at: 0 }
    if (choice < 9) return { key: this.#literal(this.#choices.pick(hostileStrings)), value, at: 0 }
    return { key: this.expression('string', depth - 1), value, at: 0 }
  }

  #path(target: Expression, depth: number): Expression {
    return { type: 'path', target, steps: this.#steps('int', depth), at: 0 }
  }

  #optionalPath(depth: number): Expression {
    const target = this.expression(this.#choices.pick(['null', 'map']), depth - 1)
    const steps = this.#steps('string', depth).map(
      (step): Step => (this.#choices.chance(80) ? { ...step, isOptional: true } : step),
    )
    return { type: 'path', target, steps, at: 0 }
  }

  /** Generates a chain of one or two accesses, such as `.name` or `[index]`. Most indexes are of type `kind`. */
  #steps(kind: 'int' | 'string', depth: number): Step[] {
    return this.#some(1, 2, (): Step => {
      if (this.#choices.chance(40)) return { type: 'member', name: this.#choices.pick(MEMBERS), at: 0 }
      const other = kind === 'int' ? 'string' : 'int'
      const index = this.expression(this.#choices.chance(70) ? kind : other, Math.min(1, depth - 1))
      return { type: 'index', index, at: 0 }
    })
  }

  #read(depth: number): Expression {
    return this.#get(this.#choices.pick(['get', 'get', 'version', 'revision', 'exists', 'expires']), depth - 1)
  }

  #get(type: Get['type'], depth: number): Get {
    return { type, key: this.#key(depth)[0], at: 0 }
  }

  /** Returns a key and the kind of value that it usually holds. */
  #key(depth: number): readonly [Expression, Kind] {
    const [key, kind] = this.#choices.pick(keyKinds)
    const choice = this.#choices.below(100)
    if (choice < 63) return [this.#literal(key), kind]
    if (choice < 67) {
      return [{ type: 'call', name: 'key', args: key.split('/').map((part) => this.#literal(part)), at: 0 }, kind]
    }
    if (choice < 70) {
      return [
        { type: 'template', texts: [this.#literal('s/'), this.#literal('')], values: [this.#leaf('int')], at: 0 },
        'int',
      ]
    }
    if (choice < 71) return [this.#leaf('null'), kind]
    if (choice < 80) return [this.#parameter('k', 'string'), kind]
    const name = this.#assigned.find(([, each]) => each === 'string')
    if (choice < 85 && name !== undefined) return [{ type: 'variable', name: name[0], at: 0 }, kind]
    const half = this.#literal(key.slice(0, key.startsWith('a') ? 1 : 0))
    const end = this.#literal(key.slice(key.startsWith('a') ? 1 : 0))
    if (choice < 95) return [{ type: 'sum', first: half, terms: [{ operator: '+', operand: end, at: 0 }], at: 0 }, kind]
    return [this.expression('string', depth), kind]
  }

  #scan(depth: number): Expression {
    const prefix = this.#choices.chance(70)
      ? this.#literal(this.#choices.pick(['', 's/', 'a', '__', '\u0000']))
      : this.#key(depth)[0]
    const bound = () => this.expression(this.#choices.chance(20) ? 'null' : 'string', depth)
    const from = this.#choices.chance(15) ? bound() : null
    const to = this.#choices.chance(15) ? bound() : null
    const after = this.#choices.chance(30) ? this.#key(depth)[0] : null
    const limit = this.#choices.chance(30) ? this.expression('int', depth) : null
    return { type: 'scan', prefix, from, to, after, isReverse: this.#choices.chance(30), limit, at: 0 }
  }

  #leaf(kind: Kind): Expression {
    const choice = this.#choices.below(100)
    if (choice < 55) return this.#constant(kind)
    if (choice < 80) return this.#variable(kind)
    if (choice < 88) {
      const named = PARAMETERS.find(([, each]) => each === kind)
      return named === undefined ? this.#constant(kind) : this.#parameter(...named)
    }
    const named = keyKinds.filter(([, each]) => each === kind)
    const get: Get = {
      type: 'get',
      key: this.#literal(named.length > 0 ? this.#choices.pick(named)[0] : 'zero'),
      at: 0,
    }
    if (this.#choices.chance(15)) return get
    return { type: 'logic', operator: '??', operands: [get, this.#constant(kind)], at: 0 }
  }

  #variable(kind: Kind): Expression {
    if (this.#choices.chance(1)) return { type: 'variable', name: this.#choices.pick(VARIABLES)[0], at: 0 }
    const fitting = this.#assigned.filter(([, each]) => each === kind || kind === 'null')
    const found = fitting[this.#choices.below(Math.max(1, fitting.length))]
    return found === undefined ? this.#constant(kind) : { type: 'variable', name: found[0], at: 0 }
  }

  #parameter(name: string, kind: Kind): Expression {
    // In a module, `$name` is a compile error, so almost always use a variable instead.
    if (this.#module && !this.#choices.chance(1)) return this.#variable(kind)
    this.parameters.set(name, kind)
    return { type: 'parameter', name, at: 0 }
  }

  #constant(kind: Kind): Expression {
    switch (kind) {
      case 'null':
        return { type: 'constant', value: null, at: 0 }
      case 'bool':
        return { type: 'constant', value: this.#choices.chance(50), at: 0 }
      case 'int':
        if (this.#choices.chance(2)) return { type: 'unary', operator: '-', operand: this.#literal(2n ** 63n), at: 0 }
        return this.#literal(randomInt(this.#choices))
      case 'float':
        return this.#literal(randomFloat(this.#choices))
      case 'string':
        return this.#literal(randomString(this.#choices))
      case 'bytes':
        return { type: 'call', name: 'bytes', args: [this.#literal(randomString(this.#choices))], at: 0 }
      case 'list':
        return {
          type: 'list',
          items: this.#some(0, 3, () => this.#constant(this.#choices.pick(['int', 'string']))),
          at: 0,
        }
      case 'map': {
        const key: Expression = { type: 'constant', value: this.#choices.pick(MEMBERS), at: 0 }
        return { type: 'map', entries: [{ key, value: this.#constant('int'), at: 0 }], at: 0 }
      }
    }
  }

  #literal(value: string | bigint | number): Literal {
    this.literals.push(value)
    return { type: 'literal', slot: this.literals.length - 1, at: 0 }
  }

  #some<T>(least: number, most: number, one: () => T): T[] {
    return Array.from({ length: least + this.#choices.below(most - least + 1) }, one)
  }
}
