import type * as ohm from 'ohm-js'
import type {
  Assignment,
  Block,
  Branch,
  Break,
  Choice,
  Comparison,
  ConstDeclaration,
  DeclarationNode,
  Expression,
  FieldNode,
  Get,
  IndexDeclaration,
  KeyDeclaration,
  Label,
  Literal,
  Logic,
  MapEntry,
  Put,
  Scan,
  Statement,
  Step,
  Term,
  Tree,
  TypeDeclaration,
  TypeNode,
  Unary,
} from '../ast.ts'
import { grammar as baseGrammar } from './grammar.ts'
import type { Tokens } from './tokens.ts'

/** Builds trees from Ohm's match results, for the grammar in grammar.ohm or one that extends it. */
export class TreeBuilder {
  readonly #semantics: ohm.Semantics

  /** `grammar` must be the grammar that produces the matches passed to `build`. */
  constructor(grammar: ohm.Grammar) {
    this.#semantics = grammar === baseGrammar ? semantics : grammar.extendSemantics(semantics)
  }

  /** Builds the syntax tree for a match. `tokens` must come from the text that was matched. */
  build(match: ohm.MatchResult, tokens: Tokens): Tree {
    currentTokens = tokens
    try {
      return this.#semantics(match).tree()
    } finally {
      currentTokens = null
    }
  }
}

/**
 * The tokens for the current `build` call. This variable is global because Ohm calls the semantic actions with parse
 * tree nodes as their only arguments.
 */
let currentTokens: Tokens | null = null

const semantics = baseGrammar.createSemantics()

/** The result of a grammar rule's action: a tree node or a list of nodes. */
type Built =
  | Tree
  | DeclarationNode
  | ConstDeclaration
  | TypeDeclaration
  | KeyDeclaration
  | IndexDeclaration
  | FieldNode
  | TypeNode
  | Statement
  | Branch
  | Expression
  | MapEntry
  | Step
  | readonly Built[]
  | readonly string[]

