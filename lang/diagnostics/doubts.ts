import type { Assignment, Block, Comparison, Expression, Get, Logic, Product, Scan, Statement, Sum } from '../ast.ts'
import type { Value } from '../value.ts'
import { codeOf } from './code-of.ts'
import { type Kind, kindOf } from './kinds.ts'
import { shown } from './shown.ts'

/** A place in a valid program that may do something else than it seems to. */
export interface Doubt {
  /** The token to report. */
  readonly at: number
  /** Says what happens and what to write instead; undefined if the literals of the text show that all is well. */
  readonly tell: Tell
}

type Tell = (literals: readonly Value[]) => string | undefined

/**
 * Collects the doubts about a program while `check` visits its tree. Every rule is for a form that nobody writes on
 * purpose: one wrong note makes people ignore all others.
 */
export class Doubts {
  readonly #found: Doubt[] = []
  /** The assignments to each variable. */
  readonly #assigned = new Map<string, Assignment[]>()
  /** How often each variable is read. */
  readonly #reads = new Map<string, number>()
  /** Variables that are used as only a value of this kind can be. */
  readonly #uses = new Map<string, Kind>()

  /** All doubts. Call it when everything has been visited. */
  all(): readonly Doubt[] {
    for (const [name, assignments] of this.#assigned) this.#unstored(name, assignments)
    return this.#found
  }

  block(block: Block): void {
    const end = block.findIndex(({ type }) => type === 'return' || type === 'abort')
    const next = end === -1 ? undefined : block[end + 1]
    // A `get` adds its key to the result even if it never runs.
    if (next !== undefined && next.type !== 'getStatement')
      this.#add(next.at, () => `this never runs, because ${block[end]?.type} ends the program`)
  }

  statement(statement: Statement): void {
    if (statement.type === 'put' && statement.ttl !== null) this.#milliseconds(statement.ttl)
    else if (statement.type === 'if') {
      for (const { condition } of statement.branches) this.#presence(condition, '!=')
    } else if (statement.type === 'for') this.#use(statement.each, 'list')
    else if (statement.type === 'assignment') {
      const known = this.#assigned.get(statement.name)
      if (known === undefined) this.#assigned.set(statement.name, [statement])
      else known.push(statement)
    }
  }

  expression(expression: Expression): void {
    switch (expression.type) {
      case 'variable':
        this.#reads.set(expression.name, (this.#reads.get(expression.name) ?? 0) + 1)
        return
      case 'scan':
        this.#wholeKeys(expression)
        return this.#wildcard(expression)
      case 'unary':
        if (expression.operator === '!') this.#presence(expression.operand, '==')
        return
      case 'logic':
        return expression.operator === '??' ? this.#default(expression) : this.#alternatives(expression)
      case 'comparison':
        return this.#comparison(expression)
      case 'sum':
        return this.#sum(expression)
      case 'product':
        return this.#product(expression)
      case 'path':
        return this.#use(expression.target, 'map')
      default:
    }
  }

  #add(at: number, tell: Tell): void {
    this.#found.push({ at, tell })
  }

