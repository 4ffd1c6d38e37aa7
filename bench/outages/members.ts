import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { administer } from '../../client/admin.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import type { EndEvent, Event } from '../../test/check/event.ts'
import {
  callsIn,
  lengthMs,
  longestGap,
  longestCallMs as longestOf,
  type Span,
} from '../../test/harness/callers/gaps.ts'
import { formatErrorWithCause, JudgedClients } from '../../test/harness/callers/judged-clients.ts'
import type { Table } from '../../test/harness/page.ts'
import { clockMs } from '../../test/support/clock.ts'
import { ProcessCluster } from '../../test/support/cluster.ts'
import { Random } from '../../test/support/random.ts'
import { commonState, leaderOf, statusOf } from '../../test/support/status.ts'
import { unlessStopped } from '../../test/support/stop-signal.ts'
import { waitFor } from '../../test/support/wait.ts'
import { appendWorkload } from '../../test/workload/append.ts'
import { counterWorkload } from '../../test/workload/counter.ts'
import { bankWorkload } from '../../test/workload/invariants.ts'
import { registerWorkload } from '../../test/workload/register.ts'
import { tableOf } from '../report.ts'
import { startControl } from './callers.ts'
import { ms } from './report.ts'

/** How long the cluster may go without answering any call, in ms. */
export const PAUSE_MS_MAX = 250
/** The cluster grows to `GROWN_SIZE` members and then shrinks to `SHRUNK_SIZE`. */
const GROWN_SIZE = 5
const SHRUNK_SIZE = 3
/** The first three nodes to start are the "original" members. The scenario removes or replaces all of them. */
const ORIGINAL_MEMBERS = 3
/** The number of nodes that the run needs: enough to reach `GROWN_SIZE` and to replace each original member. */
const NODES = GROWN_SIZE + ORIGINAL_MEMBERS
/** How long to observe the cluster before the first membership change and after each change, in ms. */
const OBSERVE_MS = 1_000
/** A change fails if it makes no progress for 30 s. */
const CHANGE_OPTIONS = { timeoutMs: 30_000, confirm: () => true }
const CALLER_OPTIONS = { clients: 4, lanes: 4, timeoutMs: 30_000, thinkMs: 30 }

/** One membership change. */
export interface Step {
  readonly what: string
  /** Number of members after the change. */
  readonly members: number
  readonly tookMs: number
  /** The longest period in which no call completed. */
  readonly pauseMs: number
  readonly callMs: number
  /**
   * How much of `pauseMs` was caused by the whole machine stalling. Estimated from the response times of an echo server
   * on the same machine.
   */
  readonly machineMs: number
}

export interface MembershipResult {
  readonly steps: readonly Step[]
  readonly calls: number
  /** One message for each call that failed or whose outcome is unknown. */
  readonly failures: readonly string[]
  /** One message for each checker violation, node failure or failed membership change. */
  readonly problems: readonly string[]
}

/**
 * Grows a cluster from one node to five, removes the leader and another node, and replaces the remaining original
 * members.
 *
 * Callers send requests throughout the run. They are configured with only the first node's address. Their call history
 * is verified at the end.
 *
 * `onProgress` is called after each change. Aborting `stop` cancels the run with an error.
 */