semantics.addOperation<Built>('tree', {
  _iter: (...nodes) => Object.freeze(nodes.map((node): Built => node.tree())),
  Program: (statements, _end) => Object.freeze({ type: 'program', body: statements.tree(), at: 0 }),
  Block: (_open, statements, _close) => statements.tree(),

  Module: (_word, name, _stop, { children }, _end) => {
    const all = (rule: string) =>
      Object.freeze(children.filter((node) => node.ctorName === rule).map((node) => node.tree()))
    const types = all('TypeDeclaration')
    const keys = all('KeyDeclaration')
    const programs = all('Declaration')
    const indexes = all('IndexDeclaration')
    const constants = all('ConstDeclaration')
    const declarations = { types, keys, indexes, programs, ...(constants.length > 0 && { constants }) }
    return Object.freeze({ type: 'module', name: name.sourceString, ...declarations, at: 0 })
  },
  ConstDeclaration: (word, name, _sign, value, end) =>
    Object.freeze({ name: name.sourceString, value: value.tree(), at: tokenOf(word), end: tokenOf(end) }),
  TypeDeclaration: (word, name, _sign, type, end) =>
    Object.freeze({ name: name.sourceString, definition: type.tree(), at: tokenOf(word), end: tokenOf(end) }),
  KeyDeclaration: (word, name, _open, parts, _comma, _close, value, end) =>
    Object.freeze({
      name: name.sourceString,
      parts: parts.asIteration().tree(),
      value: value.tree(),
      at: tokenOf(word),
      end: tokenOf(end),
    }),
  IndexDeclaration: (unique, word, name, _of, key, _open, columns, _comma, _close, counted, end) =>
    Object.freeze({
      name: name.sourceString,
      isUnique: unique.numChildren > 0,
      of: key.tree(),
      columns: Object.freeze(columns.asIteration().children.map(labelOf)),
      ...counted.children.map(countersOf)[0],
      at: tokenOf(word) - unique.numChildren,
      end: tokenOf(end),
    }),
  Declaration: (exported, word, name, _open, parameters, _close, result, _begin, body, end) =>
    Object.freeze({
      name: name.sourceString,
      isExported: exported.numChildren > 0,
      parameters: parameters.tree(),
      result: result.children[0]?.tree() ?? null,
      body: body.tree(),
      at: tokenOf(word) - exported.numChildren,
      end: tokenOf(end),
    }),
  Result: (_colon, type) => type.tree(),
  Fields_some: (fields, _comma) => fields.asIteration().tree(),
  Fields_none: (_nothing) => Object.freeze([]),
  Field: (name, _colon, type, { children: [value] }) =>
    Object.freeze({ ...labelOf(name), type: type.tree(), ...(value && { default: value.tree() }) }),
  Default: (_sign, value) => value.tree(),
  Type: (type, sign) => (sign.numChildren === 0 ? type.tree() : Object.freeze({ kind: 'optional', of: type.tree() })),
  Extension: (base, _sign, _open, fields, _close) =>
    Object.freeze({ kind: 'record', fields: fields.tree(), base: base.tree() }),
  RequiredType_word: (word) => Object.freeze({ kind: word.sourceString }) as TypeNode,
  RequiredType_named: (name) => Object.freeze({ kind: 'named', name: name.sourceString, at: tokenOf(name) }),
  RequiredType_union: (members) => Object.freeze({ kind: 'union', members: members.asIteration().tree() }),
  RequiredType_barred: (_bar, members) =>
    Object.freeze({ kind: 'union', members: members.asIteration().tree(), hasLeadingBar: true }),
  RequiredType_variants: (bar, first, _bars, rest) =>
    Object.freeze({
      kind: 'variants',
      members: Object.freeze([first.tree(), ...rest.tree()]),
      ...(bar.numChildren > 0 && { hasLeadingBar: true }),
      at: tokenOf(first),
    }),
  RequiredType_list: (_open, type, _close) => Object.freeze({ kind: 'list', of: type.tree() }),
  RequiredType_map: (_begin, _open, _key, _close, _colon, type, _end) =>
    Object.freeze({ kind: 'map', of: type.tree() }),
  RequiredType_record: (_open, fields, _close) => Object.freeze({ kind: 'record', fields: fields.tree() }),

  Statement_get: (word, key, _end) => {
    const get = readOf(word, key)
    return Object.freeze({ type: 'getStatement', get, at: get.at })
  },
  Statement_put: putOf,
  Statement_putCall: putOf,
  Statement_call: (call, _end) => Object.freeze({ type: 'callStatement', call: call.tree(), at: tokenOf(call) }),
  Statement_delete: (word, key, _end) => Object.freeze({ type: 'delete', key: key.tree(), at: tokenOf(word) }),
  Statement_for: (word, names, _in, each, body) =>
    Object.freeze({ type: 'for', names: names.tree(), each: each.tree(), body: body.tree(), at: tokenOf(word) }),
  Statement_try: (word, body, _catch, name, handler) =>
    Object.freeze({
      type: 'try',
      body: body.tree(),
      name: name.sourceString,
      nameAt: tokenOf(name),
      handler: handler.tree(),
      at: tokenOf(word),
    }),
  Statement_break: (word, _end) => Object.freeze({ type: word.sourceString as Break['type'], at: tokenOf(word) }),
  Statement_return: (word, value, _end) => Object.freeze({ type: 'return', value: optional(value), at: tokenOf(word) }),
  Statement_abort: (word, value, _end) => Object.freeze({ type: 'abort', value: value.tree(), at: tokenOf(word) }),
  Statement_assign: (name, steps, sign, value, _end) =>
    Object.freeze({
      type: 'assignment',
      name: name.sourceString,
      steps: steps.tree(),
      operator: sign.sourceString as Assignment['operator'],
      value: value.tree(),
      at: tokenOf(name),
    }),
  Statement_declare: (name, _colon, type, _sign, value, _end) =>
    Object.freeze({
      type: 'assignment',
      name: name.sourceString,
      declared: type.tree(),
      steps: Object.freeze([]),
      operator: '=',
      value: value.tree(),
      at: tokenOf(name),
    }),
  If: (word, condition, body, elseIfs, otherwise) => {
    const branches = Object.freeze([branchOf(word, condition, body), ...elseIfs.tree()])
    const last: Block = otherwise.children[0]?.tree() ?? Object.freeze([])
    return Object.freeze({ type: 'if', branches, otherwise: last, at: tokenOf(word) })
  },
  ElseIf: (_else, word, condition, body) => branchOf(word, condition, body),
  Else: (_else, body) => body.tree(),
  Ttl: (_word, ttl) => ttl.tree(),
  Names: (first, _comma, second) => Object.freeze([first, ...second.children].map((name) => name.sourceString)),

  Expression: (first, signs, rest, choices) => conditionalOf(logicOf('??', first, signs, rest), choices),
  Coalesce: (first, signs, rest) => logicOf('??', first, signs, rest),
  Abort: (word, value) => Object.freeze({ type: 'abort', value: value.tree(), at: tokenOf(word) }),
  Or: (first, signs, rest) => logicOf('||', first, signs, rest),
  And: (first, signs, rest) => logicOf('&&', first, signs, rest),
  Comparison: (first, signs, rest) => {
    const left: Expression = first.tree()
    const sign = signs.children[0]
    const second = rest.children[0]
    if (sign === undefined || second === undefined) return left
    const operator = sign.sourceString as Comparison['operator']
    return Object.freeze({ type: 'comparison', operator, left, right: second.tree(), at: tokenOf(sign) })
  },
  Sum: (first, signs, rest) => {
    if (rest.numChildren === 0) return first.tree()
    const terms = termsOf<'+' | '-'>(signs, rest)
    return Object.freeze({ type: 'sum', first: first.tree(), terms, at: tokenOf(signs.child(0)) })
  },
  Product: (first, signs, rest) => {
    if (rest.numChildren === 0) return first.tree()
    const terms = termsOf<'*' | '/' | '%'>(signs, rest)
    return Object.freeze({ type: 'product', first: first.tree(), terms, at: tokenOf(signs.child(0)) })
  },
  Unary_not: (sign, operand) => unaryOf('!', sign, operand.tree()),
  Unary_lowest: (sign, number) => unaryOf('-', sign, literalOf(number)),
  Unary_minus: (sign, operand) => unaryOf('-', sign, operand.tree()),
  Postfix: (primary, steps) => {
    const target: Expression = primary.tree()
    if (steps.numChildren === 0) return target
    return Object.freeze({ type: 'path', target, steps: steps.tree(), at: target.at })
  },
  Step_index: (open, index, _close) => Object.freeze({ type: 'index', index: index.tree(), at: tokenOf(open) }),
  Step_member: (point, name) => Object.freeze({ type: 'member', name: name.sourceString, at: tokenOf(point) }),
  OptionalStep_index: (sign, _open, index, _close) =>
    Object.freeze({ type: 'index', index: index.tree(), isOptional: true, at: tokenOf(sign) }),
  OptionalStep_member: (sign, name) =>
    Object.freeze({ type: 'member', name: name.sourceString, isOptional: true, at: tokenOf(sign) }),

  Interpolation: (head, first, middles, rest, tail) =>
    Object.freeze({
      type: 'template',
      texts: Object.freeze([head, ...middles.children, tail].map(literalOf)),
      values: Object.freeze([first.tree(), ...rest.tree()]),
      at: tokenOf(head),
    }),
  Comprehension: (open, item, _for, names, _in, each, filter, _close) =>
    Object.freeze({
      type: 'comprehension',
      item: item.tree(),
      names: names.tree(),
      each: each.tree(),
      condition: optional(filter),
      at: tokenOf(open),
    }),
  Filter: (_if, condition) => condition.tree(),
  List: (open, items, _close) => Object.freeze({ type: 'list', items: items.tree(), at: tokenOf(open) }),
  Items_some: (items, _comma) => items.asIteration().tree(),
  Items_none: (_nothing) => Object.freeze([]),
  Map: (open, pairs, _close) => Object.freeze({ type: 'map', entries: pairs.tree(), at: tokenOf(open) }),
  Pairs_some: (pairs, _comma) => pairs.asIteration().tree(),
  Pairs_none: (_nothing) => Object.freeze([]),
  Pair_short: (name) => {
    const at = tokenOf(name)
    const key = Object.freeze({ type: 'constant', value: name.sourceString, at })
    return Object.freeze({ key, value: name.tree(), isShort: true, at })
  },
  Pair_long: (key, _colon, value) => Object.freeze({ key: key.tree(), value: value.tree(), at: tokenOf(key) }),
  Call: (name, _open, args, _close) =>
    Object.freeze({ type: 'call', name: name.sourceString, args: args.tree(), at: tokenOf(name) }),
  Read: readOf,
  Expires: readOf,
  Scan: scanOf,
  Page: (word, call, clauses) => Object.freeze({ ...scanOf(word, call, clauses), isPage: true }),
  From: (_word, text) => text.tree(),
  To: (_word, text) => text.tree(),
  After: (_word, key) => key.tree(),
  Offset: (_word, count) => count.tree(),
  Limit: (_word, count) => count.tree(),
  Parentheses: (_open, expression, _close) => expression.tree(),

  name: (name) => Object.freeze({ type: 'variable', name: name.sourceString, at: tokenOf(name) }),
  parameter: (sign, name) => Object.freeze({ type: 'parameter', name: name.sourceString, at: tokenOf(sign) }),
  constant: (word) => {
    const value = word.sourceString === 'null' ? null : word.sourceString === 'true'
    return Object.freeze({ type: 'constant', value, at: tokenOf(word) })
  },
  label: (word) => Object.freeze({ type: 'constant', value: word.sourceString, at: tokenOf(word) }),
  text: literalOf,
  number: literalOf,
})

