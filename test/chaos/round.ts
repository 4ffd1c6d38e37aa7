import { writeFileSync } from 'node:fs'
import { hashState } from '../../node/store/index.ts'
import type { Replica } from '../check/event.ts'
import { longestGapMs } from '../harness/callers/gaps.ts'
import { formatErrorWithCause, JudgedClients } from '../harness/callers/judged-clients.ts'
import type { Recorder } from '../harness/callers/recorder.ts'
import type { Network } from '../harness/network/network.ts'
import { Nodes } from '../harness/network/nodes.ts'
import { clockMs } from '../support/clock.ts'
import type { Random } from '../support/random.ts'
import { commonState, statusOf } from '../support/status.ts'
import { unlessStopped } from '../support/stop-signal.ts'
import { waitFor } from '../support/wait.ts'
import { type Downtimes, measureDowntimes } from './availability.ts'
import { planRound, type RoundOptions, type RoundPlan } from './draw.ts'
import { storm } from './storm.ts'

/** The result of a round. */
export interface RoundResult {
  readonly drawn: RoundPlan
  readonly counts: Recorder['counts']
  /** The number of injections for each kind of fault selected for this round. */
  readonly faults: ReadonlyMap<string, number>
  /** Duration of the fault injection phase, in ms. */
  readonly stormMs: number
  /** The longest time without a commit during fault injection, in ms. */
  readonly gapMs: number
  readonly downtimes: Downtimes
  /** One sentence for each problem. */
  readonly problems: readonly string[]
  /** Log files of the nodes, if there were problems. */
  readonly logs: readonly string[]
}

/** The minimum average commit rate while faults are injected. A round with fewer commits would prove too little. */
const COMMITS_PER_SECOND_MIN = 3
/** After fault injection stops, the cluster must recover within this time, in ms. */
const RECOVERY_MS_MAX = 90_000
/** Under load, the nodes count as caught up if they are fewer than this many log slots apart. */
const NEAR_SLOTS = 50

/**
 * Runs one round on a new cluster. In the first phase (the storm), faults are injected under load, and no write may be
 * lost, duplicated or reordered. In the second phase (the calm), the cluster must recover. The history is written to
 * `file`. Aborting `stop` ends the round early with an error.
 */
export async function runRound(
  network: Network,
  wishes: RoundOptions,
  random: Random,
  file: string,
  stop: AbortSignal,
): Promise<RoundResult> {
  const drawn = planRound(random.stream('draw'), network, wishes)
  const nodes = new Nodes(network, ['--rotate', drawn.rotate])
  const clients = new JudgedClients(
    network.addresses,
    drawn.workloads,
    drawn.clientBehaviour,
    random.stream('calls'),
    file,
  )
  const { counts, commitsMs } = clients.record
  const problems: string[] = []
  let faults: ReadonlyMap<string, number> = new Map()
  let downtimes: Downtimes = new Map()
  let stormMs = 0
  let gapMs = 0
  const allListen = () => Promise.all(nodes.addresses.map((address) => nodes.waitUntilListening(address)))

  const live = async (): Promise<void> => {
    for (const address of nodes.addresses) nodes.start(address)
    await allListen()
    await clients.connect()

    const fromMs = clockMs()
    clients.begin(false)
    const enough = counts.committed + (COMMITS_PER_SECOND_MIN * drawn.stormMs) / 1_000
    const isEnough = () => counts.committed >= enough
    faults = await storm(drawn, { nodes, network, clients }, random, isEnough)
    if (!isEnough()) problems.push('vacuous: too few commits during fault injection')
    const toMs = clockMs()
    stormMs = toMs - fromMs
    await clients.drain()
    gapMs = longestGapMs(commitsMs, { fromMs, toMs })

    await allListen()
    const calmMs = clockMs()
    clients.begin(true)
    await waitFor('a commit after fault injection', () => (commitsMs.at(-1) ?? 0) > calmMs, RECOVERY_MS_MAX)
    await waitFor('all nodes to catch up', () => areCaughtUp(nodes), RECOVERY_MS_MAX)
    downtimes = await measureDowntimes(nodes, network, commitsMs)
    await clients.finish()
    problems.push(...(await compareDisks(nodes, clients)))
  }
  try {
    // Record any error as a problem instead of throwing it, so that the history up to that point is still checked.
    await unlessStopped(
      stop,
      live().catch((thrown: unknown) => {
        problems.push(formatErrorWithCause(thrown))
      }),
    )
  } finally {
    await clients.close()
    await nodes.stop()
    clients.record.close()
  }
  problems.push(...nodes.problems, ...nodes.strays, ...clients.problems())
  for (const [name, times] of faults) if (times === 0) problems.push(`vacuous: the fault "${name}" was never injected`)
  const logs = problems.length === 0 ? [] : nodes.addresses.map((address) => saveLog(nodes, file, address))
  return { drawn, counts, faults, stormMs, gapMs, downtimes, problems, logs }
}

/** Whether all nodes are within a few slots of each other. Under load they are rarely at exactly the same slot. */
async function areCaughtUp({ addresses, leader }: Nodes): Promise<boolean> {
  const all = await Promise.all(addresses.map((address) => statusOf(address, false)))
  const completes = all.map(({ complete }) => complete)
  return leader !== undefined && Math.max(...completes) - Math.min(...completes) < NEAR_SLOTS
}

/**
 * Kills all nodes and checks that every completed slot is still on disk. Returns a message for each node that lost
 * data. Also records each disk's state hash in the history, so that the checkers can compare the disks.
 */
async function compareDisks(nodes: Nodes, clients: JudgedClients): Promise<readonly string[]> {
  const state = await waitFor('all nodes to converge', () => commonState(nodes.addresses), RECOVERY_MS_MAX)
  const problems: string[] = []
  const replicas: Replica[] = []
  await nodes.openDisks(async (node, store) => {
    if (replicas.length === 0) clients.record.resolveOutcomes((key) => store.view.get(key)?.revision)
    const { slot, hash } = await hashState(store)
    replicas.push({ node, slot, hash: Buffer.from(hash).toString('hex') })
    if (slot < state.slot) problems.push(`${node} had completed slot ${state.slot}, but only ${slot} after the kill`)
  })
  clients.end([...replicas, { node: 'all, before they were killed', ...state }])
  return problems
}

function saveLog(nodes: Nodes, file: string, address: string): string {
  const log = `${file}.${address.replaceAll(':', '-')}.log`
  writeFileSync(log, nodes.output(address))
  return log
}
