import type {
  Block,
  CallExpression,
  Comprehension,
  Conditional,
  DeclarationNode,
  Expression,
  FieldNode,
  For,
  Get,
  Literal,
  Logic,
  MapEntry,
  Path,
  Put,
  Scan,
  Statement,
  Step,
  Template,
  Term,
  Tree,
  TypeNode,
} from '../../lang/ast.ts'
import type { Value } from '../../lang/value.ts'
import type { Choices } from './choices.ts'
import { pickQuote, spellFloat, spellInt, spellString, spellTemplateText } from './spelling.ts'

/** A syntax tree and its printed tokens. Parsing the tokens reproduces the tree, however they are spaced. */
export interface LaidOut {
  /** The syntax tree. A node's `at` is an index into `tokens`. A literal's `slot` is an index into `literals`. */
  readonly program: Tree
  readonly literals: readonly Value[]
  readonly tokens: readonly string[]
}

/**
 * Prints a syntax tree as tokens. Also returns a copy of the tree whose positions refer to those tokens (see
 * `LaidOut`). `literals` holds the values of the input tree's literals.
 *
 * `style` adds random variations such as redundant parentheses. If `style` is null, the output is plain and has no line
 * breaks.
 */
export function layOut(program: Tree, literals: readonly Value[], style: Choices | null): LaidOut {
  const layout = new Layout(literals, style)
  return { program: layout.tree(program), literals: layout.literals, tokens: layout.tokens }
}

/** Precedence levels. An expression needs parentheses if its precedence is lower than its context requires. */
const LEVEL = {
  anything: -1,
  conditional: -1,
  '??': 0,
  '||': 1,
  '&&': 2,
  comparison: 3,
  sum: 4,
  product: 5,
  unary: 6,
  primary: 7,
} as const

const TYPE_TOKENS = {
  list: { before: ['['], after: ']' },
  map: { before: ['{', '[', 'string', ']', ':'], after: '}' },
  optional: { before: [], after: '?' },
} as const

function levelOf(node: Expression): number {
  switch (node.type) {
    case 'logic':
      return LEVEL[node.operator]
    case 'conditional':
    case 'comparison':
    case 'sum':
    case 'product':
    case 'unary':
      return LEVEL[node.type]
    case 'path':
      return LEVEL.unary + 0.5
    default:
      return LEVEL.primary
  }
}

class Layout {
  readonly tokens: string[] = []
  readonly literals: Value[] = []
  readonly #values: readonly Value[]
  readonly #style: Choices | null

  constructor(values: readonly Value[], style: Choices | null) {
    this.#values = values
    this.#style = style
  }

  tree(tree: Tree): Tree {
    if (tree.type === 'module') {
      this.#emit('module', tree.name, ';')
      const types = tree.types.map(({ name, definition }) => ({
        name,
        at: this.#emit('type', name, '='),
        definition: this.#type(definition),
        end: this.#emit(';'),
      }))
      const keys = tree.keys.map(({ name, parts, value }) => {
        const at = this.#emit('key', name, '(')
        const laidOut = this.#items(parts, (part) => ('slot' in part ? this.#string(part) : this.#field(part)), ')')
        this.#emit(':')
        return { name, at, parts: laidOut, value: this.#type(value), end: this.#emit(';') }
      })
      return { ...tree, types, keys, programs: tree.programs.map((program) => this.#declaration(program)), at: 0 }
    }
    const body = this.#block(tree.body)
    this.#maybeDropSemicolon()
    return { type: 'program', body, at: 0 }
  }

  #declaration(program: DeclarationNode): DeclarationNode {
    const at = this.tokens.length
    if (program.isExported) this.#emit('export')
    this.#emit('program', program.name, '(')
    const parameters = this.#fields(program.parameters, ')')
    if (program.result !== null) this.#emit(':')
    const result = program.result && this.#type(program.result)
    const body = this.#braced(program.body)
    return { ...program, parameters, result, body, at, end: this.tokens.length - 1 }
  }

  #fields(fields: readonly FieldNode[], close: string): FieldNode[] {
    return this.#items(fields, (field) => this.#field(field), close)
  }

  #field({ name, quoted, type, default: value }: FieldNode): FieldNode {
    const literal = quoted && this.#string(quoted)
    const at = literal?.at ?? this.#emit(name)
    this.#emit(':')
    const field = { at, name, ...(literal && { quoted: literal }), type: this.#type(type) }
    if (value === undefined) return field
    this.#emit('=')
    return { ...field, default: this.#expression(value, 0) }
  }

  #string(literal: Literal): Literal {
    return this.#literal(literal, (value) => spellString(value as string, this.#style))
  }

  #type(type: TypeNode): TypeNode {
    if (type.kind === 'named') return { ...type, at: this.#emit(type.name) }
    if (type.kind === 'union') {
      const members = type.members.map((member, index) => {
        if (index > 0) this.#emit('|')
        return this.#string(member)
      })
      return { kind: 'union', members }
    }
    if (type.kind === 'variants') {
      const at = this.tokens.length
      const members = type.members.map((member, index) => {
        if (index > 0) this.#emit('|')
        return this.#type(member)
      })
      return { kind: 'variants', members, at }
    }
    if (type.kind === 'record') {
      this.#emit('{')
      return { kind: 'record', fields: this.#fields(type.fields, '}') }
    }
    if (!('of' in type)) {
      this.#emit(type.kind)
      return type
    }
    const { before, after } = TYPE_TOKENS[type.kind]
    this.#emit(...before)
    const of = this.#type(type.of)
    this.#emit(after)
    return { kind: type.kind, of }
  }

  #block(block: Block): Block {
    return block.map((statement) => this.#statement(statement))
  }

  /** Appends tokens to the output, and returns the index of the first one. */
  #emit(...tokens: readonly string[]): number {
    return this.tokens.push(...tokens) - tokens.length
  }

  #chance(percent: number): boolean {
    return this.#style?.chance(percent) ?? false
  }

