import { once } from 'node:events'
import { createServer } from 'node:net'
import { Worker } from 'node:worker_threads'
import { status } from '@grpc/grpc-js'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { describeListenError } from '../../proto/util/listen-error.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import type { FrontendMessage, ServingOptions } from '../../proto/wire/frontend-options.ts'
import type { ThreadCall } from '../../proto/wire/thread-call.ts'
import { ServedThreadCall } from '../api/index.ts'
import { postgresUrlOf, type Settings, type UsageError, usage } from '../settings/index.ts'
import { VERSION } from '../shared/version.ts'
import type { ClientServer } from './client-server.ts'
import type { ServerLog } from './log.ts'
import { isExposed } from './protect.ts'

/** The initial delay in ms before a dead thread is restarted. The delay doubles after each failed restart. */
const RESTART_MS = 1_000
const RESTART_MS_MAX = 30_000
/**
 * How long to wait for the thread to exit before terminating it, in ms. The thread itself waits up to two seconds for
 * in-flight requests to finish.
 */
const CLOSE_MS_MAX = 3_000
/** The thread's heap limit, in MiB. A thread that exceeds it is terminated, so it cannot exhaust the node's memory. */
const HEAP_MIB_MAX = 512
/** A quarter of V8's default. Dead buffers are freed only when the young generation fills up. */
const YOUNG_MIB_MAX = 12

/**
 * The frontends that a thread can run. Each key is the setting that enables the frontend, and `name` identifies the
 * frontend in log messages.
 */
export const FRONTENDS = {
  http: { name: 'HTTP', script: '../../client/frontends/http/thread.js' },
  etcd: { name: "etcd's clients", script: '../../client/frontends/etcd/thread.js' },
}

type Frontend = (typeof FRONTENDS)['http']

/** Maximum number of connections per frontend. Each Kubernetes API server opens one for each resource type. */
const CONNECTIONS_MAX = 20_000

/** The interval in ms at which the node tells the etcd frontend whether a leader is known. */
const LEADER_REPORT_MS = 100

/**
 * The error returned for calls that arrive while the node is starting. The frontend thread retries such a call on
 * another node, which is safe because the call had no effect.
 */
const NODE_STARTING = { code: status.UNAVAILABLE, details: 'this node is starting.' } as const

/**
 * A worker thread that runs the HTTP or etcd frontend. It acts as an ordinary client of the cluster, subject to the
 * same token and permission checks. The thread is restarted if it dies.
 */
export class FrontendThread {
  readonly #options: ServingOptions
  readonly #log: Pick<ServerLog, 'info' | 'warn' | 'error'>
  readonly #frontend: Frontend
  /**
   * Handles a call from the frontend thread. The initial handler rejects every call, and is replaced once the node is
   * ready.
   */
  serve: (call: ThreadCall) => void = (call) => new ServedThreadCall(call).reject(NODE_STARTING)
  #worker: Worker | null = null
  #restarting: NodeJS.Timeout | undefined
  #isClosing = false

  constructor(frontend: Frontend, options: ServingOptions, log: Pick<ServerLog, 'info' | 'warn' | 'error'>) {
    this.#frontend = frontend
    this.#options = options
    this.#log = log
  }