/** Returns the expression in an optional part of a rule, or null if that part is absent. */
function optional(node: ohm.Node): Expression | null {
  return node.children[0]?.tree() ?? null
}

function labelOf(name: ohm.Node): Label {
  const label: Expression = name.tree()
  const named = label.type === 'literal' ? { name: '', quoted: label } : { name: name.sourceString }
  return Object.freeze({ ...named, at: label.at })
}

function countersOf(counted: ohm.Node): Pick<IndexDeclaration, 'count' | 'sum'> {
  const [summed] = counted.child(4).children
  const count = Object.freeze(counted.child(2).asIteration().children.map(labelOf))
  return summed === undefined ? { count } : { count, sum: labelOf(summed.child(2)) }
}

function scanOf(word: ohm.Node, prefix: ohm.Node, clauses: ohm.Node): Scan {
  const [yields, from, to, after, reverse, offset, limit] = clauses.children.map(({ children }) => children[0])
  return Object.freeze({
    type: 'scan',
    prefix: prefix.tree(),
    ...(yields && { yields: yields.sourceString as 'groups' | 'columns' }),
    from: from?.tree() ?? null,
    to: to?.tree() ?? null,
    after: after?.tree() ?? null,
    isReverse: reverse !== undefined,
    ...(offset && { offset: offset.tree() }),
    limit: limit?.tree() ?? null,
    at: tokenOf(word),
  })
}

