/**
 * The syntax tree of a program, as plain frozen data. Each node's `at` is the index of a token. It points to the node's
 * operator, or to the node's first token if there is no operator. Operator chains are stored as lists, so the tree is
 * no deeper than the program's nesting. Parentheses are not part of the tree.
 *
 * The tree does not contain the values of string and number literals (see `Literal`), so programs that differ only in
 * those values have the same tree.
 */
interface Node {
  readonly at: number
}

/** The root of a syntax tree. A source text is either a plain sequence of statements or a module. */
export type Tree = ProgramNode | ModuleNode

export interface ProgramNode extends Node {
  readonly type: 'program'
  readonly body: Block
}

/** A module: the `module name;` header followed by declarations of constants, types, keys, indexes and programs. */
export interface ModuleNode extends Node {
  readonly type: 'module'
  readonly name: string
  /** Absent if the module has none. */
  readonly constants?: readonly ConstDeclaration[]
  readonly types: readonly TypeDeclaration[]
  readonly keys: readonly KeyDeclaration[]
  readonly indexes: readonly IndexDeclaration[]
  readonly programs: readonly DeclarationNode[]
}

/** A constant, `const name = value;`. */
export interface ConstDeclaration extends Node {
  readonly name: string
  readonly value: Expression
  /** The token index of the semicolon. */
  readonly end: number
}

/** A named type, `type name = definition;`. */
export interface TypeDeclaration extends Node {
  readonly name: string
  readonly definition: TypeNode
  /** The token index of the semicolon. */
  readonly end: number
}

/** A declared key, `key name("literal", parameter: type): value;`. */
export interface KeyDeclaration extends Node {
  readonly name: string
  readonly parts: readonly (Literal | FieldNode)[]
  readonly value: TypeNode
  /** The token index of the semicolon. */
  readonly end: number
}

/** An index, `unique index name of key(part, field);` or `index name of key(part, field) count(part) sum(field);`. */
export interface IndexDeclaration extends Node {
  readonly name: string
  readonly isUnique: boolean
  readonly of: Variable
  readonly columns: readonly Label[]
  /** The leading columns whose values form a group. Absent if the index has no counters. */
  readonly count?: readonly Label[]
  readonly sum?: Label
  /** The token index of the semicolon. */
  readonly end: number
}

/**
 * A program declaration, `export program name(parameters): result { body }`. `result` is null if no result type is
 * declared.
 */
export interface DeclarationNode extends Node {
  readonly name: string
  readonly isExported: boolean
  readonly parameters: readonly FieldNode[]
  readonly result: TypeNode | null
  readonly body: Block
  /** The token index of the closing brace. */
  readonly end: number
}

/** A parameter of a program, or a field of a record. If a field's name is `quoted`, then `name` is empty. */
export interface FieldNode extends Node {
  readonly name: string
  readonly quoted?: Literal
  readonly type: TypeNode
  readonly default?: Expression
}

export type Label = Omit<FieldNode, 'type' | 'default'>

/**
 * A type annotation. `[T]` is a list, `{[string]: T}` is a map with arbitrary keys, `{field: T}` is a record, `T?` is
 * an optional value, `"a" | "b"` is a union of strings, and `A | B` is one of records. In `Base & {field: T}`, the record has a `base`.
 */
export type TypeNode =
  | BuiltInType
  | { readonly kind: 'list' | 'map' | 'optional'; readonly of: TypeNode }
  | { readonly kind: 'record'; readonly fields: readonly FieldNode[]; readonly base?: Variable }
  | { readonly kind: 'union'; readonly members: readonly Literal[]; readonly hasLeadingBar?: true }
  | {
      readonly kind: 'variants'
      readonly members: readonly TypeNode[]
      readonly hasLeadingBar?: true
      readonly at: number
    }
  | { readonly kind: 'named'; readonly name: string; readonly at: number }

interface BuiltInType {
  readonly kind: 'string' | 'int' | 'float' | 'bool' | 'bytes' | 'any'
}

/**
 * The meaning of a `TypeNode`. A named type is its definition with a `name`, and all its uses share one object. A
 * traversal must stop at names or remember its results, because the expanded type can be exponentially large.
 */
export type Type = { readonly name?: string } & (
  | BuiltInType
  | { readonly kind: 'list' | 'map' | 'optional'; readonly of: Type }
  | RecordType
  | { readonly kind: 'union'; readonly values: readonly string[] }
)

export interface RecordType {
  readonly kind: 'record'
  readonly name?: string
  readonly fields: readonly Field[]
  /** Present for a union of records, whose `fields` are only a summary. The field `tag` selects the member. */
  readonly variants?: { readonly tag: string; readonly members: readonly RecordType[] }
}

export interface Field extends Node {
  readonly name: string
  readonly type: Type
  /** The default as JSON. It replaces an absent or null value whenever the type is checked. */
  readonly defaultText?: string
  /** The text of the `///` comments before the field. */
  readonly doc?: string
}

