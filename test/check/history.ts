import { type EndEvent, type Event, eventOf, type MicroOperation } from './event.ts'
import type { Json } from './json.ts'

/**
 * A history records the requests that clients sent to a cluster, and the responses. It is stored as JSON Lines: one
 * event per line, in the order in which the events happened. Only the order of the lines determines what came first;
 * `time` (milliseconds) is informational only.
 *
 * ```
 * {"process":0,"type":"invoke","time":12,"workload":"append","ops":[["r","x",null],["append","x",7]]}
 * {"process":0,"type":"ok","time":15,"ops":[["r","x",[3]],["append","x",7]],"revision":9}
 * {"type":"end","replicas":[{"node":"a","slot":4,"hash":"5f…"}],"reads":{"x":[3,7]}}
 * ```
 *
 * Every operation begins with `invoke` and ends with one of
 * - `ok`: there was a response. `status` is `committed` (the default), `aborted` or `error`; the last two mean that the
 *   operation had no effect.
 * - `fail`: the operation had no effect.
 * - `info`: the outcome is unknown. The operation may take effect at any later time, and its process makes no further
 *   operations. An operation without an end is treated in the same way.
 *
 * A process has at most one open operation. `invoke` contains the request, as `program` (with `parameters`), as `ops`,
 * or as both. An `ok` repeats the `ops` together with the values that were read. An `ok` without `ops` means that the
 * writes took effect, and that the values read are unknown.
 *
 * | in `invoke` | in `ok` | |
 * |---|---|---|
 * | `["append",key,element]` | the same | adds to the key's list; no two appends to a key have the same element |
 * | `["r",key,null]` | `["r",key,[1,2]]`, `["r",key,value]` | reads a list or a register; null: empty, absent |
 * | `["w",key,value]` | the same | writes a register |
 * | `["cas",key,[from,to]]` | `["cas",key,[from,to],true]` | writes `to` if it holds `from`; false: it did not |
 *
 * A key holds either a list or a register throughout the history. `reads`, `value` and `revision` of an `ok` belong to
 * the program: the values that its `get`s found before it ran (missing keys are omitted), its return value, and the
 * revision at which it committed or, if it wrote nothing, at which it read. If `reads` or `value` is missing, it is
 * unknown. Integers are JSON numbers, or `{"$int":"…"}` beyond 2^53; `{"$float":4}` is a float without a fraction,
 * `{"$bytes":"…"}` is base64.
 *
 * The last line may be `end`. `replicas` describes the state of each node (`hash` of its state after `slot`). `reads`
 * contains the final values of the keys in `ops`, read when no operation was open.
 */
export interface History {
  /** The operations, in invocation order. */
  readonly operations: readonly Operation[]
  readonly end: EndEvent | null
}

export interface Operation {
  /** The operation's index in `History.operations`. */
  readonly index: number
  /** The 1-based line number of the `invoke` event. */
  readonly line: number
  readonly process: number | string
  readonly workload: string | null
  /** When the operation began and ended, as line numbers in the history. `completed` is infinite if it never ended. */
  readonly invoked: number
  readonly completed: number
  /** Whether the operation took effect: yes if `committed`, no if `aborted` or `refused`, and maybe if `unknown`. */
  readonly outcome: 'committed' | 'aborted' | 'refused' | 'unknown'
  /**
   * The operation's steps. If the operation committed and reported what it read, `sees` is true and the steps include
   * the values that were read.
   */
  readonly ops: readonly MicroOperation[]
  readonly sees: boolean
  readonly program: SentProgram | null
  readonly answer: Answer
}

/** A program as it was sent. */
export interface SentProgram {
  readonly text: string
  readonly parameters: Readonly<Record<string, Json>>
}

/** The result that the cluster reported for a program. Each field is undefined if the history does not record it. */
export interface Answer {
  readonly reads: Readonly<Record<string, Json>> | undefined
  readonly value: Json | undefined
  readonly revision: number | undefined
}

/** Thrown when the input is not a valid history. The message includes the line number. */
export class HistoryError extends Error {
  override readonly name = 'HistoryError'
}

/** Parses a history in JSON Lines format. Throws `HistoryError` if it is malformed. */
export function parseHistory(text: string): History {
  const lines = text.split('\n')
  const pairing = new Pairing()
  for (const [index, line] of lines.entries()) {
    if (line.trim() === '') continue
    pairing.add(parseLine(line, index + 1), index + 1)
  }
  return pairing.history()
}

/**
 * Creates a history from events, or throws `HistoryError` if they are malformed. Errors and findings refer to the first
 * event as line 1.
 */
export function historyOf(events: readonly (Event | EndEvent)[]): History {
  const pairing = new Pairing()
  for (const [index, event] of events.entries()) pairing.add(event, index + 1)
  return pairing.history()
}

function parseLine(line: string, number: number): unknown {
  try {
    return JSON.parse(line)
  } catch {
    throw new HistoryError(`line ${number} is not JSON`)
  }
}

type Invocation = Extract<Event, { type: 'invoke' }>
type Completion = Exclude<Event, { type: 'invoke' }>

