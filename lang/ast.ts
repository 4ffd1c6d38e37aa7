/**
 * The syntax tree of a program, as plain frozen data. `at` is a token index: the node's operator if it has one,
 * otherwise its first token. Operator chains are stored as lists, so the tree is no deeper than the program's nesting.
 * Parentheses are not part of the tree.
 *
 * The tree refers to string and number literals by index rather than by value, so programs that differ only in literals
 * have the same tree.
 */
interface Node {
  readonly at: number
}

/** A text contains either bare statements or a module. */
export type Tree = ProgramNode | ModuleNode

export interface ProgramNode extends Node {
  readonly type: 'program'
  readonly body: Block
}

/** `module name;` and its programs. */
export interface ModuleNode extends Node {
  readonly type: 'module'
  readonly name: string
  readonly programs: readonly Declaration[]
}

/** `export program name(parameters): result { body }`. `result` is null if no type is given. */
export interface Declaration extends Node {
  readonly name: string
  readonly isExported: boolean
  readonly parameters: readonly Field[]
  readonly result: Type | null
  readonly body: Block
  /** The token of the closing brace. */
  readonly end: number
}

/** A parameter of a program, or a field of a record. */
export interface Field extends Node {
  readonly name: string
  readonly type: Type
}

/** A list is written `[T]`, a map with any keys `{[string]: T}`, a record `{field: T}`, and an optional value `T?`. */
export type Type =
  | { readonly kind: 'string' | 'int' | 'float' | 'bool' | 'bytes' | 'any' }
  | { readonly kind: 'list' | 'map' | 'optional'; readonly of: Type }
  | { readonly kind: 'record'; readonly fields: readonly Field[] }

export type Block = readonly Statement[]

export type Statement = GetStatement | CallStatement | Put | Delete | Assignment | If | For | Break | EndStatement

/** `get k;` adds the value of the key to the result. */
export interface GetStatement extends Node {
  readonly type: 'getStatement'
  readonly get: Get
}

/** Calls another program of the module and discards its result. */
export interface CallStatement extends Node {
  readonly type: 'callStatement'
  readonly call: CallExpression
}

/** `ttl` is the time to live in ms, the owner key, or the variable `keep`. It is null if omitted. */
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

/** Assigns to a variable, or to the part of it selected by `steps`. `+=` and `-=` update the existing value. */
export interface Assignment extends Node {
  readonly type: 'assignment'
  readonly name: string
  readonly steps: readonly Step[]
  readonly operator: '=' | '+=' | '-='
  readonly value: Expression
}

/** Runs the first branch whose condition is true, otherwise `otherwise`. */
export interface If extends Node {
  readonly type: 'if'
  readonly branches: readonly Branch[]
  readonly otherwise: Block
}

/** `at` is the token of the branch's `if`. */
export interface Branch extends Node {
  readonly condition: Expression
  readonly body: Block
}

/**
 * With one name, the loop iterates over the elements of a list or the keys of a map. With two, it iterates over the
 * keys and values of a map, or over a list of pairs.
 */
export interface For extends Node {
  readonly type: 'for'
  readonly names: readonly [string] | readonly [string, string]
  readonly each: Expression
  readonly body: Block
}

/** Leaves the innermost loop, or continues with its next iteration. */
export interface Break extends Node {
  readonly type: 'break' | 'continue'
}

/** Ends the program and commits its writes, or discards them with `abort`. `value` is null for `return;`. */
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
  | Comparison
  | Sum
  | Product
  | Path

/** `null`, `true` or `false`; or a map key without quotes, as a string. */
export interface Constant extends Node {
  readonly type: 'constant'
  readonly value: null | boolean | string
}

/** A string, int or float. `slot` is the zero-based index of the literal in the source text. */
export interface Literal extends Node {
  readonly type: 'literal'
  readonly slot: number
}

/**
 * A template string, `$"text {value} text"`. `values` is never empty, and `texts` has one more element than `values`. A
 * text may be the empty string.
 */
export interface Template extends Node {
  readonly type: 'template'
  readonly texts: readonly Literal[]
  readonly values: readonly Expression[]
}

/** `[item for names in each if condition]`. The names are visible only in `item` and `condition`. */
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

/** `key` is a string literal, a word (a constant) or any expression in parentheses. `at` is the key's first token. */
export interface MapEntry extends Node {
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

/** Reads one property of a key: its value, existence, version, revision or time of expiry. */
export interface Get extends Node {
  readonly type: 'get' | 'exists' | 'version' | 'revision' | 'expires'
  readonly key: Expression
}

/**
 * Reads up to `limit` entries whose keys start with `prefix`. The rest of each key must lie between `from` (inclusive)
 * and `to` (exclusive). The scan resumes after the key `after`. Omitted clauses are null.
 */
export interface Scan extends Node {
  readonly type: 'scan'
  readonly prefix: Expression
  readonly from: Expression | null
  readonly to: Expression | null
  readonly after: Expression | null
  readonly isReverse: boolean
  readonly limit: Expression | null
}

/** Calls a program of the same module, or else a built-in function. */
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
 * At least two operands, evaluated from left to right until the result is known. `??` returns the first operand that is
 * not null, or the last one.
 */
export interface Logic extends Node {
  readonly type: 'logic'
  readonly operator: '&&' | '||' | '??'
  readonly operands: readonly Expression[]
}

/** `a ? b : c ? d : otherwise`. `at` is the first question mark. */
export interface Conditional extends Node {
  readonly type: 'conditional'
  readonly choices: readonly Choice[]
  readonly otherwise: Expression
}

/** One `condition ? value` arm of a conditional. `at` is the question mark. */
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

/** `first + term - term …`, evaluated from left to right. The `at` of each term is its operator. */
export interface Sum extends Node {
  readonly type: 'sum'
  readonly first: Expression
  readonly terms: readonly Term<'+' | '-'>[]
}

/** `first * factor / factor …`, evaluated from left to right. */
export interface Product extends Node {
  readonly type: 'product'
  readonly first: Expression
  readonly terms: readonly Term<'*' | '/' | '%'>[]
}

export interface Term<Operator extends string> extends Node {
  readonly operator: Operator
  readonly operand: Expression
}

/** `target[index].name…`, evaluated from left to right. */
export interface Path extends Node {
  readonly type: 'path'
  readonly target: Expression
  readonly steps: readonly Step[]
}

export type Step = IndexStep | MemberStep

interface PathStep extends Node {
  /**
   * Set if the step begins with `?.`, in which case `at` is that token. If the preceding value is null, the whole path
   * is null.
   */
  readonly isOptional?: true
}

/** `[index]`; `at` is the bracket. */
export interface IndexStep extends PathStep {
  readonly type: 'index'
  readonly index: Expression
}

/** `.name`; `at` is the dot. */
export interface MemberStep extends PathStep {
  readonly type: 'member'
  readonly name: string
}