function putOf(word: ohm.Node, key: ohm.Node, value: ohm.Node, ttl: ohm.Node, _end: ohm.Node): Put {
  return Object.freeze({ type: 'put', key: key.tree(), value: value.tree(), ttl: optional(ttl), at: tokenOf(word) })
}

/**
 * Builds a chain of conditionals. For `a ? b : c ? d : e`, `first` is `a`, and the children of `rest` are `? b : c` and
 * `? d : e`.
 */
function conditionalOf(first: Expression, rest: ohm.Node): Expression {
  if (rest.numChildren === 0) return first
  const choices: Choice[] = []
  let next = first
  for (const choice of rest.children) {
    choices.push(Object.freeze({ condition: next, value: choice.child(1).tree(), at: tokenOf(choice.child(0)) }))
    next = choice.child(3).tree()
  }
  return Object.freeze({
    type: 'conditional',
    choices: Object.freeze(choices),
    otherwise: next,
    at: tokenOf(rest.child(0)),
  })
}

function readOf(word: ohm.Node, key: ohm.Node): Get {
  return Object.freeze({ type: word.sourceString as Get['type'], key: key.tree(), at: tokenOf(word) })
}

function branchOf(word: ohm.Node, condition: ohm.Node, body: ohm.Node): Branch {
  return Object.freeze({ condition: condition.tree(), body: body.tree(), at: tokenOf(word) })
}

function unaryOf(operator: Unary['operator'], sign: ohm.Node, operand: Expression): Unary {
  return Object.freeze({ type: 'unary', operator, operand, at: tokenOf(sign) })
}

function logicOf(operator: Logic['operator'], first: ohm.Node, signs: ohm.Node, rest: ohm.Node): Expression {
  if (rest.numChildren === 0) return first.tree()
  const operands = [first, ...rest.children].map((operand): Expression => operand.tree())
  return Object.freeze({ type: 'logic', operator, operands: Object.freeze(operands), at: tokenOf(signs.child(0)) })
}

function termsOf<Operator extends string>(signs: ohm.Node, rest: ohm.Node): readonly Term<Operator>[] {
  const terms = rest.children.map((operand, index): Term<Operator> => {
    const sign = signs.child(index)
    return Object.freeze({ operator: sign.sourceString as Operator, operand: operand.tree(), at: tokenOf(sign) })
  })
  return Object.freeze(terms)
}

function literalOf(node: ohm.Node): Literal {
  return Object.freeze({ type: 'literal', slot: tokens().slotAt(node.source.startIdx), at: tokenOf(node) })
}

function tokenOf(node: ohm.Node): number {
  return tokens().indexAt(node.source.startIdx)
}

function tokens(): Tokens {
  if (currentTokens === null) throw new Error('a tree was built outside of build')
  return currentTokens
}