  #use(expression: Expression, kind: Kind): void {
    if (expression.type === 'variable') this.#uses.set(expression.name, kind)
  }

  /** `n = get "n"; n += 1;`, and no more: whoever writes this expects that variables are stored. */
  #unstored(name: string, assignments: readonly Assignment[]): void {
    const own = assignments.reduce((count, assignment) => count + mentions(assignment, name), 0)
    const last = assignments.findLast(
      (each) => each.operator !== '=' || each.steps.length > 0 || mentions(each, name) > 0,
    )
    if (last === undefined || own < (this.#reads.get(name) ?? 0)) return
    const read = assignments.find(({ value }) => value.type === 'get')?.value
    this.#add(last.at, (literals) => {
      const use = read?.type === 'get' ? `put ${codeOf(read.key, literals)}` : 'return'
      return `nothing uses this value, and variables are not stored; write ${use} ${shown(name)};`
    })
  }

  /** `scan "sale/" from "sale/02"`: no key goes on like that. */
  #wholeKeys({ prefix, from, to }: Scan): void {
    for (const bound of [from, to]) {
      const first = bound?.type === 'sum' ? bound.first : bound
      if (prefix.type !== 'literal' || first?.type !== 'literal') continue
      this.#add(first.at, (literals) => {
        const start = literals[prefix.slot]
        const isWhole =
          typeof start === 'string' && /[/:]$/.test(start) && String(literals[first.slot]).startsWith(start)
        return isWhole ? `from and to take what comes after the prefix; leave out "${shown(start)}" here` : undefined
      })
    }
  }

  #sum({ first, terms }: Sum): void {
    const [next] = terms
    if (isNow(first)) for (const { operand } of terms) this.#milliseconds(operand)
    else if (isRead(first) && next?.operator === '+') this.#joined(first, next.operand)
  }

  /** `get "user/" + $id`: a key that ends with a separator is only the beginning of one. */
  #joined(read: Get, next: Expression): void {
    this.#add(read.at, (literals) => {
      const { key } = read
      const assigned = key.type === 'variable' ? this.#assigned.get(key.name) : undefined
      const source = key.type !== 'variable' ? key : assigned?.length === 1 ? assigned[0]?.value : undefined
      const name = source?.type === 'literal' ? literals[source.slot] : undefined
      if (typeof name !== 'string' || !/[/:]$/.test(name)) return undefined
      const [prefix, rest] = [codeOf(key, literals), codeOf(next, literals)]
      return `this reads the key "${shown(name)}" and adds ${rest} to its value; write ${read.type} (${prefix} + ${rest})`
    })
  }

  /** `get "n" ?? 0 + 1`: nobody writes `0 + 1`. */
  #default({ operands }: Logic): void {
    const [left, right] = operands
    const inner = right === undefined ? undefined : leftmostOperation(right)
    if (left === undefined || inner === undefined) return
    const { first, operator, at } = inner
    this.#add(at, (literals) => {
      const value =
        first.type === 'literal' ? literals[first.slot] : first.type === 'constant' ? first.value : undefined
      const isPlain = value !== undefined || (first.type === 'list' && first.items.length === 0)
      const isSum = operator === '+' || operator === '-'
      if (!isPlain || (isSum && value !== undefined && Number(value) !== 0)) return undefined
      const [a, b] = [codeOf(left, literals), codeOf(first, literals)]
      return `?? is applied after ${operator}, as in ${a} ?? (${b} ${operator} ...); write (${a} ?? ${b}) ${operator} ...`
    })
  }

  /** `!(coupon ?? false)`, with `coupon.percent` elsewhere: it fails as soon as there is a coupon. */
  #presence(condition: Expression, sign: '==' | '!='): void {
    if (condition.type !== 'logic' || condition.operator !== '??') return
    const [value, other] = condition.operands
    if (value?.type !== 'variable' || other?.type !== 'constant') return
    this.#add(value.at, () => {
      const kind = this.#uses.get(value.name)
      if (kind === undefined) return undefined
      const name = shown(value.name)
      return `this fails when ${name} is a ${kind}, as it is elsewhere; write ${name} ${sign} null`
    })
  }

  /** `state == "new" || "open"`: it fails when the state is not new. */
  #alternatives({ operands, operator }: Logic): void {
    operands.forEach((operand, index) => {
      const before = operands[index - 1]
      if (before?.type !== 'comparison') return
      this.#add(operand.at, (literals) => {
        const kind = kindOf(operand, literals)
        if (kind === undefined || kind === 'bool') return undefined
        const written = `${codeOf(before.left, literals)} ${before.operator} ${codeOf(operand, literals)}`
        return `${operator} takes conditions, not a ${kind}; write ${operator} ${written}`
      })
    })
  }

  /** `revision "a" == null`: values of different types are never equal. */
  #comparison({ left, operator, right, at }: Comparison): void {
    if (isNowSpan(left)) this.#milliseconds(right)
    if (operator !== '==' && operator !== '!=') return
    if (kindOf(left, []) === undefined || kindOf(right, []) === undefined) return
    this.#add(at, (literals) => {
      const [a, b] = [kindOf(left, literals), kindOf(right, literals)]
      if (a === undefined || b === undefined || a === b) return undefined
      // Null equals the empty string.
      if ([a, b].every((kind) => kind === 'null' || kind === 'string')) return undefined
      const advice = b === 'null' ? ABSENT.get(left.type) : undefined
      const always = `this is always ${operator === '!='}: ${a === 'null' ? a : `a ${a}`} never equals ${b === 'null' ? b : `a ${b}`}`
      return advice === undefined ? always : `${always}; ${advice}`
    })
  }

  /** `price * (90 / 100)`: two ints give an int. */
  #product({ first, terms: [next] }: Product): void {
    if (next === undefined || next.operator === '*') return
    if (isNow(first)) return this.#milliseconds(next.operand)
    if (next.operator !== '/' || first.type !== 'literal' || next.operand.type !== 'literal') return
    const { slot } = next.operand
    this.#add(next.at, (literals) => {
      const [a, b] = [literals[first.slot], literals[slot]]
      if (typeof a !== 'bigint' || typeof b !== 'bigint' || b === 0n || a % b === 0n) return undefined
      return `ints are rounded towards zero, so this is ${a / b}; write ${a}.0 / ${b}`
    })
  }

  /** `ttl 3600`, `now() + 24 * 60 * 60`: a number of hours or days in seconds that is no round time in milliseconds. */
  #milliseconds(time: Expression): void {
    if (time.type !== 'literal' && time.type !== 'product') return
    this.#add(time.at, (literals) => {
      const count = constantOf(time, literals)
      if (count === undefined || count <= 0n) return undefined
      const isHours = count % 3_600n === 0n && count % 1_000n !== 0n
      const isDays = count % 86_400n === 0n && count % 60_000n !== 0n
      if (!isHours && !isDays) return undefined
      return `times are in milliseconds, so this is ${Number(count) / 1_000} seconds; write ${count}s`
    })
  }

  #wildcard({ prefix }: Scan): void {
    if (prefix.type !== 'literal') return
    const { slot, at } = prefix
    this.#add(at, (literals) => {
      const text = String(literals[slot])
      if (!/[^*%][*%]$/.test(text)) return undefined
      return `a scan takes a prefix, and ${text.slice(-1)} is a character like others; write scan "${shown(text.slice(0, -1))}"`
    })
  }
}