  /** Starts the thread and resolves once it is listening. Rejects if the thread cannot start. */
  async open(): Promise<void> {
    // Fail fast if the address cannot be bound. Without this check, the error would surface only after the thread had
    // loaded all its code.
    await tryListening(this.#options.address)
    return new Promise((resolve, reject) => {
      // If `close` was called during the check above, do not start the thread. The promise can stay pending, because
      // nothing is waiting for it any more.
      if (this.#isClosing) return
      const resourceLimits = { maxOldGenerationSizeMb: HEAP_MIB_MAX, maxYoungGenerationSizeMb: YOUNG_MIB_MAX }
      // Give the worker its own output streams. Otherwise Node.js makes the process's stdout non-blocking, which also
      // affects other processes that share it.
      const output = { stdout: true, stderr: true }
      const script = new URL(this.#frontend.script, import.meta.url)
      const worker = new Worker(script, { workerData: this.#options, resourceLimits, ...output })
      this.#worker = worker
      let isListening = false
      let why: Error | null = null
      worker.on('message', (event: FrontendMessage) => {
        if (event.type === 'call') this.serve(event.call)
        else if (event.type === 'log') this.#log[event.level](event.fields, event.message)
        else if (event.type === 'refused') {
          why = new Error(event.why)
          worker.terminate()
        } else if (event.type === 'listening') {
          isListening = true
          resolve()
        }
      })
      worker.on('error', (error) => {
        why = error
      })
      worker.on('exit', (status) => {
        this.#worker = null
        if (this.#isClosing) return
        const error = why ?? new Error(`the thread exited with status ${status}`)
        if (!isListening) return reject(error)
        this.#log.error({ err: error }, `the thread that serves ${this.#frontend.name} has died; restarting it`)
        this.#restart(RESTART_MS)
      })
    })
  }

  /** Stops the thread after a short grace period for in-flight requests. */
  async close(): Promise<void> {
    this.#isClosing = true
    clearTimeout(this.#restarting)
    const worker = this.#worker
    if (worker === null) return
    const timer = setTimeout(() => worker.terminate(), CLOSE_MS_MAX)
    await new Promise<void>((resolve) => {
      worker.once('exit', () => resolve())
      worker.postMessage('close')
    })
    clearTimeout(timer)
  }

  #restart(pauseMs: number): void {
    this.#restarting = setTimeout(() => {
      this.open().then(
        () => this.#log.info({}, `serving ${this.#frontend.name} again`),
        (error: Error) => {
          this.#log.error({ why: error.message }, `cannot serve ${this.#frontend.name} again yet`)
          this.#restart(Math.min(RESTART_MS_MAX, 2 * pauseMs))
        },
      )
    }, pauseMs)
  }
}

/** The HTTP and etcd frontends that run alongside the node. */
export type Frontends = ReturnType<typeof startFrontends>

/**
 * Starts the HTTP and etcd frontends, if enabled. The node need not be ready yet. Calls `failed` if a frontend cannot
 * start.
 *
 * `clients` is the node's connection limit. Each frontend gets at most a quarter of those connections.
 */
export function startFrontends(
  settings: Settings,
  clients: number,
  log: ServerLog,
  failed: (error: UsageError) => void,
) {
  const { http, etcd, address, addresses, tls } = settings
  const servers = [address, ...addresses.filter((other) => other !== address)]
  let allConnectionsMax = 0
  const isPlain = tls === null || tls.isOptional
  const hasHistory = postgresUrlOf(settings) === null
  const threads: FrontendThread[] = []
  let server: ClientServer | null = null
  const leaderlessMs = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)).fill(LEADER_REPORT_MS)
  // Tell the etcd frontend, through shared memory, how long the node has been without a leader. Add up timer intervals
  // instead of reading the clock, so that a process pause does not look like a long outage.
  const reportLeader = () => {
    const ms = server?.hasLeader ? 0 : Atomics.load(leaderlessMs, 0) + LEADER_REPORT_MS
    Atomics.store(leaderlessMs, 0, Math.min(ms, 2 ** 30))
  }
  const reporting = etcd === null ? undefined : setInterval(reportLeader, LEADER_REPORT_MS).unref()
  const open = async (name: keyof typeof FRONTENDS, own: Settings['http']): Promise<void> => {
    if (own === null) return
    const connectionsMax = Math.min(CONNECTIONS_MAX, Math.floor(clients / 4))
    allConnectionsMax += connectionsMax
    const options = { ...own, servers, tls, connectionsMax, hasHistory, leaderlessMs, version: VERSION }
    const thread = new FrontendThread(FRONTENDS[name], options, log)
    threads.push(thread)
    try {
      await thread.open()
    } catch (error) {
      failed(usage(`--${name}: ${reasonOf(error)}.`))
      return new Promise<never>(() => {})
    }
    log.info({ url: `${isPlain ? 'http' : 'https'}://${own.address}` }, `serving ${FRONTENDS[name].name}`)
    if (isPlain && isExposed(own.address)) {
      log.warn({}, 'without TLS, others on the network can read what is sent over HTTP, access tokens included')
    }
  }
  const opened = [open('http', http), open('etcd', etcd === null ? null : { address: etcd, origins: [] })]
  return {
    /** The frontends' share of the connection limit. */
    connectionsMax: allConnectionsMax,
    /** Resolves when all frontends are serving. Never resolves if one of them has failed. */
    ready: Promise.all(opened).then(() => undefined),
    /** Connects the frontends to the node. Call this once the node is ready to serve clients. */
    begin: (node: ClientServer): void => {
      server = node
      for (const thread of threads) thread.serve = (call) => node.accept(call)
    },
    close: async () => {
      clearInterval(reporting)
      await Promise.all(threads.map((thread) => thread.close()))
    },
  }
}

/** Rejects with a descriptive error if `address` (`host:port`) cannot be bound. */
async function tryListening(address: string): Promise<void> {
  const server = createServer().listen(portOf(address), hostOf(address))
  try {
    await once(server, 'listening')
  } catch (error) {
    throw new Error(describeListenError(address, error))
  }
  server.close()
  await once(server, 'close')
}
