import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { connect, DecreeError } from '../../client/index.ts'
import { jobOf } from '../../node/store/sorted/list.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { Random } from '../support/random.ts'
import { statusOf } from '../support/status.ts'
import { DEADLINE_MS, SupervisedCluster } from './cluster.ts'
import { applyDamage, type Damage, describeDamage, drawDamage, extentOf } from './damage.ts'
import { type Files, logRegions, readFiles, tableRegions } from './regions.ts'
import { checkSalvage } from './salvage.ts'
import { Workload, WrongAnswer } from './workload.ts'

const TRIALS_PER_CLUSTER = 50
/** The victim's state when it is damaged. Repetitions are weights. */
const STATES = [
  'leading',
  'leading',
  'leading',
  'following',
  'following',
  'killed',
  'killed',
  'killed',
  'stopped',
] as const
const RECOVERIES = ['no effect', 'corrected', 'restarted', 'rebuilt'] as const
const FAILURES = [
  'wrong answer',
  'lost write',
  'client-visible error',
  'not recovered',
  'sound node exited',
  'stopped by correctable damage',
  'wrong salvage',
] as const
/** Only a single node may refuse to start, and must then be salvaged. */
type Outcome = (typeof RECOVERIES)[number] | (typeof FAILURES)[number] | 'salvaged'

export interface CampaignOptions {
  readonly trials: number
  readonly seed: number
  readonly nodes: number
  /** Draws only damage to sorted files that can exceed their parity. */
  readonly large?: boolean
  /** The number of places that each trial damages at once. Default 1. */
  readonly places?: number
  /** The built checkout whose server and client are tested. */
  readonly checkout: string
}

export interface Trial {
  readonly outcome: Outcome
  readonly isFailure: boolean
  /** Empty if the trial failed before its damage, which points to the damage of an earlier trial. */
  readonly damages: readonly Damage[]
  readonly description: string
}

interface Stage {
  readonly cluster: SupervisedCluster
  readonly workload: Workload
  readonly victim: string
}

/** Runs the trials, and yields each result. Consecutive trials share a cluster as long as it recovers. */
export async function* runCampaign(options: CampaignOptions): AsyncGenerator<Trial> {
  const { trials, seed, nodes, checkout } = options
  for (let done = 0; done < trials; ) {
    const random = new Random(seed).stream(`cluster ${done}`)
    await using cluster = new SupervisedCluster(await freeAddresses(nodes), join(checkout, 'dist/node/main.js'))
    for (const address of cluster.addresses) cluster.start(address, [])
    await cluster.until('a new cluster', () => cluster.checkSound())
    await using db = await connect({ servers: cluster.addresses, timeoutMs: DEADLINE_MS })
    const workload = new Workload(db, random, { timeoutMs: DEADLINE_MS, signal: cluster.gaveUp })
    // Damage can stay unnoticed beyond its trial. With one victim per cluster, two nodes are never damaged together.
    const victim = random.pick(cluster.addresses)
    await workload.fill()
    await cluster.until('the first checkpoint', () => cluster.checkSound())
    for (const end = Math.min(trials, done + TRIALS_PER_CLUSTER); done < end; ) {
      done += 1
      const trial = await runTrial({ cluster, workload, victim }, new Random(seed).stream(`trial ${done}`), options)
      yield trial
      if (!RECOVERIES.some((outcome) => outcome === trial.outcome)) break
    }
  }
}

