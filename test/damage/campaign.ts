import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { connect, DecreeError } from '../../client/index.ts'
import { createDataFile, pageSizeIn } from '../../node/store/testing/damage.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { Random } from '../support/random.ts'
import { statusOf } from '../support/status.ts'
import { DEADLINE_MS, SupervisedCluster } from './cluster.ts'
import { applyDamage, type Damage, describeDamage, drawDamage } from './damage.ts'
import { type Files, logRegions, readFiles, tableRegions } from './regions.ts'
import { Workload, WrongAnswer } from './workload.ts'

const TRIALS_PER_CLUSTER = 50
const NAMES_DAMAGE = /damaged|truncated|lacks/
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
const RECOVERIES = ['no effect', 'repaired while running', 'restarted', 'rebuilt'] as const
const FAILURES = ['wrong answer', 'lost write', 'client-visible error', 'not recovered', 'sound node exited'] as const
/** Only a single node may report damage or refuse to start. */
type Outcome = (typeof RECOVERIES)[number] | (typeof FAILURES)[number] | 'reported damage' | 'refused to start'

export interface CampaignOptions {
  readonly trials: number
  readonly seed: number
  readonly nodes: number
  /** The page size of the data files. */
  readonly pageBytes: number
  /** Aims only at the data file's header and free list. */
  readonly metadata?: boolean
  /** The number of places that each trial damages at once. Default 1. */
  readonly places?: number
  /** The built checkout whose servers are tested. */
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

/** Runs the trials, and yields each result. Consecutive trials share a cluster as long as it recovers and keeps its page size. */
export async function* runCampaign(options: CampaignOptions): AsyncGenerator<Trial> {
  const { trials, seed, nodes, pageBytes, checkout } = options
  for (let done = 0; done < trials; ) {
    const random = new Random(seed).stream(`cluster ${done}`)
    await using cluster = new SupervisedCluster(await freeAddresses(nodes), join(checkout, 'dist/node/main.js'))
    for (const address of cluster.addresses) {
      await createDataFile(cluster.dataDirectory(address), pageBytes)
      cluster.start(address, [])
    }
    await cluster.until('a new cluster', () => cluster.checkSound())
    await using db = await connect({ servers: cluster.addresses, timeoutMs: DEADLINE_MS })
    const tolerates = ({ message }: Error) => nodes === 1 && NAMES_DAMAGE.test(message)
    const workload = new Workload(db, random, tolerates, { timeoutMs: DEADLINE_MS, signal: cluster.gaveUp })
    // Damage can stay unnoticed beyond its trial. With one victim per cluster, two nodes are never damaged together.
    const victim = random.pick(cluster.addresses)
    await workload.fill()
    await cluster.until('the first checkpoint', () => cluster.checkSound())
    for (const end = Math.min(trials, done + TRIALS_PER_CLUSTER); done < end; ) {
      done += 1
      const trial = await runTrial({ cluster, workload, victim }, new Random(seed).stream(`trial ${done}`), options)
      yield trial
      if (!RECOVERIES.some((outcome) => outcome === trial.outcome)) break
      if (pageSizeIn(cluster.dataDirectory(victim)) !== pageBytes) break
    }
  }
}

async function runTrial(
  stage: Stage,
  random: Random,
  { metadata = false, places = 1 }: CampaignOptions,
): Promise<Trial> {
  const { cluster, workload, victim } = stage
  const directory = cluster.dataDirectory(victim)
  const other = cluster.addresses.find((address) => address !== victim) ?? victim
  const state = random.pick(STATES.filter((one) => one !== 'following' || other !== victim))
  const isRunning = state === 'leading' || state === 'following'
  const logStart = cluster.output(victim).length
  const hasLoggedDamage = () => /damage|repair|truncated|lacks/.test(cluster.output(victim).slice(logStart))
  let files: Files = new Map()
  let damages: readonly Damage[] = []
  let outcome: Outcome
  let reason = ''
  cluster.strays.length = 0
  try {
    const earlier = readFiles(directory)
    if (state === 'following' || (!isRunning && random.chance(0.5))) await cluster.offerLeadership(other)
    else await cluster.offerLeadership(victim)
    await workload.run(10)
    let id = ''
    await cluster.until('a checkpoint', async () => {
      id = (await statusOf(victim)).id
      return true
    })
    const checkpointed = readFiles(directory)
    await workload.run(15)

    // A running node is paused, so that its files do not change between the choice of a place and the damage.
    if (isRunning) cluster.signal(victim, 'SIGSTOP')
    else await cluster.halt(victim, state === 'killed' ? 'SIGKILL' : 'SIGTERM')
    files = readFiles(directory)
    const live = [...tableRegions(files), ...(state === 'stopped' ? [] : logRegions(files, checkpointed))]
    const targets = live.filter(({ part }) => !metadata || /^(meta|free) /.test(part))
    damages = Array.from({ length: places }, () => drawDamage(random, files, [earlier, checkpointed], targets))
    for (const damage of damages) applyDamage(directory, damage)
    if (isRunning) cluster.signal(victim, 'SIGCONT')
    else cluster.start(victim)

    await workload.run(10)
    // A node reads its log only at startup, and the next checkpoint would make the damaged frames obsolete.
    if (isRunning && damages.some(({ target }) => target.file.startsWith('journal'))) {
      await cluster.halt(victim)
      cluster.start(victim)
    }
    outcome = await checkRecovery(stage, id, hasLoggedDamage)
  } catch (error) {
    outcome = await classifyError(stage, error)
    const { message, cause } = (cluster.gaveUp.reason ?? error) as Error
    reason = `: ${message}${cause instanceof Error ? ` (${cause.message})` : ''}`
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
  let hasReported = false
  let currentId = id
  await cluster.until('sound members', async () => {
    const status = await statusOf(victim, false)
    hasReported ||= status.faults.length > 0 || workload.errors > 0
    currentId = status.id
    if (hasReported && cluster.addresses.length === 1) return true
    // A node that can lead is a voting member.
    return (await cluster.checkSound()) && cluster.offerLeadership(victim)
  })
  await workload.verify()
  if (cluster.addresses.length === 1 && (hasReported || workload.errors > 0)) return 'reported damage'
  if (cluster.strays.some((stray) => !stray.startsWith(`${victim} `))) return 'sound node exited'
  if (currentId !== id) return 'rebuilt'
  if (cluster.strays.length > 0) return 'restarted'
  return hasReported || hasLoggedDamage() ? 'repaired while running' : 'no effect'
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
  return isSingle && cluster.strays.at(-1)?.endsWith('exit status 1') ? 'refused to start' : 'not recovered'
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
