import type {
  Block,
  CallExpression,
  DeclarationNode,
  Expression,
  FieldNode,
  Get,
  IndexDeclaration,
  Label,
  MapNode,
  ModuleNode,
  Path,
  Scan,
  Statement,
  Step,
  Tree,
  TypeNode,
} from '../../lang/ast.ts'
import type { Value } from '../../lang/value.ts'
import { naiveBuiltins } from './naive-builtins.ts'
import { NaiveFault } from './naive-fault.ts'
import { NaiveTypes, typedVariables } from './naive-types.ts'
import { isKey, isPrefix } from './naive-values.ts'

/** The results of statically analysing a program. */
export interface NaiveFacts {
  /** All static errors in the program. The production interpreter reports only one, and may choose any of them. */
  readonly faults: readonly NaiveFault[]
  /** The literal keys that the program reads with `get`, including keys in branches that never run. */
  readonly literalReads: ReadonlySet<string>
  readonly parameters: ReadonlySet<string>
  /** The parameters that name a key to read, as in `get $key`. */
  readonly parameterReads: ReadonlySet<string>
  readonly parameterKeys: ReadonlySet<string>
  readonly parameterPrefixes: ReadonlySet<string>
  /** Whether the expression is the keyword in `ttl keep`, as opposed to a variable named `keep`. */
  isKeep(ttl: Expression): boolean
}

export function check(tree: Tree, literals: readonly Value[]): NaiveFacts {
  const checker = new Checker(literals, new NaiveTypes(tree, literals))
  if (tree.type === 'module') checker.module(tree)
  else checker.body(tree.body, [])
  return checker
}

class Checker implements NaiveFacts {
  readonly faults: NaiveFault[] = []
  readonly literalReads = new Set<string>()
  readonly parameters = new Set<string>()
  readonly parameterReads = new Set<string>()
  readonly parameterKeys = new Set<string>()
  readonly parameterPrefixes = new Set<string>()
  readonly #literals: readonly Value[]
  readonly #keeps = new Set<Expression>()
  /** The module's programs, or null if the source consists of bare statements. */
  #programs: readonly DeclarationNode[] | null = null
  /** The variables in scope. */
  #assigned = new Set<string>()
  /** The programs that the current program calls. */
  #callees: string[] = []
  #keys: ModuleNode['keys'] = []
  #indexes: ModuleNode['indexes'] = []
  #loops = 0

  readonly #types: NaiveTypes

  constructor(literals: readonly Value[], types: NaiveTypes) {
    this.#types = types
    this.#literals = literals
  }

  isKeep(ttl: Expression): boolean {
    return this.#keeps.has(ttl)
  }

  module({ types, keys, indexes, programs }: ModuleNode): void {
    this.#indexes = indexes
    this.#keys = keys
    for (const index of indexes) this.#counters(index)
    for (const { value } of keys) this.#type(value)
    for (const { definition } of types) this.#type(definition)
    this.#programs = programs
    this.#distinct([...keys, ...indexes, ...programs])
    const calls = new Map<string, readonly string[]>()
    for (const { name, parameters, result, body } of programs) {
      this.#type({ kind: 'record', fields: parameters })
      if (result !== null) this.#type(result)
      for (const [, type] of typedVariables(body)) this.#type(type)
      this.body(body, parameters)
      calls.set(name, this.#callees)
    }
    const recurses = (name: string, callers: readonly string[]): boolean =>
      callers.includes(name) || (calls.get(name) ?? []).some((callee) => recurses(callee, [...callers, name]))
    if (programs.some(({ name }) => recurses(name, []))) this.faults.push(new NaiveFault('syntax_error', null))
  }

  body(block: Block, parameters: readonly FieldNode[]): void {
    this.#assigned = new Set(parameters.map(({ name }) => name))
    this.#callees = []
    this.assignments(block)
    this.block(block)
  }

  #distinct(named: readonly { readonly name: string }[]): void {
    const names = new Set(named.map(({ name }) => name))
    if (names.size < named.length) this.faults.push(new NaiveFault('syntax_error', null))
  }