export async function runMembers(
  options: readonly string[],
  stop: AbortSignal,
  onProgress: (step: Step) => void,
): Promise<MembershipResult> {
  const [first = '', ...others] = await freeAddresses(NODES)
  const directory = mkdtempSync(join(tmpdir(), 'decree-members-'))
  const file = join(directory, 'history.jsonl')
  const random = new Random(1)
  const workloads = [appendWorkload(), registerWorkload(), bankWorkload(), counterWorkload()]
  const clients = new JudgedClients([first], workloads, CALLER_OPTIONS, random, file)
  const { record } = clients
  const cluster = new ProcessCluster([first], () => ({ prefix: [], options }))
  let machine: Awaited<ReturnType<typeof startControl>> | undefined
  /** The start and end time of each call to the echo server. Used to detect machine stalls. */
  const waits: Span[] = []
  const problems: string[] = []
  const steps: Step[] = []
  const scenario = new MembershipScenario(cluster, first, others)

  const observe = async (change: () => Promise<string>): Promise<void> => {
    const fromMs = clockMs()
    const seen = record.events.length
    const what = await change()
    const tookMs = clockMs() - fromMs
    await sleep(OBSERVE_MS)
    const pause = longestGap(record.commitsMs, { fromMs, toMs: clockMs() })
    waits.push(...callsIn((await machine?.control.look())?.times ?? new Float64Array(0)))
    const step: Step = {
      what,
      members: scenario.members.length,
      tookMs,
      pauseMs: lengthMs(pause),
      callMs: longestCallMs(record.events, seen),
      machineMs: longestOf(waits, pause),
    }
    steps.push(step)
    onProgress(step)
  }
  const runScenario = async (): Promise<void> => {
    cluster.start(first)
    await leaderOf([first])
    await clients.connect()
    machine = await startControl()
    clients.begin(true)
    await sleep(OBSERVE_MS)
    await observe(async () => 'nothing')
    for (const change of scenario.changes()) await observe(change)
    await clients.finish()
    const state = await waitFor('equal states of all members', () => commonState(scenario.members))
    clients.end(scenario.members.map((node) => ({ node, ...state })))
    await scenario.checkExits()
  }
  try {
    await unlessStopped(stop, runScenario()).catch((thrown: unknown) => {
      if (stop.aborted) throw thrown
      problems.push(formatErrorWithCause(thrown))
    })
  } finally {
    await clients.close()
    await machine?.control.end()
    await machine?.echo.stop()
    await cluster.stop()
    record.close()
    if (stop.aborted) rmSync(directory, { recursive: true })
  }
  problems.push(...clients.problems())
  const failures = failuresIn(record.events)
  if (problems.length + failures.length === 0) rmSync(directory, { recursive: true })
  else {
    for (const address of [first, ...others]) {
      writeFileSync(join(directory, `${address.replaceAll(':', '-')}.log`), cluster.output(address))
    }
    problems.push(`The history and the logs of the nodes are in ${directory}.`)
  }
  return { steps, calls: record.counts.calls, failures, problems }
}

/** Tracks the cluster's members and performs the membership changes. */
class MembershipScenario {
  members: readonly string[]
  readonly #cluster: ProcessCluster
  readonly #all: readonly string[]
  readonly #unused: string[]
  readonly #removed: string[] = []

  constructor(cluster: ProcessCluster, first: string, others: readonly string[]) {
    this.#cluster = cluster
    this.#all = [first, ...others]
    this.#unused = [...others]
    this.members = [first]
  }

  *changes(): Iterable<() => Promise<string>> {
    while (this.members.length < GROWN_SIZE) yield () => this.#change('add')
    yield async () => this.#change('remove', await this.#leader())
    while (this.members.length > SHRUNK_SIZE) yield () => this.#change('remove', this.#originalMembers()[0])
    while (this.#originalMembers().length > 0) yield () => this.#change('replace', this.#originalMembers()[0])
  }

  /**
   * Waits until all removed nodes have exited. Throws an Error if one of them has the wrong exit status, or if any
   * other node has exited.
   */
  async checkExits(): Promise<void> {
    const expected = this.#removed.map((address) => `${address} exited unexpectedly: exit status 2`)
    await waitFor('the removed nodes to exit', () => this.#cluster.strays.length >= expected.length)
    const wrong = this.#cluster.strays.filter((stray) => !expected.includes(stray))
    if (wrong.length > 0) throw new Error(wrong.join('; '))
  }

  /** Performs one membership change and returns its description. `old` is the member to remove or replace. */
  async #change(type: 'add' | 'remove' | 'replace', old = ''): Promise<string> {
    const address = type === 'remove' ? old : await this.#startNew()
    const leads = type !== 'add' && (await this.#leader()) === old ? ', the leader,' : ''
    const { members } = administer({ servers: this.members })
    if (type === 'replace') await members.replace(old, address, CHANGE_OPTIONS)
    else await members[type](address, CHANGE_OPTIONS)
    this.members = this.members.filter((member) => member !== old)
    if (type !== 'remove') this.members = [...this.members, address]
    if (type !== 'add') this.#removed.push(old)
    if (type === 'add') return `${this.#name(address)} joins`
    if (type === 'remove') return `${this.#name(old)}${leads} is removed`
    return `${this.#name(old)}${leads} is replaced by ${this.#name(address)}`
  }

  async #startNew(): Promise<string> {
    const address = this.#unused.shift()
    if (address === undefined) throw new Error('no address is left')
    this.#cluster.start(address, { nodeIps: [...this.members, address] })
    await waitFor(`${address} to answer`, () => statusOf(address, false).then(() => true))
    return address
  }

  #originalMembers(): readonly string[] {
    return this.members.filter((address) => this.#all.indexOf(address) < ORIGINAL_MEMBERS)
  }

  #leader(): Promise<string> {
    return leaderOf(this.members)
  }

