import { exceeded, SourceTextError } from '../errors.ts'
import { limits } from '../limits.ts'

/**
 * Tracks the nesting depth at the current position, to limit the parser's recursion. Each enclosing bracket or prefix
 * operator adds one level. For example, `x` in `!(-x)` is at depth 3.
 *
 * The minus sign in `ttl -x` is not counted, because it could be a subtraction. In all other cases, including invalid
 * text, the tracked depth is at least the true depth.
 *
 * Throws a `SourceTextError` if the depth exceeds `limits.nestingMax`.
 */
export class Nesting {
  /** For each open bracket, the number of prefix operators before it. */
  readonly #open: number[] = []
  #depth = 0
  #prefixes = 0
  /** The greatest depth so far. */
  deepest = 0

  /** The number of open brackets. */
  get brackets(): number {
    return this.#open.length
  }

  prefix(at: number): void {
    this.#prefixes += 1
    this.#check(at)
  }

  open(at: number, isBlock: boolean): void {
    // Prefix operators do not apply to blocks. In `if !a { … }`, the `!` applies only to `a`.
    if (isBlock) this.#prefixes = 0
    this.#open.push(this.#prefixes)
    this.#depth += 1 + this.#prefixes
    this.#prefixes = 0
    this.#check(at)
  }

  /**
   * Closes a bracket. Prefix operators that preceded the opening bracket still count towards the depth. For example,
   * the `!` in `!(a)[b]` also applies to `[b]`.
   */
  close(): void {
    const prefixes = this.#open.pop()
    if (prefixes === undefined) return
    this.#depth -= 1 + prefixes
    this.#prefixes = prefixes
  }

  /** Resets the count of prefix operators. Call this at the start of a new expression or statement. */
  resetPrefixes(): void {
    this.#prefixes = 0
  }

  #check(at: number): void {
    const asked = this.#depth + this.#prefixes
    if (asked <= this.deepest) return
    this.deepest = asked
    if (asked <= limits.nestingMax) return
    throw new SourceTextError(exceeded('nestingMax', `nesting ${asked} levels deep`, asked, undefined), at)
  }
}