/** A program declaration whose types have been resolved (see `ResolvedModule`). */
export interface Declaration extends Omit<DeclarationNode, 'parameters' | 'result'> {
  readonly parameters: readonly Field[]
  readonly result: Type | null
  /** The variables that have a declared type. The type applies throughout the program. */
  readonly variables: ReadonlyMap<string, Type>
}

/** A key declaration whose types and literals have been resolved. */
export interface DeclaredKey extends Omit<KeyDeclaration, 'parts' | 'value'> {
  readonly parts: readonly (string | Field)[]
  /** The parts that are not literals. */
  readonly parameters: readonly Field[]
  readonly value: Type
}

/** An index declaration whose key and columns have been resolved. */
export interface DeclaredIndex extends Omit<IndexDeclaration, 'of' | 'columns'> {
  readonly key: DeclaredKey
  readonly columns: readonly IndexColumn[]
}

/** An indexed part or field. `type` is never optional, and for a list it is the type of the elements. */
export interface IndexColumn extends Field {
  /** The position among the key's parts. Absent for a field of the value. */
  readonly part?: number
  readonly isList: boolean
}

export type Block = readonly Statement[]

export type Statement = GetStatement | CallStatement | Put | Delete | Assignment | If | For | Try | Break | EndStatement

/** A `get k;` statement, which adds the key's value to the transaction result that the client receives. */
export interface GetStatement extends Node {
  readonly type: 'getStatement'
  readonly get: Get
}

/** Calls another program in the same module and discards the result. */
export interface CallStatement extends Node {
  readonly type: 'callStatement'
  readonly call: CallExpression
}

/**
 * A `put` statement. `ttl` is null if the statement has no `ttl` clause. The clause takes one of these operands:
 *
 * - A duration in ms.
 * - Another key, called the owner. The written key is deleted when its owner expires or is deleted.
 * - The word `keep`, which the parser represents as a variable with that name.
 */
export interface Put extends Node {
  readonly type: 'put'
  readonly key: Expression
  readonly value: Expression
  readonly ttl: Expression | null
}

/** Deletes a key, or all entries that a scan finds. */
export interface Delete extends Node {
  readonly type: 'delete'
  readonly key: Expression
}

/**
 * An assignment to a variable, or to a nested element such as `x[i].name`. The operators `+=` and `-=` update the
 * existing value.
 */
export interface Assignment extends Node {
  readonly type: 'assignment'
  readonly name: string
  /** The type in `name: type = value`. */
  readonly declared?: TypeNode
  readonly steps: readonly Step[]
  readonly operator: '=' | '+=' | '-='
  readonly value: Expression
}

/**
 * An `if` statement. Runs the first branch whose condition is true. If all conditions are false, runs the else block.
 */
export interface If extends Node {
  readonly type: 'if'
  readonly branches: readonly Branch[]
  readonly otherwise: Block
}

/** An `if` or `else if` branch. `at` points to its `if` keyword. */
export interface Branch extends Node {
  readonly condition: Expression
  readonly body: Block
}

/**
 * A `for` loop. With one loop variable, it iterates over the elements of a list or the keys of a map. With two
 * variables, it iterates over the keys and values of a map, or over a list of pairs.
 */
export interface For extends Node {
  readonly type: 'for'
  readonly names: readonly [string] | readonly [string, string]
  readonly each: Expression
  readonly body: Block
}

/**
 * `try { body } catch name { handler }`. If the body aborts, its writes and assignments are undone, and the handler runs
 * with the abort's value in the variable `name`.
 */
export interface Try extends Node {
  readonly type: 'try'
  readonly body: Block
  readonly name: string
  /** The token index of `name`. */
  readonly nameAt: number
  readonly handler: Block
}

/** Leaves the innermost loop, or continues with its next iteration. */
export interface Break extends Node {
  readonly type: 'break' | 'continue'
}

/**
 * A statement that ends the program: `return` commits its writes, and `abort` discards them. `value` is null for a bare
 * `return;`.
 */
export interface EndStatement extends Node {
  readonly type: 'return' | 'abort'
  readonly value: Expression | null
}

export type Expression =
  | Constant
  | Literal
  | Template
  | ListNode
  | Comprehension
  | MapNode
  | Variable
  | Parameter
  | Get
  | Scan
  | CallExpression
  | Unary
  | Conditional
  | Logic
  | Abort
  | Comparison
  | Sum
  | Product
  | Path

/**
 * The constant `null`, `true` or `false`. An unquoted map key is also represented as a constant, with a string value.
 */
export interface Constant extends Node {
  readonly type: 'constant'
  readonly value: null | boolean | string
}

/**
 * A string, int or float literal. Literals are numbered from 0 in source order, and `slot` is this literal's number.
 */
export interface Literal extends Node {
  readonly type: 'literal'
  readonly slot: number
  /** For an inlined constant, the literal's token in the declaration. `at` is then the token of the use. */
  readonly writtenAt?: number
}

/**
 * A template string with at least one interpolated value, such as `$"text {value} text"`. `texts` contains the literal
 * segments before, between and after the values, including empty segments.
 */
export interface Template extends Node {
  readonly type: 'template'
  readonly texts: readonly Literal[]
  readonly values: readonly Expression[]
}

