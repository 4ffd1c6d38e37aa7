import { LanguageError, type ProgramView, type Value, type ViewEntry } from '../../lang/index.ts'
import { compile } from '../../lang/program.ts'
import { naiveScan } from '../../lang/testing/scanned.ts'
import { KeyChange, type Program, type Response, type RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import { failed, isGreeting, type ReceivedRequest, SESSION } from './fake-server.ts'
import { fromWire, toWire } from './wire.ts'

type ResponseKind = NonNullable<Response['kind']>

const UNKNOWN_KIND = failed('protocol_error', 'unknown request kind')

/**
 * An in-memory store that several fake servers can share. It runs programs and records their results to deduplicate
 * retries.
 */
export class Store {
  readonly entries = new Map<string, ViewEntry>()
  /**
   * The results of earlier writes, keyed by session and sequence number. A retried write is answered from this map
   * instead of being executed again.
   */
  readonly #record = new Map<string, ResponseKind>()
  #revision = SESSION
  /** The clock that programs see, in ms since 1970. */
  clock: () => number = Date.now
  /** The number of executed programs that contain `put` or `delete`. A retried request counts once. */
  executed = 0

  /** Sets the value of a key, as another client would. */
  put(key: string, value: Value): void {
    this.entries.set(key, { value, version: 0, revision: ++this.#revision })
  }

  /** Executes the request and returns its result. A retried write just returns the result of the first execution. */
  execute({ request, frame }: Pick<ReceivedRequest, 'request' | 'frame'>): ResponseKind {
    const { kind, number } = request
    switch (kind?.$case) {
      case 'open':
        return { $case: 'opened', value: { session: SESSION } }
      case 'outcome':
        return this.#once(`${frame.session}/${kind.value.number}`, () =>
          failed('cancelled', 'it never will be executed'),
        )
      case 'program':
        if (!/put|delete/.test(kind.value.text)) return this.#run(kind.value)
        return this.#once(`${frame.session}/${number}`, () => {
          this.executed += 1
          return this.#run(kind.value)
        })
      case 'rows':
        return this.#readRows(kind.value)
      default:
        return UNKNOWN_KIND
    }
  }

  /** A request handler for a fake server. It executes each request on this store and replies with the result. */
  readonly handle = (received: ReceivedRequest): void => received.reply(this.execute(received))

  /**
   * Like `handle`, but simulates lost responses. All programs run, but for half of them the stream closes without a
   * reply.
   */
  readonly handleWithLostResponses = (received: ReceivedRequest): void => {
    const response = this.execute(received)
    const isLost =
      received.request.kind?.$case === 'program' && !isGreeting(received.request) && this.#programs++ % 2 === 0
    if (isLost) received.hangUp()
    else received.reply(response)
  }

  #programs = 0

  #once(name: string, execute: () => ResponseKind): ResponseKind {
    const response = this.#record.get(name) ?? execute()
    this.#record.set(name, response)
    return response
  }

  #run({ text, parameters }: Program): ResponseKind {
    try {
      const given = new Map(parameters.map(({ name, value }) => [name, fromWire(value)]))
      const { status, value, reads, writes } = compileOnce(text).run(this.#view(), given, { nowMs: this.clock() })
      const shown = Array.from(reads, ([key, read]) => ({ key, value: toWire(read) }))
      if (status === 'aborted') return { $case: 'aborted', value: { value: toWire(value), reads: shown } }
      if (writes.size > 0) this.#revision += 1
      for (const [key, written] of writes) this.entries.set(key, { ...written, revision: this.#revision })
      return {
        $case: 'committed',
        value: { revision: this.#revision, reads: shown, value: toWire(value), complete: true },
      }
    } catch (error) {
      if (error instanceof LanguageError) return failed(error.code, error.message)
      throw error
    }
  }

  #readRows({ ranges, limit, reverse }: RowsQuery): ResponseKind {
    const live = [...this.entries].filter(([, { value }]) => value !== null)
    const found = ranges.flatMap(({ prefix, from, to }) => [...naiveScan(live, prefix, from, to, reverse)])
    const entries = found.slice(0, limit).map(([key, { value, version, revision }]) => ({
      ...KeyChange.decode(new Uint8Array()),
      key,
      value: toWire(value),
      version,
      revision,
    }))
    const rows = { revision: this.#revision, entries, more: found.length > limit, count: 0 }
    return {
      $case: 'committed',
      value: { revision: this.#revision, reads: [], value: toWire(null), complete: true, rows },
    }
  }

  #view(): ProgramView {
    return {
      revision: this.#revision,
      get: (key) => this.entries.get(key),
      scan: (...range) => naiveScan(this.entries, ...range),
    }
  }
}

const compiled = new Map<string, ReturnType<typeof compile>>()

/** Compiles a program and caches the result. Parsing is slow, and the tests keep using the same few programs. */
function compileOnce(text: string): ReturnType<typeof compile> {
  const program = compiled.get(text) ?? compile(text)
  compiled.set(text, program)
  return program
}
