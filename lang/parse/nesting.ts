import { exceeded, TextFault } from '../errors.ts'
import { limits } from '../limits.ts'

/**
 * Tracks how deeply the parser would recurse at the current position. The depth is the number of open brackets plus the
 * number of prefix operators since the last place where an expression or statement can begin.
 *
 * The count never underestimates the depth of the syntax tree, even for invalid source text. The one exception is a
 * minus sign directly after the word `ttl`, which is not counted because `ttl` may be a variable.
 *
 * Throws a TextFault if the depth exceeds `nestingMax`.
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
    // Prefix operators of a condition do not apply to the block after it.
    if (isBlock) this.#prefixes = 0
    this.#open.push(this.#prefixes)
    this.#depth += 1 + this.#prefixes
    this.#prefixes = 0
    this.#check(at)
  }

  /** Closes a bracket. The prefix operators before the bracket remain in effect, as the `!` does in `!(a)[b]`. */
  close(): void {
    const prefixes = this.#open.pop()
    if (prefixes === undefined) return
    this.#depth -= 1 + prefixes
    this.#prefixes = prefixes
  }

  /** Marks the start of a new expression or statement, where earlier prefix operators no longer add to the depth. */
  separate(): void {
    this.#prefixes = 0
  }

  #check(at: number): void {
    const asked = this.#depth + this.#prefixes
    if (asked <= this.deepest) return
    this.deepest = asked
    if (asked <= limits.nestingMax) return
    throw new TextFault(exceeded('nestingMax', `nesting ${asked} levels deep`, asked, undefined), at)
  }
}