/**
 * A list comprehension, `[item for names in each if condition]`. The loop variables (`names`) are in scope only in
 * `item` and `condition`.
 */
export interface Comprehension extends Node {
  readonly type: 'comprehension'
  readonly item: Expression
  readonly names: For['names']
  readonly each: Expression
  readonly condition: Expression | null
}

export interface ListNode extends Node {
  readonly type: 'list'
  readonly items: readonly Expression[]
}

export interface MapNode extends Node {
  readonly type: 'map'
  readonly entries: readonly MapEntry[]
}

/**
 * An entry in a map literal. `key` is a string literal, an unquoted name (a `Constant` node) or a parenthesized
 * expression. `at` points to the key's first token.
 */
export interface MapEntry extends Node {
  /** Set for `{id}`, whose only token is both the key and a variable. */
  readonly isShort?: true
  readonly key: Expression
  readonly value: Expression
}

export interface Variable extends Node {
  readonly type: 'variable'
  readonly name: string
}

/** A reference to a parameter. `name` excludes the `$`. */
export interface Parameter extends Node {
  readonly type: 'parameter'
  readonly name: string
}

/** Reads one property of a key: its value, existence, version, revision or expiry time. */
export interface Get extends Node {
  readonly type: 'get' | 'exists' | 'version' | 'revision' | 'expires'
  readonly key: Expression
}

/**
 * A `scan` expression, which reads up to `limit` entries whose keys start with `prefix`. Omitted clauses are null or absent.
 *
 * The bounds `from` (inclusive) and `to` (exclusive) are relative to the prefix: with the prefix "user/", the bound "m"
 * means "user/m". In contrast, `after` is a full key, usually the last key of the previous page.
 *
 * If `prefix` calls an index, the bounds are values of the next column.
 */
export interface Scan extends Node {
  readonly type: 'scan'
  /** Set for a `page` expression. Its `prefix` is a call, and its `after` is a cursor. */
  readonly isPage?: true
  readonly prefix: Expression
  /** What the scan yields instead of records. */
  readonly yields?: 'groups' | 'columns'
  readonly from: Expression | null
  readonly to: Expression | null
  readonly after: Expression | null
  readonly isReverse: boolean
  readonly offset?: Expression
  readonly limit: Expression | null
}

/** A call to a program, declared key or index in the same module or, if none has that name, to a built-in function. */
export interface CallExpression extends Node {
  readonly type: 'call'
  readonly name: string
  readonly args: readonly Expression[]
}

export interface Unary extends Node {
  readonly type: 'unary'
  readonly operator: '!' | '-'
  readonly operand: Expression
}

/**
 * A short-circuiting chain of `&&`, `||` or `??` with at least two operands, evaluated from left to right. `??` returns
 * the first non-null operand, or null if there is none.
 */
export interface Logic extends Node {
  readonly type: 'logic'
  readonly operator: '&&' | '||' | '??'
  readonly operands: readonly Expression[]
}

/** The last operand in `x ?? abort value`. */
export interface Abort extends Node {
  readonly type: 'abort'
  readonly value: Expression
}

/** A chain of ternary operators, `a ? b : c ? d : otherwise`. `at` points to the first question mark. */
export interface Conditional extends Node {
  readonly type: 'conditional'
  readonly choices: readonly Choice[]
  readonly otherwise: Expression
}

/** One `condition ? value` arm of a conditional. `at` points to the question mark. */
export interface Choice extends Node {
  readonly condition: Expression
  readonly value: Expression
}

export interface Comparison extends Node {
  readonly type: 'comparison'
  readonly operator: '==' | '!=' | '<' | '<=' | '>' | '>=' | 'in'
  readonly left: Expression
  readonly right: Expression
}

/**
 * A chain of additions and subtractions, evaluated from left to right. In each element of `terms`, `at` points to the
 * operator.
 */
export interface Sum extends Node {
  readonly type: 'sum'
  readonly first: Expression
  readonly terms: readonly Term<'+' | '-'>[]
}

/** A chain of `*`, `/` and `%` operations, evaluated from left to right. */
export interface Product extends Node {
  readonly type: 'product'
  readonly first: Expression
  readonly terms: readonly Term<'*' | '/' | '%'>[]
}

export interface Term<Operator extends string> extends Node {
  readonly operator: Operator
  readonly operand: Expression
}

/** A chain of index and member accesses, such as `target[index].name`, evaluated from left to right. */
export interface Path extends Node {
  readonly type: 'path'
  readonly target: Expression
  readonly steps: readonly Step[]
}

export type Step = IndexStep | MemberStep

interface PathStep extends Node {
  /**
   * Set if the step uses optional chaining, in which case `at` points to the `?.` token. If the value before `?.` is
   * null, the whole path evaluates to null.
   */
  readonly isOptional?: true
}

/** An index access, `[index]`. `at` points to the opening bracket. */
export interface IndexStep extends PathStep {
  readonly type: 'index'
  readonly index: Expression
}

/** A member access, `.name`. `at` points to the dot. */
export interface MemberStep extends PathStep {
  readonly type: 'member'
  readonly name: string
}
