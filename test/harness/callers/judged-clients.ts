import { setTimeout as sleep } from 'node:timers/promises'
import { connect, type Database } from '../../../client/index.ts'
import type { Replica } from '../../check/event.ts'
import { historyOf, type Operation } from '../../check/history.ts'
import type { Json } from '../../check/json.ts'
import { type JudgeOptions, judge } from '../../check/judge.ts'
import type { Random } from '../../support/random.ts'
import type { ObservedResult, Workload, WorkloadCall } from '../../workload/index.ts'
import { closedLoop } from './closed-loop.ts'
import { Recorder, unmarked } from './recorder.ts'

/** Concurrency and timing options for the test clients. */
export interface ClientBehaviour {
  /** Number of clients. Each has its own connection to the cluster. */
  readonly clients: number
  /** Number of concurrent calls per client. */
  readonly lanes: number
  /** The call timeout during fault injection. It is short enough that some calls end with an unknown outcome. */
  readonly timeoutMs: number
  /** Maximum pause between a response and the next call, in ms. */
  readonly thinkMs: number
}

/** The call timeout while the cluster is healthy, in ms. It is long enough for every call to succeed. */
const HEALTHY_TIMEOUT_MS = 30_000
/** How long `restart` waits for a replacement client to connect, in ms. On timeout, the old client stays in use. */
const CONNECT_MS_MAX = 3_000
/** Sent before the workloads start, to confirm that the cluster can commit a write. */
const INITIAL_WRITE: WorkloadCall = {
  workload: 'first',
  program: 'put "first" true;',
  parameters: {},
  ops: null,
  done: () => null,
}

/** Clients that run workloads. Their responses are recorded and checked at the end. */
export class JudgedClients {
  readonly record: Recorder
  readonly #servers: readonly string[]
  readonly #workloads: readonly Workload[]
  readonly #behaviour: ClientBehaviour
  readonly #random: Random
  readonly #clients: { db: Database }[] = []
  #isStopping = false
  #calling: Promise<void> = Promise.resolve()
  #processes = 0
  /** The results of each workload's final reads. */
  readonly #finalResults = new Map<Workload, readonly ObservedResult[]>()
  readonly #reads: { [key: string]: Json } = {}

  /** Records the history in `file`, replacing any existing contents. */
  constructor(
    servers: readonly string[],
    workloads: readonly Workload[],
    manners: ClientBehaviour,
    random: Random,
    file: string,
  ) {
    this.#servers = servers
    this.#workloads = workloads
    this.#behaviour = manners
    this.#random = random
    this.record = new Recorder(file)
  }

