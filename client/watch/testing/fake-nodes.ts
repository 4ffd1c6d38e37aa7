import type {
  ClientFrame,
  KeyChange,
  WatchBatch,
  WatchRequest,
  WatchResponse,
} from '../../../proto/gen/decree/v1/store.ts'
import { Database } from '../../database.ts'
import { DecreeError, type ErrorCode } from '../../errors.ts'
import type { Channel, WatchEvents } from '../../session/channel.ts'
import { Session } from '../../session/session.ts'
import { committed, SESSION, text } from '../../testing/fake-server.ts'

/** A fake `Store.Watch` stream whose responses are supplied by the test. */
export class FakeCall {
  readonly address: string
  readonly requests: WatchRequest[] = []
  readonly #events: WatchEvents
  isOver = false

  constructor(address: string, events: WatchEvents) {
    this.address = address
    this.#events = events
  }

  /** All watches that the client has started on this stream, formatted as `prefix>after`. */
  get begun(): readonly string[] {
    return this.requests.flatMap(({ begin }) => begin.map(({ prefix, after }) => `${prefix}>${after}`))
  }

  /** The prefixes of the watches that the client has cancelled on this stream. */
  get ended(): readonly string[] {
    const begun = this.requests.flatMap(({ begin }) => begin)
    return this.requests.flatMap(({ end }) => end.map((id) => begun.find((one) => one.id === id)?.prefix ?? `#${id}`))
  }

  /** Sends a single batch to the most recently started watch on `prefix`. */
  send(prefix: string, revision: number, changes: readonly KeyChange[], about: Partial<WatchBatch> = {}): void {
    const watch = this.requests.flatMap(({ begin }) => begin).findLast((one) => one.prefix === prefix)?.id ?? 0
    const batch = {
      watch,
      revision,
      changes: [...changes],
      merged: false,
      reset: false,
      more: false,
      again: false,
      also: [],
      refused: '',
    }
    this.respond({ batches: [{ ...batch, ...about }], revision: 0 })
  }

  /** Sends a response without batches. */
  progress(revision: number, cluster?: string): void {
    this.respond({ batches: [], revision, cluster })
  }

  respond(response: WatchResponse): void {
    if (!this.isOver) this.#events.received(response)
  }

  end(code: ErrorCode = 'unreachable', fatal = false): void {
    if (this.isOver) return
    this.isOver = true
    this.#events.ended({ error: new DecreeError(code, `${this.address} has ended it`), fatal, arrived: true })
  }
}

/** Fake in-process nodes. Every program commits at `this.revision`. The test supplies the watch responses. */
export class FakeNodes {
  readonly frames: ClientFrame[] = []
  readonly calls: FakeCall[] = []
  readonly session: Session
  readonly db: Database
  revision = 5
  /** If false, the nodes do not respond to programs, as if the cluster had no leader. */
  hasLeader = true
  /** The simulated number of bytes received from each node. */
  arrivedBytes = 0
  /**
   * Set this to simulate a connection through a proxy. The value is the number of bytes received on the watch stream,
   * and takes precedence over `arrivedBytes`.
   */
  proxiedBytes: number | undefined

  constructor(...addresses: readonly string[]) {
    const nothing = () => {}
    this.session = new Session(addresses, nothing, nothing, (address) => this.#dial(address))
    this.db = new Database(this.session)
  }

  /** The most recently opened watch stream. */
  get call(): FakeCall {
    const call = this.calls.at(-1)
    if (call === undefined) throw new Error('no watch stream has been opened')
    return call
  }

  #dial(address: string): Channel {
    return {
      open: (events) => ({
        write: (frame) => {
          this.frames.push(frame)
          if (!this.hasLeader) return
          const responses = frame.requests.map(({ number, kind }) => {
            const opened = { $case: 'opened', value: { session: SESSION } } as const
            return { number, kind: kind?.$case === 'open' ? opened : committed({}, undefined, this.revision) }
          })
          setImmediate(() => events.received({ responses, members: undefined }))
        },
        cancel: () => {},
      }),
      watch: (events) => {
        const call = new FakeCall(address, events)
        this.calls.push(call)
        return {
          write: (request) => call.requests.push(request),
          cancel: () => {
            call.isOver = true
          },
          proxiedBytes: () => this.proxiedBytes,
        }
      },
      arrived: () => this.arrivedBytes,
      close: () => {},
    }
  }
}

/** Builds a change that writes a string or deletes the key. */
export function changed(key: string, value: string | null, revision: number, version = 0): KeyChange {
  return {
    key,
    value: value === null ? undefined : text(value),
    revision,
    version,
    expiresMs: 0,
    created: 0,
    owner: '',
  }
}