  #braced(block: Block): Block {
    this.#emit('{')
    const body = this.#block(block)
    this.#maybeDropSemicolon()
    this.#emit('}')
    return body
  }

  #statement(statement: Statement): Statement {
    switch (statement.type) {
      case 'getStatement': {
        const get = this.#get(statement.get)
        this.#emit(';')
        return { type: 'getStatement', get, at: get.at }
      }
      case 'callStatement': {
        const call = this.#call(statement.call)
        return this.#withSemicolon({ type: 'callStatement', call, at: call.at })
      }
      case 'put': {
        const at = this.#emit('put')
        const key = this.#putKey(statement)
        const value = this.#anyExpression(statement.value)
        if (statement.ttl === null) return this.#withSemicolon({ type: 'put', key, value, ttl: null, at })
        this.#emit('ttl')
        return this.#withSemicolon({ type: 'put', key, value, ttl: this.#anyExpression(statement.ttl), at })
      }
      case 'delete': {
        const at = this.#emit('delete')
        const { key } = statement
        return this.#withSemicolon({
          type: 'delete',
          key: key.type === 'scan' ? this.#expression(key, 0) : this.#key(key),
          at,
        })
      }
      case 'assignment': {
        const { type, name, operator, value } = statement
        const at = this.#emit(name)
        const steps = this.#steps(statement.steps)
        if (statement.declared) this.#emit(':')
        const typed = statement.declared && { declared: this.#type(statement.declared) }
        this.#emit(operator)
        return this.#withSemicolon({ type, name, ...typed, steps, operator, value: this.#anyExpression(value), at })
      }
      case 'break':
      case 'continue':
        return this.#withSemicolon({ type: statement.type, at: this.#emit(statement.type) })
      case 'return':
      case 'abort': {
        const at = this.#emit(statement.type)
        return this.#withSemicolon({
          type: statement.type,
          value: statement.value && this.#anyExpression(statement.value),
          at,
        })
      }
      case 'try': {
        const at = this.#emit('try')
        const body = this.#braced(statement.body)
        const nameAt = this.#emit('catch') + 1
        this.#emit(statement.name)
        return { ...statement, body, nameAt, handler: this.#braced(statement.handler), at }
      }
      case 'for': {
        const at = this.tokens.length
        const each = this.#loopHead(statement)
        return { type: 'for', names: statement.names, each, body: this.#braced(statement.body), at }
      }
      case 'if': {
        const branches = statement.branches.map(({ condition, body }, index) => {
          if (index > 0) this.#emit('else')
          const at = this.#emit('if')
          return { condition: this.#anyExpression(condition), body: this.#braced(body), at }
        })
        if (statement.otherwise.length === 0 && !this.#chance(10)) {
          return { type: 'if', branches, otherwise: [], at: branches[0]?.at ?? 0 }
        }
        this.#emit('else')
        return { type: 'if', branches, otherwise: this.#braced(statement.otherwise), at: branches[0]?.at ?? 0 }
      }
    }
  }

  /** Prints the loop header `for <names> in <each>`, and returns the `each` expression with updated positions. */
  #loopHead({ names, each }: For | Comprehension): Expression {
    this.#emit('for', names[0])
    if (names[1] !== undefined) this.#emit(',', names[1])
    this.#emit('in')
    return this.#anyExpression(each)
  }

  /**
   * Prints the key of a `put`. If the key is a function call, it may need parentheses to avoid ambiguity. For example,
   * the parser would read `put f(x) -1` as the key `f` and the value `(x) - 1`.
   */
  #putKey({ key, value }: Put): Expression {
    const isAmbiguous = key.type === 'call' && key.args.length === 1 && value.type !== 'literal'
    return isAmbiguous ? this.#parenthesized(key) : this.#key(key)
  }

  #withSemicolon<S extends Statement>(statement: S): S {
    this.#emit(';')
    return statement
  }

  /** Randomly drops the trailing semicolon, which is optional after the last statement of a program or block. */
  #maybeDropSemicolon(): void {
    if (this.tokens.at(-1) === ';' && this.#chance(50)) this.tokens.pop()
  }

  #anyExpression(node: Expression): Expression {
    return this.#expression(node, LEVEL.anything)
  }

  #expression(node: Expression, least: number): Expression {
    // The literal 2^63 is valid only directly after a minus sign, so it cannot be parenthesized. The same goes for `abort` after `??`.
    const mayBracket = node.type !== 'abort' && !(node.type === 'literal' && this.#values[node.slot] === 2n ** 63n)
    if (levelOf(node) < least || (mayBracket && this.#chance(5))) return this.#parenthesized(node)
    return this.#bare(node)
  }

  #parenthesized(node: Expression): Expression {
    this.#emit('(')
    const inner = this.#anyExpression(node)
    this.#emit(')')
    return inner
  }

  #bare(node: Expression): Expression {
    switch (node.type) {
      case 'constant':
        return { ...node, at: this.#emit(String(node.value)) }
      case 'literal':
        return this.#literal(node, (value) => this.#spell(value))
      case 'template':
        return this.#template(node)
      case 'comprehension':
        return this.#comprehension(node)
      case 'conditional':
        return this.#conditional(node)
      case 'list': {
        const at = this.#emit('[')
        return { type: 'list', items: this.#items(node.items, (item) => this.#anyExpression(item), ']'), at }
      }
      case 'map': {
        const at = this.#emit('{')
        return { type: 'map', entries: this.#items(node.entries, (entry) => this.#entry(entry), '}'), at }
      }
      case 'variable':
        return { ...node, at: this.#emit(node.name) }
      case 'parameter':
        return { ...node, at: this.#emit(`$${node.name}`) }
      case 'get':
      case 'exists':
      case 'version':
      case 'revision':
      case 'expires':
        return this.#get(node)
      case 'scan':
        return this.#scan(node)
      case 'call':
        return this.#call(node)
      case 'unary': {
        const at = this.#emit(node.operator)
        return { type: 'unary', operator: node.operator, operand: this.#expression(node.operand, LEVEL.unary), at }
      }
      case 'abort': {
        const at = this.#emit('abort')
        return { type: 'abort', value: this.#expression(node.value, LEVEL.unary + 0.5), at }
      }
      case 'logic':
        return this.#logic(node)
      case 'comparison': {
        const left = this.#expression(node.left, LEVEL.sum)
        const at = this.#emit(node.operator)
        return { type: 'comparison', operator: node.operator, left, right: this.#expression(node.right, LEVEL.sum), at }
      }
      case 'sum': {
        const first = this.#expression(node.first, LEVEL.product)
        const terms = this.#terms(node.terms, LEVEL.product)
        return { type: 'sum', first, terms, at: terms[0]?.at ?? 0 }
      }
      case 'product': {
        const first = this.#expression(node.first, LEVEL.unary)
        const terms = this.#terms(node.terms, LEVEL.unary)
        return { type: 'product', first, terms, at: terms[0]?.at ?? 0 }
      }
      case 'path':
        return this.#path(node)
    }
  }

  #literal({ slot }: Literal, spell: (value: Value) => string): Literal {
    const value = this.#values[slot] ?? null
    this.literals.push(value)
    return { type: 'literal', slot: this.literals.length - 1, at: this.#emit(spell(value)) }
  }

  #call({ name, args }: CallExpression): CallExpression {
    const at = this.#emit(name, '(')
    return { type: 'call', name, args: this.#items(args, (arg) => this.#anyExpression(arg), ')'), at }
  }

  #template(node: Template): Template {
    const at = this.tokens.length
    const quote = pickQuote(this.#style)
    const texts: Literal[] = []
    const values: Expression[] = []
    node.texts.forEach((literal, index) => {
      const value = node.values[index]
      const open = index === 0 ? `$${quote}` : '}'
      const close = value === undefined ? quote : '{'
      texts.push(this.#literal(literal, (text) => open + spellTemplateText(String(text), quote, this.#style) + close))
      if (value !== undefined) values.push(this.#anyExpression(value))
    })
    return { type: 'template', texts, values, at }
  }

  #comprehension(node: Comprehension): Comprehension {
    const at = this.#emit('[')
    const item = this.#anyExpression(node.item)
    const each = this.#loopHead(node)
    if (node.condition !== null) this.#emit('if')
    const condition = node.condition && this.#anyExpression(node.condition)
    this.#emit(']')
    return { ...node, item, each, condition, at }
  }

  #conditional(node: Conditional): Conditional {
    const operand = (each: Expression) => this.#expression(each, LEVEL['??'])
    const choices = node.choices.map(({ condition, value }) => {
      const choice = { condition: operand(condition), at: this.#emit('?'), value: operand(value) }
      this.#emit(':')
      return choice
    })
    return { type: 'conditional', choices, otherwise: operand(node.otherwise), at: choices[0]?.at ?? 0 }
  }

  #logic({ operator, operands }: Logic): Expression {
    let at = -1
    const laidOut = operands.map((operand, index) => {
      const sign = index === 0 ? -1 : this.#emit(operator)
      if (index === 1) at = sign
      return this.#expression(operand, LEVEL[operator] + 1)
    })
    return { type: 'logic', operator, operands: laidOut, at }
  }

  #terms<Operator extends string>(terms: readonly Term<Operator>[], least: number): Term<Operator>[] {
    return terms.map(({ operator, operand }) => {
      const at = this.#emit(operator)
      return { operator, operand: this.#expression(operand, least), at }
    })
  }

  #items<T>(items: readonly T[], one: (item: T) => T, close: string): T[] {
    const laidOut = items.map((item, index) => {
      if (index > 0) this.#emit(',')
      return one(item)
    })
    if (items.length > 0 && this.#chance(10)) this.#emit(',')
    this.#emit(close)
    return laidOut
  }

  #entry({ key, value }: MapEntry): MapEntry {
    const at = this.tokens.length
    const laidOut = this.#entryKey(key)
    this.#emit(':')
    return { key: laidOut, value: this.#anyExpression(value), at }
  }

  #entryKey(key: Expression): Expression {
    if (key.type === 'constant' && typeof key.value === 'string') return this.#bare(key)
    return this.#isText(key) && !this.#chance(5) ? this.#bare(key) : this.#parenthesized(key)
  }

  #isText(node: Expression): boolean {
    return node.type === 'literal' && typeof this.#values[node.slot] === 'string'
  }

  #key(node: Expression): Expression {
    const isPlain = ['parameter', 'variable', 'call', 'template'].includes(node.type) || this.#isText(node)
    return isPlain && !this.#chance(5) ? this.#bare(node) : this.#parenthesized(node)
  }

  #get({ type, key }: Get): Get {
    const at = this.#emit(type)
    // `expires limit` would parse as the variable `expires` followed by a `limit` clause, so print `expires (limit)`.
    // The same goes for `after` and `ttl`.
    const isClause = type === 'expires' && key.type === 'variable' && ['after', 'limit', 'ttl'].includes(key.name)
    return { type, key: isClause ? this.#parenthesized(key) : this.#key(key), at }
  }

  #scan(node: Scan): Scan {
    const at = this.#emit('scan')
    const prefix = this.#key(node.prefix)
    const from = this.#clause('from', node.from)
    const to = this.#clause('to', node.to)
    const after = this.#clause('after', node.after)
    if (node.isReverse) this.#emit('reverse')
    const limit = this.#clause('limit', node.limit)
    return { type: 'scan', prefix, from, to, after, isReverse: node.isReverse, limit, at }
  }

  /**
   * Prints an optional scan clause.
   *
   * Some operands need parentheses, or they would swallow the next clause. In `from scan "a" limit 5`, the limit would
   * apply to the inner scan. Similarly, a variable named `expires` could be mistaken for the `expires` operator.
   */
  #clause(word: string, node: Expression | null): Expression | null {
    if (node === null) return null
    this.#emit(word)
    const isOpen = node.type === 'scan' || (node.type === 'variable' && node.name === 'expires')
    return isOpen ? this.#parenthesized(node) : this.#expression(node, LEVEL.unary + 0.5)
  }

  #path({ target, steps }: Path): Path {
    const laidOut = target.type === 'scan' ? this.#parenthesized(target) : this.#expression(target, LEVEL.primary)
    return { type: 'path', target: laidOut, steps: this.#steps(steps), at: laidOut.at }
  }

  #steps(steps: readonly Step[]): Step[] {
    return steps.map((step) => {
      if (step.type === 'member') return { ...step, at: this.#emit(step.isOptional ? '?.' : '.', step.name) }
      const at = step.isOptional ? this.#emit('?.', '[') : this.#emit('[')
      const index = this.#anyExpression(step.index)
      this.#emit(']')
      return { ...step, index, at }
    })
  }

  #spell(value: Value): string {
    if (typeof value === 'string') return spellString(value, this.#style)
    return typeof value === 'bigint' ? spellInt(value, this.#style) : spellFloat(value as number, this.#style)
  }
}