function isRead(expression: Expression): expression is Get {
  return expression.type === 'get' || expression.type === 'version' || expression.type === 'expires'
}

function isNow(expression: Expression): boolean {
  return expression.type === 'call' && expression.name === 'now'
}

/** `now() - then` */
function isNowSpan(expression: Expression): boolean {
  return expression.type === 'sum' && isNow(expression.first) && expression.terms[0]?.operator === '-'
}

interface Operation {
  readonly first: Expression
  readonly operator: string
  readonly at: number
}

/** The operation that begins with the first operand of the expression. */
function leftmostOperation(expression: Expression): Operation | undefined {
  const { type, at } = expression
  const operation =
    type === 'sum'
      ? { first: expression.first, operator: expression.terms[0]?.operator ?? '+', at }
      : type === 'comparison'
        ? { first: expression.left, operator: expression.operator, at }
        : type === 'logic' && expression.operands[0] !== undefined
          ? { first: expression.operands[0], operator: expression.operator, at }
          : undefined
  return operation === undefined ? undefined : (leftmostOperation(operation.first) ?? operation)
}

/** How often the tree reads the variable. */
function mentions(part: unknown, name: string): number {
  if (typeof part !== 'object' || part === null) return 0
  const { type, name: own } = part as { readonly type?: unknown; readonly name?: unknown }
  const rest = Object.values(part).reduce((count: number, child) => count + mentions(child, name), 0)
  return rest + (type === 'variable' && own === name ? 1 : 0)
}

/** The value of an int or of a product of ints; undefined for anything else. */
function constantOf(expression: Expression, literals: readonly Value[]): bigint | undefined {
  if (expression.type === 'literal') {
    const value = literals[expression.slot]
    return typeof value === 'bigint' ? value : undefined
  }
  if (expression.type !== 'product' || expression.terms.some(({ operator }) => operator !== '*')) return undefined
  return [expression.first, ...expression.terms.map(({ operand }) => operand)].reduce<bigint | undefined>(
    (product, factor) => {
      const value = constantOf(factor, literals)
      return product === undefined || value === undefined ? undefined : product * value
    },
    1n,
  )
}

/** How to ask for absence where null is never given. */
const ABSENT: ReadonlyMap<Expression['type'], string> = new Map([
  ['exists', 'write !exists key'],
  ['revision', 'an absent key has the revision 0'],
  ['scan', 'write len(scan prefix) == 0'],
])