async function runTrial(
  stage: Stage,
  random: Random,
  { large = false, places = 1, checkout }: CampaignOptions,
): Promise<Trial> {
  const { cluster, workload, victim } = stage
  const directory = cluster.dataDirectory(victim)
  const other = cluster.addresses.find((address) => address !== victim) ?? victim
  const state = random.pick(STATES.filter((one) => one !== 'following' || other !== victim))
  const isRunning = state === 'leading' || state === 'following'
  const logStart = cluster.output(victim).length
  const hasLoggedDamage = () => /is damaged/.test(cluster.output(victim).slice(logStart))
  let files: Files = new Map()
  let damages: readonly Damage[] = []
  let outcome: Outcome
  let reason = ''
  cluster.strays.length = 0
  try {
    const earlier = readFiles(directory)
    if (state === 'following' || (!isRunning && random.chance(0.5))) await cluster.offerLeadership(other)
    else await cluster.offerLeadership(victim)
    let id = ''
    // Each checkpoint adds a run, whose rows hide older versions.
    for (let checkpoints = 1 + random.below(3); checkpoints > 0; checkpoints -= 1) {
      await workload.run(10)
      await cluster.until('a checkpoint', async () => {
        id = (await statusOf(victim)).id
        return true
      })
    }
    const checkpointed = readFiles(directory)
    await workload.run(15)

    // A running node is paused, so that its files do not change between the choice of a place and the damage.
    if (isRunning) cluster.signal(victim, 'SIGSTOP')
    else await cluster.halt(victim, state === 'killed' ? 'SIGKILL' : 'SIGTERM')
    files = readFiles(directory)
    const live = [...tableRegions(files), ...(state === 'stopped' ? [] : logRegions(files, checkpointed))]
    damages = Array.from({ length: places }, () => drawDamage(random, files, [earlier, checkpointed], live, large))
    for (const damage of damages) applyDamage(directory, damage)
    if (isRunning) cluster.signal(victim, 'SIGCONT')
    else cluster.start(victim)

    await workload.run(10)
    // A node reads its log and lists at startup, and its next checkpoint replaces them. A restart also empties its caches.
    if (isRunning && (random.chance(0.5) || damages.some(({ target }) => jobOf(target.file) === undefined))) {
      await cluster.halt(victim)
      cluster.start(victim)
    }
    outcome = await checkRecovery(stage, id, hasLoggedDamage)
  } catch (error) {
    outcome = await classifyError(stage, error)
    const { message, cause } = (cluster.gaveUp.reason ?? error) as Error
    reason = `: ${message}${cause instanceof Error ? ` (${cause.message})` : ''}`
  }
  const hasStopped = outcome === 'restarted' || outcome === 'rebuilt' || outcome === 'salvaged'
  if (hasStopped && extentOf(damages) === 'nothing') outcome = 'stopped by correctable damage'
  if (outcome === 'salvaged') {
    await checkSalvage(join(checkout, 'dist/client/main.js'), directory, workload, damages).catch((error: Error) => {
      outcome = 'wrong salvage'
      reason = `: ${error.message}`
    })
  }
  const isFailure = FAILURES.some((failure) => failure === outcome)
  const summary = `${state}, ${damages.map(describeDamage).join(', ') || 'before the damage'}: ${outcome}`
  const description = isFailure ? `${summary}${reason}; see ${saveEvidence(stage, files, damages)}` : summary
  return { outcome, isFailure, damages, description }
}

/** Checks all data, before and after the victim has recovered. `id` is the victim's id before the damage. */
async function checkRecovery(
  { cluster, workload, victim }: Stage,
  id: string,
  hasLoggedDamage: () => boolean,
): Promise<Outcome> {
  await cluster.until('the victim to find a leader', async () => (await statusOf(victim, false)).leader !== '')
  // Read through the victim before asking for a hash, because hashing would reveal the damage to the node.
  await cluster.offerLeadership(victim)
  await workload.verify()
  await workload.run(10)
  let currentId = id
  await cluster.until('sound members', async () => {
    // The compaction finds any remaining damage, so that it cannot add to that of the next trial.
    await cluster.compact(victim)
    currentId = (await statusOf(victim, false)).id
    // A node that can lead is a voting member.
    return (await cluster.checkSound()) && cluster.offerLeadership(victim)
  })
  await workload.verify()
  if (cluster.strays.some((stray) => !stray.startsWith(`${victim} `))) return 'sound node exited'
  if (currentId !== id) return 'rebuilt'
  if (cluster.strays.length > 0) return 'restarted'
  return hasLoggedDamage() ? 'corrected' : 'no effect'
}

async function classifyError({ cluster, workload, victim }: Stage, error: unknown): Promise<Outcome> {
  const isSingle = cluster.addresses.length === 1
  if (error instanceof WrongAnswer) {
    if (isSingle) return 'wrong answer'
    // A write is lost if the undamaged nodes contradict the model too.
    await cluster.halt(victim)
    const again = await workload.verify().catch((thrown: unknown) => thrown)
    return again instanceof WrongAnswer ? 'lost write' : 'wrong answer'
  }
  if (!cluster.gaveUp.aborted) return error instanceof DecreeError ? 'client-visible error' : 'not recovered'
  // Repeated crashes by a signal are not a refusal.
  return isSingle && cluster.strays.at(-1)?.endsWith('exit status 1') ? 'salvaged' : 'not recovered'
}

/** Saves the logs, and the victim's files just before and after the damage. Returns the directory that holds them. */
function saveEvidence({ cluster, victim }: Stage, files: Files, damages: readonly Damage[]): string {
  const directory = mkdtempSync(join(tmpdir(), 'decree-damage-'))
  const save = (name: string, content: string | Buffer) => {
    mkdirSync(dirname(join(directory, name)), { recursive: true })
    writeFileSync(join(directory, name), content)
  }
  for (const address of cluster.addresses)
    save(`${address === victim ? 'victim' : address}.log`, cluster.output(address))
  save('exits.log', cluster.strays.join('\n'))
  for (const [name, bytes] of files) for (const copy of ['before', 'after']) save(join(copy, name), bytes)
  for (const damage of damages) applyDamage(join(directory, 'after'), damage)
  return directory
}