  #name(address: string): string {
    return `node ${this.#all.indexOf(address) + 1}`
  }
}

/** Returns the highest call latency in ms. Ignores calls that were answered before `events[from]`. */
export function longestCallMs(events: readonly (Event | EndEvent)[], from: number): number {
  const began = new Map<number | string, number>()
  let longest = 0
  for (const [n, event] of events.entries()) {
    if (event.type === 'end') continue
    const { type, process, time = 0 } = event
    if (type === 'invoke') began.set(process, time)
    else if (n >= from) longest = Math.max(longest, time - (began.get(process) ?? time))
  }
  return longest
}

function failuresIn(events: readonly (Event | EndEvent)[]): readonly string[] {
  return events.flatMap((event) =>
    event.type === 'fail' || event.type === 'info'
      ? [`A call of ${event.process} failed at ${event.time} ms: ${event.code}, ${event.type}.`]
      : [],
  )
}

/**
 * Whether all calls succeeded with correct results and no pause exceeded `PAUSE_MS_MAX`. Time during which the whole
 * machine was stalled does not count towards a pause.
 */
export function areWithinBounds({ steps, failures, problems }: MembershipResult): boolean {
  return failures.length + problems.length === 0 && steps.every((step) => clusterPauseMs(step) <= PAUSE_MS_MAX)
}

function clusterPauseMs({ pauseMs, machineMs }: Step): number {
  return pauseMs - machineMs
}

/** Formats a membership change as one line of progress output. */
export function formatStep({ what, members, tookMs, pauseMs, callMs, machineMs }: Step): string {
  const pause = `longest pause ${ms(pauseMs)} (machine stall: ${ms(machineMs)}), longest call ${ms(callMs)}`
  return `${what}: ${members} members after ${ms(tookMs)}; ${pause}`
}

export function membershipTable({ steps }: MembershipResult): Table {
  return tableOf<Step>(
    1,
    [
      ['what happens', ({ what }) => what],
      ['members', ({ members }) => members],
      ['took, ms', ({ tookMs }) => tookMs.toFixed(0)],
      ['longest pause, ms', ({ pauseMs }) => pauseMs.toFixed(0)],
      ['machine stall', ({ machineMs }) => machineMs.toFixed(0)],
      ['longest call, ms', ({ callMs }) => callMs.toFixed(0)],
    ],
    steps,
  )
}

/** Returns the notes that accompany the table of membership changes. */
export function membershipNotes({ steps, calls, failures, problems }: MembershipResult): readonly string[] {
  const longest = Math.max(0, ...steps.map(({ pauseMs }) => pauseMs))
  return [
    `Failed calls: ${failures.length} of ${calls}. Longest time without an answered call: ${ms(longest)} (bound ${ms(PAUSE_MS_MAX)}).`,
    problems.length === 0 ? 'The checkers found no violation.' : `Problems: ${problems.length}.`,
    ...failures.slice(0, 20),
    ...problems.slice(0, 20),
  ]
}
