import { PassThrough } from 'node:stream'
import { type Client, Metadata, type MethodDefinition, type Server, status } from '@grpc/grpc-js'
import { Link } from '../../client/session/link.ts'
import { PausableCall } from '../../node/api/pausable-call.ts'
import type { Rejection } from '../../node/api/response-stream.ts'
import { AdminClient, AdminService, StoreClient, StoreService } from '../../proto/gen/decree/v1/store.ts'
import type { CallEvents } from '../../proto/transport/http2/outgoing.ts'
import type { Process } from './process.ts'
import { replace } from './replace.ts'

// Carries encoded gRPC messages between simulated processes. The clients and the services are the real ones.

type Method = MethodDefinition<unknown, unknown>
type Handler = (call: ServedCall, respond: (error: Rejection | null, response?: unknown) => void) => void

const listeners = new Map<string, Listener>()

/** The share of unary calls that fail before they reach their node. */
export const network = { failureShare: 0 }

/** Stands in for a grpc-js server, until its process is killed or `close` is called. */
export class Listener {
  readonly process: Process
  readonly methods = new Map<string, { readonly method: Method; readonly handler: Handler }>()
  readonly calls = new Set<ServedCall>()
  readonly #address: string

  constructor(address: string, process: Process) {
    this.process = process
    this.#address = address
    listeners.set(address, this)
    process.onKill.add(() => this.close())
  }

  get server(): Server {
    const addService = (service: Record<string, Method>, handlers: Record<string, Handler>): void => {
      for (const [name, method] of Object.entries(service))
        this.methods.set(method.path, { method, handler: handlers[name]! })
    }
    return { addService } as unknown as Server
  }

  close(): void {
    if (listeners.get(this.#address) === this) listeners.delete(this.#address)
    for (const call of this.calls) call.finish({ code: status.UNAVAILABLE, details: 'Connection dropped' })
  }
}

/** The server's side of a call. `toClient` runs a callback in the client's process, after the earlier ones. */
class ServedCall extends PausableCall {
  readonly metadata = new Metadata()
  request: unknown
  cancelled = false
  readonly #toClient: (act: (events: CallEvents) => void) => void
  readonly #release: () => void

  constructor(toClient: (act: (events: CallEvents) => void) => void, release: () => void) {
    super()
    this.#toClient = toClient
    this.#release = release
    this.on('error', (rejection: Rejection) => this.finish(rejection))
  }

  receive(frame: Buffer): void {
    this.arrived(frame)
  }

  cancel(): void {
    this.cancelled = true
    if (!this.endOnce()) return
    this.#release()
    this.emit('cancelled')
  }

  sendMetadata(metadata: Metadata): void {
    this.#toClient((events) => events.accepted?.(metadata.toHttp2Headers() as never))
  }

  write(frame: Uint8Array, written?: () => void): boolean {
    const bytes = Buffer.from(frame)
    if (!this.hasEnded) this.#toClient((events) => events.message?.(bytes))
    if (written) setImmediate(written)
    return true
  }

  end(): void {
    this.finish({ code: status.OK, details: '' })
  }

  finish(how: Rejection): void {
    if (!this.endOnce()) return
    this.#release()
    this.#toClient((events) => events.ended(how, true))
  }
}

function startCall(client: Process, address: string, path: string, events: CallEvents, isLost = false) {
  const listener = isLost ? undefined : listeners.get(address)
  const latencyMs = client.environment.random.between(0.1, 3)
  let isOver = false
  const toClient = (act: (events: CallEvents) => void) => client.after(latencyMs, () => isOver || act(events))
  if (listener === undefined) {
    toClient(() => events.ended({ code: status.UNAVAILABLE, details: 'connect ECONNREFUSED' }, false))
    return { write: () => {}, end: () => {}, cancel: () => void Object.assign(events, { ended: () => {} }) }
  }
  const toServer = (act: () => void) => listener.process.after(latencyMs, act)
  const cancel = (): void => {
    isOver = true
    toServer(() => call.cancel())
  }
  const call: ServedCall = new ServedCall(toClient, () => {
    listener.calls.delete(call)
    client.onKill.delete(cancel)
  })
  listener.calls.add(call)
  client.onKill.add(cancel)
  const { method, handler } = listener.methods.get(path)!
  const respond: Parameters<Handler>[1] = (error, response) => {
    if (error === null) call.write(method.responseSerialize(response))
    call.finish(error ?? { code: status.OK, details: '' })
  }
  if (method.requestStream) toServer(() => handler(call, respond))
  const write = (message: Uint8Array): void => {
    const bytes = Buffer.from(message)
    toServer(() => {
      if (call.hasEnded) return
      if (method.requestStream) return call.receive(bytes)
      call.request = method.requestDeserialize(bytes)
      handler(call, respond)
    })
  }
  return { write, end: () => {}, cancel }
}

replace(Link.prototype, 'keepConnected', () => undefined)
replace(Link.prototype, 'call', function (process, path: string, events: CallEvents) {
  return startCall(process, this.address, path, events)
})

/** Starts a call of a generated client, whose responses go to `onResponse`. */
function request(
  client: Client,
  process: Process,
  method: Method,
  message: unknown,
  onResponse: (response: unknown) => void,
  done: (error: Error | null) => void,
) {
  let isDone = false
  const ended = ({ code, details }: Rejection): void => {
    if (isDone) return
    isDone = true
    done(code === status.OK ? null : Object.assign(new Error(details), { code, details, metadata: new Metadata() }))
  }
  const address = client.getChannel().getTarget().replace(/^\w+:/, '')
  const events = { message: (bytes: Buffer) => onResponse(method.responseDeserialize(bytes)), ended }
  const call = startCall(process, address, method.path, events, process.environment.random.chance(network.failureShare))
  call.write(method.requestSerialize(message))
  return (code: status): void => {
    if (isDone) return
    call.cancel()
    setImmediate(() => ended({ code, details: status[code] }))
  }
}

for (const [{ prototype }, service] of [
  [StoreClient, StoreService],
  [AdminClient, AdminService],
] as const) {
  for (const [name, method] of Object.entries(service) as [never, Method][]) {
    if (method.requestStream) continue
    replace(
      prototype as Client,
      name,
      function (
        process,
        message: unknown,
        _: Metadata,
        options: { deadline: number },
        done: (error: Error | null, response: unknown) => void,
      ) {
        if (method.responseStream) {
          const stream = new PassThrough({ objectMode: true }).on('error', () => {})
          const stop = request(
            this,
            process,
            method,
            message,
            (each) => stream.write(each),
            (error) => (error ? stream.destroy(error) : stream.end()),
          )
          return Object.assign(stream, { cancel: () => stop(status.CANCELLED) })
        }
        const responses: unknown[] = []
        const stop = request(
          this,
          process,
          method,
          message,
          (each) => responses.push(each),
          (error) => done(error, responses[0]),
        )
        setTimeout(() => stop(status.DEADLINE_EXCEEDED), options.deadline - Date.now())
        return { cancel: () => stop(status.CANCELLED) }
      },
    )
  }
}
