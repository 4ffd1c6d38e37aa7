import type { EndEvent, Event, MicroOperation } from '../event.ts'
import { type History, historyOf } from '../history.ts'
import type { Json } from '../json.ts'

type Ok = Extract<Event, { type: 'ok' }>

/** An operation's request and, optionally, its response. */
export interface OperationSpec {
  readonly ops?: readonly MicroOperation[]
  readonly program?: string
  readonly parameters?: Readonly<Record<string, Json>>
  readonly workload?: string
  readonly answer?: Omit<Ok, 'type' | 'process' | 'ops'>
}

/** Builds a history event by event. */
export class HistoryBuilder {
  readonly events: (Event | EndEvent)[] = []
  readonly #open = new Map<number, OperationSpec>()

  /** Records an operation's `invoke` event. Any results in `spec` are held back until `ok` is called. */
  begin(process: number, spec: OperationSpec): this {
    const { ops, program, parameters, workload } = spec
    this.#open.set(process, spec)
    this.events.push({
      process,
      type: 'invoke',
      ...(ops === undefined ? {} : { ops: ops.map(withoutResult) }),
      ...(program === undefined ? {} : { program }),
      ...(parameters === undefined ? {} : { parameters }),
      ...(workload === undefined ? {} : { workload }),
    })
    return this
  }

  ok(process: number): this {
    const { ops, answer } = this.#open.get(process) ?? {}
    this.events.push({ process, type: 'ok', ...(ops === undefined ? {} : { ops }), ...answer })
    return this
  }

  fail(process: number): this {
    this.events.push({ process, type: 'fail' })
    return this
  }

  info(process: number): this {
    this.events.push({ process, type: 'info' })
    return this
  }

  /** Adds an operation that begins and completes with no other event in between. */
  run(process: number, spec: OperationSpec): this {
    return this.begin(process, spec).ok(process)
  }

  /** Adds concurrent operations: all of them are invoked before any completes. */
  together(...all: readonly OperationSpec[]): this {
    for (const [process, spec] of all.entries()) this.begin(process, spec)
    for (const process of all.keys()) this.ok(process)
    return this
  }

  end(end: Omit<EndEvent, 'type'>): this {
    this.events.push({ type: 'end', ...end })
    return this
  }

  history(): History {
    return historyOf(this.events)
  }
}

/** Describes an operation on lists or registers. Each read in `ops` includes its result. */
export function does(...ops: readonly MicroOperation[]): OperationSpec {
  return { ops }
}

function withoutResult(op: MicroOperation): MicroOperation {
  if (op[0] === 'r') return ['r', op[1], null]
  return op[0] === 'cas' ? ['cas', op[1], op[2]] : op
}