  #type(type: TypeNode): void {
    if ('of' in type) this.#type(type.of)
    if (type.kind !== 'record') return
    this.#distinct(type.fields.map((field) => ({ name: this.#types.nameOf(field) })))
    for (const field of type.fields) this.#type(field.type)
  }

  assignments(block: Block): void {
    for (const statement of block) {
      if (statement.type === 'assignment') this.#assigned.add(statement.name)
      if (statement.type === 'for') {
        for (const name of statement.names) this.#assigned.add(name)
        this.assignments(statement.body)
      }
      if (statement.type === 'if') {
        for (const { body } of statement.branches) this.assignments(body)
        this.assignments(statement.otherwise)
      }
    }
  }

  block(block: Block): void {
    for (const statement of block) this.#statement(statement)
  }

  #statement(statement: Statement): void {
    switch (statement.type) {
      case 'getStatement':
        return this.#get(statement.get)
      case 'callStatement':
        if (statement.call.name === 'log') {
          const declared = [...(this.#programs ?? []), ...this.#keys, ...this.#indexes]
          if (declared.every(({ name }) => name !== 'log')) return this.#expressions(statement.call.args)
        }
        if (!this.#programs?.some(({ name }) => name === statement.call.name)) {
          this.faults.push(new NaiveFault('syntax_error', statement.at))
        }
        return this.#call(statement.call)
      case 'put': {
        const { key, value, ttl } = statement
        const isKeep = ttl?.type === 'variable' && ttl.name === 'keep' && !this.#assigned.has('keep')
        if (isKeep) this.#keeps.add(ttl)
        this.#key(key)
        return this.#expressions([value, isKeep ? null : ttl])
      }
      case 'delete':
        if (statement.key.type === 'scan')
          this.#require(!statement.key.yields && !statement.key.offset, statement.key.at)
        return statement.key.type === 'scan' ? this.#expression(statement.key) : this.#key(statement.key)
      case 'assignment':
        this.#steps(statement.steps)
        return this.#expression(statement.value)
      case 'break':
      case 'continue':
        if (this.#loops === 0) this.faults.push(new NaiveFault('syntax_error', statement.at))
        return
      case 'return':
      case 'abort':
        return this.#expressions([statement.value])
      case 'for':
        this.#expression(statement.each)
        this.#loops += 1
        this.block(statement.body)
        this.#loops -= 1
        return
      case 'if':
        for (const { condition, body } of statement.branches) {
          this.#expression(condition)
          this.block(body)
        }
        return this.block(statement.otherwise)
    }
  }

  #expression(node: Expression): void {
    switch (node.type) {
      case 'constant':
      case 'literal':
        return
      case 'list':
        return this.#expressions(node.items)
      case 'template':
        return this.#expressions(node.values)
      case 'conditional':
        for (const { condition, value } of node.choices) this.#expressions([condition, value])
        return this.#expression(node.otherwise)
      case 'comprehension': {
        this.#expression(node.each)
        const outer = this.#assigned
        this.#assigned = new Set([...outer, ...node.names])
        this.#expressions([node.item, node.condition])
        this.#assigned = outer
        return
      }
      case 'map':
        return this.#map(node)
      case 'variable':
        if (!this.#assigned.has(node.name)) this.faults.push(new NaiveFault('unknown_name', node.at))
        return
      case 'parameter':
        if (this.#programs !== null) this.faults.push(new NaiveFault('syntax_error', node.at))
        this.parameters.add(node.name)
        return
      case 'get':
      case 'exists':
      case 'version':
      case 'revision':
      case 'expires':
        return this.#get(node)
      case 'scan':
        this.#clauses(node)
        this.#prefix(node.prefix)
        return this.#expressions([node.from, node.to, node.after, node.offset ?? null, node.limit])
      case 'call':
        return this.#call(node)
      case 'unary':
        return this.#expression(node.operand)
      case 'abort':
        return this.#expression(node.value)
      case 'logic':
        return this.#expressions(node.operands)
      case 'comparison':
        this.#expression(node.left)
        return this.#expression(node.right)
      case 'sum':
      case 'product':
        this.#expression(node.first)
        return this.#expressions(node.terms.map(({ operand }) => operand))
      case 'path':
        return this.#path(node)
    }
  }

  #require(holds: boolean, at: number | null): void {
    if (!holds) this.faults.push(new NaiveFault('syntax_error', at))
  }

  #counters({ of, isUnique, columns, count, sum, at }: IndexDeclaration): void {
    if (count === undefined) return
    const types = this.#types
    const record = types.defined(this.#keys.find(({ name }) => name === of.name)?.value as TypeNode)
    const kindOf = (label: Label) => {
      const field = record.kind === 'record' && record.fields.find((each) => types.nameOf(each) === types.nameOf(label))
      const type = field ? types.defined(field.type) : undefined
      return type?.kind === 'optional' ? types.defined(type.of).kind : type?.kind
    }
    this.#require(!isUnique, at)
    const names = columns.map((column) => types.nameOf(column))
    for (const [position, label] of count.entries()) this.#require(types.nameOf(label) === names[position], label.at)
    for (const column of columns.slice(count.length)) this.#require(kindOf(column) !== 'list', column.at)
    if (sum) this.#require(kindOf(sum) === 'int', sum.at)
  }

  #clauses({ prefix, isPage, yields, from, to, offset, limit, at }: Scan): void {
    const isCalled = ({ name }: { name: string }) => prefix.type === 'call' && prefix.name === name
    const index = this.#indexes.find(isCalled)
    if (isPage || offset) this.#require(limit !== null, at)
    if (offset) this.#require(index !== undefined, prefix.at)
    if (yields === 'columns') this.#require(index !== undefined || this.#keys.some(isCalled), prefix.at)
    if (yields !== 'groups') return
    for (const bound of [from, to]) {
      const values = bound?.type === 'call' && bound.name === 'key' ? bound.args.length : Number(bound !== null)
      this.#require(prefix.type === 'call' && prefix.args.length + values <= (index?.count?.length ?? -1), prefix.at)
    }
  }

  #path({ target, steps }: Path): void {
    this.#steps(steps)
    const index = this.#indexes.find(({ name }) => target.type === 'call' && target.name === name)
    if (index === undefined || target.type !== 'call') return this.#expression(target)
    const name = steps.length === 1 && steps[0]?.type === 'member' && steps[0].name
    this.#require(name === 'count' || (name === 'sum' && index.sum !== undefined), target.at)
    this.#require(target.args.length === index.count?.length, target.at)
    this.#expressions(target.args)
  }

  #call({ name, args, at }: CallExpression, isScanned = false): void {
    const index = this.#indexes.find((each) => each.name === name)
    if (index !== undefined) {
      const { isUnique, columns } = index
      if (isScanned ? args.length > columns.length : !isUnique || args.length !== columns.length)
        this.faults.push(new NaiveFault('syntax_error', at))
      return this.#expressions(args)
    }
    const parts = this.#keys.find((key) => key.name === name)?.parts.filter((part) => !('slot' in part))
    if (parts !== undefined) {
      if (isScanned ? args.length >= parts.length : args.length !== parts.length)
        this.faults.push(new NaiveFault('syntax_error', at))
      return this.#expressions(args)
    }
    const parameters = this.#programs?.find((program) => program.name === name)?.parameters
    if (parameters !== undefined) this.#callees.push(name)
    const count =
      parameters === undefined
        ? naiveBuiltins.get(name)
        : {
            least: parameters.findLastIndex(({ type }) => this.#types.defined(type).kind !== 'optional') + 1,
            most: parameters.length,
          }
    if (count === undefined) this.faults.push(new NaiveFault('unknown_name', at))
    else if (args.length < count.least || args.length > count.most) this.faults.push(new NaiveFault('syntax_error', at))
    this.#expressions(args)
  }

  #steps(steps: readonly Step[]): void {
    for (const step of steps) if (step.type === 'index') this.#expression(step.index)
  }

  #expressions(nodes: readonly (Expression | null)[]): void {
    for (const node of nodes) if (node !== null) this.#expression(node)
  }

  #map(node: MapNode): void {
    const seen = new Set<string>()
    for (const { key, value, at } of node.entries) {
      const known = key.type === 'literal' ? this.#literals[key.slot] : key.type === 'constant' ? key.value : undefined
      if (typeof known === 'string') {
        if (seen.has(known)) this.faults.push(new NaiveFault('syntax_error', at))
        seen.add(known)
      }
      this.#expression(key)
      this.#expression(value)
    }
  }

  #get(node: Get): void {
    this.#key(node.key)
    if (node.type !== 'get') return
    if (node.key.type === 'parameter') this.parameterReads.add(node.key.name)
    if (node.key.type !== 'literal') return
    const key = this.#literals[node.key.slot] as Value
    if (isKey(key)) this.literalReads.add(key)
  }

  #key(node: Expression): void {
    if (node.type === 'parameter') this.parameterKeys.add(node.name)
    this.#checkStaticKey(node, isKey)
    this.#expression(node)
  }

  #prefix(node: Expression): void {
    if (node.type === 'parameter') this.parameterPrefixes.add(node.name)
    if (node.type !== 'constant') this.#checkStaticKey(node, isPrefix)
    if (node.type === 'call') this.#call(node, true)
    else this.#expression(node)
  }

  /** Records an `invalid_key` error if `node` is a literal that cannot be used as a key or prefix. */
  #checkStaticKey(node: Expression, isRight: (value: Value) => boolean): void {
    const isWrong = node.type === 'literal' ? !isRight(this.#literals[node.slot] as Value) : node.type === 'constant'
    if (isWrong) this.faults.push(new NaiveFault('invalid_key', node.at))
  }
}