/** Matches each completion with its invocation. */
class Pairing {
  readonly #operations: Operation[] = []
  readonly #open = new Map<number | string, { readonly invocation: Invocation; readonly index: number }>()
  readonly #retired = new Set<number | string>()
  readonly #kinds = new Map<string, 'list' | 'register'>()
  readonly #elements = new Map<string, Set<number | string>>()
  #end: EndEvent | null = null

  add(raw: unknown, line: number): void {
    const event = eventOf(raw)
    if (typeof event === 'string') throw new HistoryError(`line ${line} ${event}`)
    if (this.#end !== null) throw new HistoryError(`line ${line} follows the end of the history`)
    if (event.type === 'end') this.#end = event
    else if (event.type === 'invoke') this.#invoke(event, line)
    else this.#complete(event, line)
  }

  history(): History {
    return { operations: this.#operations, end: this.#end }
  }

  #invoke(event: Invocation, line: number): void {
    const { process } = event
    if (this.#open.has(process)) {
      throw new HistoryError(`line ${line} invokes while an operation of process ${process} is open`)
    }
    if (this.#retired.has(process)) {
      throw new HistoryError(`line ${line} uses process ${process} again, whose last operation ended in info`)
    }
    for (const op of event.ops ?? []) this.#register(op, line)
    const index = this.#operations.length
    this.#open.set(process, { invocation: event, index })
    this.#operations.push({
      index,
      line,
      process,
      workload: event.workload ?? null,
      invoked: line,
      completed: Number.POSITIVE_INFINITY,
      outcome: 'unknown',
      ops: event.ops ?? [],
      sees: false,
      program: event.program === undefined ? null : { text: event.program, parameters: event.parameters ?? {} },
      answer: NO_ANSWER,
    })
  }

  #complete(event: Completion, line: number): void {
    const { process } = event
    const open = this.#open.get(process)
    const operation = open === undefined ? undefined : this.#operations[open.index]
    if (open === undefined || operation === undefined) {
      throw new HistoryError(`line ${line} completes an operation that process ${process} has not invoked`)
    }
    this.#open.delete(process)
    switch (event.type) {
      case 'info':
        this.#retired.add(process)
        return
      case 'fail':
        this.#operations[open.index] = { ...operation, completed: line, outcome: 'refused' }
        return
      case 'ok': {
        const outcome = OUTCOMES[event.status ?? 'committed']
        const asked = open.invocation.ops ?? []
        if (event.ops !== undefined && outcome === 'committed') {
          if (!isSameOps(asked, event.ops)) {
            throw new HistoryError(`line ${line} completes other ops than line ${operation.line} invoked`)
          }
          for (const op of event.ops) this.#noteRead(op, line)
        }
        const { reads, value, revision } = event
        const sees = outcome === 'committed' && event.ops !== undefined
        const ops = sees ? (event.ops ?? asked) : asked
        this.#operations[open.index] = {
          ...operation,
          completed: line,
          outcome,
          ops,
          sees,
          answer: { reads, value, revision },
        }
        return
      }
      default:
        return event satisfies never
    }
  }

  /**
   * Enforces two rules that the checkers rely on: no key is used as both a list and a register, and no value is
   * appended to the same list twice.
   */
  #register(op: MicroOperation, line: number): void {
    const [kind, key] = op
    if (kind === 'r') return
    this.#useAs(kind === 'append' ? 'list' : 'register', key, line)
    if (kind !== 'append') return
    const elements = this.#elements.get(key) ?? new Set()
    this.#elements.set(key, elements)
    if (elements.has(op[2])) {
      throw new HistoryError(`line ${line} appends ${JSON.stringify(op[2])} to ${JSON.stringify(key)} a second time`)
    }
    elements.add(op[2])
  }

  #noteRead(op: MicroOperation, line: number): void {
    if (op[0] === 'r' && op[2] !== null) this.#useAs(Array.isArray(op[2]) ? 'list' : 'register', op[1], line)
  }

  #useAs(kind: 'list' | 'register', key: string, line: number): void {
    const known = this.#kinds.get(key)
    if (known === undefined) this.#kinds.set(key, kind)
    else if (known !== kind) {
      throw new HistoryError(`line ${line} uses ${JSON.stringify(key)} as a ${kind}, earlier lines as a ${known}`)
    }
  }
}

/** Whether the completed ops equal the invoked ones, apart from the values that were read. */
function isSameOps(invoked: readonly MicroOperation[], completed: readonly MicroOperation[]): boolean {
  if (invoked.length !== completed.length) return false
  return invoked.every((op, index) => {
    const other = completed[index]
    if (other === undefined || op[0] !== other[0] || op[1] !== other[1]) return false
    return op[0] === 'r' || op[2] === other[2] || JSON.stringify(op[2]) === JSON.stringify(other[2])
  })
}

const OUTCOMES = { committed: 'committed', aborted: 'aborted', error: 'refused' } as const

const NO_ANSWER: Answer = { reads: undefined, value: undefined, revision: undefined }