  /** Connects all clients and runs the workloads' setup calls. */
  async connect(): Promise<void> {
    while (this.#clients.length < this.#behaviour.clients) {
      // Start each client on a different node. A client keeps using its node unless it is redirected to the leader.
      const at = this.#clients.length % this.#servers.length
      const servers = [...this.#servers.slice(at), ...this.#servers.slice(0, at)]
      this.#clients.push({ db: await connect({ servers, timeoutMs: HEALTHY_TIMEOUT_MS }) })
    }
    for (const call of [INITIAL_WRITE, ...this.#workloads.flatMap(({ setup }) => setup)]) await this.#mustCommit(call)
  }

  /** Makes calls until `drain` is called. `isPatient` selects the longer timeout, `HEALTHY_TIMEOUT_MS`. */
  begin(isPatient: boolean): void {
    this.#isStopping = false
    const timeoutMs = isPatient ? HEALTHY_TIMEOUT_MS : this.#behaviour.timeoutMs
    const lanes = this.#clients.flatMap((client) =>
      Array.from({ length: this.#behaviour.lanes }, () => ({ client, process: this.#newProcess() })),
    )
    this.#calling = closedLoop(lanes.length, async (number) => {
      const lane = lanes[number]
      if (lane === undefined) return false
      const call = this.#random.pick(this.#workloads).next(this.#random)
      const ended = await this.record.run(lane.client.db, lane.process, call, timeoutMs)
      // The history checkers do not allow a caller to make more calls after an unknown outcome, so continue under a new
      // caller id (`process`).
      if (ended.type === 'unknown') lane.process = this.#newProcess()
      await sleep(this.#random.fraction() * this.#behaviour.thinkMs)
      return !this.#isStopping
    })
  }

  /** Stops making new calls, and waits for the calls in flight to finish. */
  async drain(): Promise<void> {
    this.#isStopping = true
    await this.#calling
  }

  /**
   * Replaces a random client with a new one, cancelling the old client's pending calls. Returns false if the new client
   * cannot connect.
   */
  async restart(random: Random): Promise<boolean> {
    const client = random.pick(this.#clients)
    const old = client.db
    // Half of the time, pass only one server address, so that the client has to discover the rest of the cluster.
    const servers = random.chance(0.5) ? [random.pick(this.#servers)] : this.#servers
    const fresh = await connect({ servers, timeoutMs: CONNECT_MS_MAX }).catch(() => null)
    if (fresh === null) return false
    client.db = fresh
    await old.close()
    return true
  }

  /** Runs each workload's final reads, then closes the clients so that they cannot retry any more requests. */
  async finish(): Promise<void> {
    await this.drain()
    for (const workload of this.#workloads) {
      const all: ObservedResult[] = []
      for (const call of workload.final) {
        const seen = await this.#mustCommit(call)
        if (seen === null) throw new Error(`a final read is incomplete: ${call.program}`)
        all.push(seen)
        for (const op of call.done(seen) ?? []) if (op[0] === 'r') this.#reads[op[1]] = op[2]
      }
      this.#finalResults.set(workload, all)
    }
    await this.close()
  }

  /** Ends the history by recording the state of each replica and the results of the final reads. */
  end(replicas: readonly Replica[]): void {
    this.record.end(replicas, this.#reads)
  }

  /**
   * Runs the history checkers and each workload's own checks on the recorded calls. Returns a message for each problem.
   */
  problems(options: JudgeOptions = {}): readonly string[] {
    const history = historyOf(this.record.events)
    const { valid, findings } = judge(history, options)
    const problems = findings.map(({ checker, anomaly, message }) => `${checker}, ${anomaly}: ${message}`)
    if (valid !== true && findings.length === 0) problems.push('the checkers could not decide')
    for (const [workload, seen] of this.#finalResults) problems.push(...verify(workload, seen, history.operations))
    return [...this.record.problems.slice(0, 10), ...problems]
  }

  async close(): Promise<void> {
    this.#isStopping = true
    await Promise.all(this.#clients.map(({ db }) => db.close()))
  }

  /** Makes a single call with a long timeout. Throws an Error if the call does not commit. */
  async #mustCommit(call: WorkloadCall): Promise<ObservedResult | null> {
    const [client] = this.#clients
    if (client === undefined) throw new Error('no client is connected')
    const ended = await this.record.run(client.db, this.#newProcess(), call, HEALTHY_TIMEOUT_MS)
    if (ended.type !== 'committed') throw new Error(`a call failed while the cluster was healthy: ${call.program}`)
    return ended.seen
  }

  #newProcess(): string {
    this.#processes += 1
    return `c${this.#processes}`
  }
}

function verify(
  workload: Workload,
  seen: readonly ObservedResult[],
  operations: readonly Operation[],
): readonly string[] {
  try {
    workload.verify?.(seen, (program) => {
      const of = operations.filter((operation) => unmarked(operation.program?.text ?? '') === program)
      const count = (outcome: Operation['outcome']) => of.filter((operation) => operation.outcome === outcome).length
      return { acknowledged: count('committed'), unknown: count('unknown') }
    })
    return []
  } catch (thrown) {
    return [`${workload.name}: ${formatErrorWithCause(thrown)}`]
  }
}

/** Returns an error's message, followed by the message of its cause if it has one. */
export function formatErrorWithCause(thrown: unknown): string {
  if (!(thrown instanceof Error)) return String(thrown)
  return thrown.cause instanceof Error ? `${thrown.message} (${thrown.cause.message})` : thrown.message
}
