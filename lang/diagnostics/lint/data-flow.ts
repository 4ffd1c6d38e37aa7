import type { Assignment, Block, For, Statement } from '../../ast.ts'
import { childrenOf, type TreeNode } from '../../walk.ts'
import type { ModuleScope } from './rule.ts'

/** An assignment that modifies a variable's existing value, such as `x.a = 1`, `x += 1` or `x = append(x, 1)`. */
export interface Change {
  readonly assignment: Assignment
  /**
   * The statement that initialized the variable, such as `x = []`. Undefined if no such statement is guaranteed to run
   * before `assignment`.
   */
  readonly origin: Assignment | For | undefined
  /**
   * Whether the modification accumulates across loop iterations. This is the case if the assignment is inside a loop
   * and the variable was initialized outside that loop.
   */
  readonly isRepeated: boolean
}

/**
 * A read of a variable. Only assignments between the token indexes `from` and `to` can affect the value that is read.
 */
export interface Use {
  readonly statement: Statement
  readonly from: number
  to: number
}

/**
 * Finds where variables are modified and read, so that the linter can report a modification that is never read. When in
 * doubt, the analysis treats a modification as read, to avoid false warnings.
 */
export class DataFlow {
  readonly changes: Change[] = []
  /** The reads of each variable, excluding reads that only serve to update the same variable, as in `x = x + 1`. */
  readonly uses = new Map<string, Use[]>()
  readonly #scope: ModuleScope | undefined
  /**
   * A stack with one map per enclosing block. The map records which statement in the block last overwrote each
   * variable.
   */
  readonly #blocks: Map<string, Assignment | For>[] = []
  /**
   * A stack of the enclosing loops. A read at the top of a loop can see an assignment at the bottom, from the previous
   * iteration. We collect such reads in `uses`, and later move each `Use.to` to the end of the loop.
   */
  readonly #loops: { readonly at: number; readonly uses: Use[] }[] = []
  /** The position of the most recently visited statement, as a token index. */
  #position = 0

  constructor(body: Block, scope: ModuleScope | undefined) {
    this.#scope = scope
    this.#block(body)
  }

  #block(block: Block, loop?: For): void {
    this.#blocks.push(new Map(loop?.names.map((name) => [name, loop])))
    for (const statement of block) this.#statement(statement)
    this.#blocks.pop()
  }

  #statement(statement: Statement): void {
    this.#position = statement.at
    if (statement.type === 'assignment') this.#assignment(statement)
    else if (statement.type === 'if') {
      for (const { condition } of statement.branches) this.#recordReads(condition, statement)
      for (const { body } of statement.branches) this.#block(body)
      this.#block(statement.otherwise)
    } else if (statement.type === 'for') {
      this.#recordReads(statement.each, statement)
      this.#loops.push({ at: statement.at, uses: [] })
      this.#block(statement.body, statement)
      for (const use of this.#loops.pop()?.uses ?? []) use.to = this.#position
    } else if (statement.type === 'try') {
      this.#block(statement.body)
      this.#block(statement.handler)
    } else this.#recordReads(statement, statement)
  }

  #assignment(assignment: Assignment): void {
    const { name, operator, steps } = assignment
    const ignored = this.#hasEffect(assignment) ? undefined : name
    const readsItself = this.#recordReads(assignment, assignment, ignored)
    if (readsItself || operator !== '=' || steps.length > 0) {
      const origin = this.#originOf(name)
      this.changes.push({ assignment, origin, isRepeated: this.#loops.some(({ at }) => at > (origin?.at ?? -1)) })
    } else this.#blocks.at(-1)?.set(name, assignment)
  }

  /** Records a `Use` for each variable that `node` reads, except `ignored`. Returns true if `node` reads `ignored`. */
  #recordReads(node: TreeNode, statement: Statement, ignored?: string): boolean {
    const names = freeVariables(node)
    const readsIgnored = ignored !== undefined && names.delete(ignored)
    for (const name of names) {
      const use = { statement, from: this.#originOf(name)?.at ?? -1, to: statement.at }
      this.#loops.find(({ at }) => at > use.from)?.uses.push(use)
      const uses = this.uses.get(name) ?? []
      uses.push(use)
      this.uses.set(name, uses)
    }
    return readsIgnored
  }

  #originOf(name: string): Change['origin'] {
    return this.#blocks.findLast((origins) => origins.has(name))?.get(name)
  }

  /**
   * Whether `node` calls another program in the module. Such a call might have side effects, such as writing an
   * argument to the store.
   */
  #hasEffect(node: TreeNode | null): boolean {
    if (node === null || this.#scope === undefined) return false
    if (node.type === 'call' && this.#scope.programs.has(node.name)) return true
    return childrenOf(node).some((child) => this.#hasEffect(child))
  }
}

/** Returns the variables that `node` reads. The loop variables of comprehensions within `node` are left out. */
function freeVariables(node: TreeNode | null, locals: readonly string[] = [], into = new Set<string>()): Set<string> {
  if (node === null) return into
  if (node.type === 'variable' && !locals.includes(node.name)) into.add(node.name)
  for (const child of childrenOf(node)) {
    const isInside = node.type === 'comprehension' && child !== node.each
    freeVariables(child, isInside ? [...locals, ...node.names] : locals, into)
  }
  return into
}
