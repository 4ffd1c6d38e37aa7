import { setTimeout as pause } from 'node:timers/promises'
import { type Restored, restoreFile, restoreInto } from '../../client/admin/backup/backup.ts'
import { readDirectory } from '../../client/admin/backup/directory.ts'
import { describeDirectory } from '../../client/admin/backup/periods.ts'
import type { RecoveryPoint } from '../../client/admin/backup/recovery.ts'
import { connect } from '../../client/connect.ts'
import { DecreeError } from '../../client/errors.ts'
import { openRestoreTarget } from '../../client/in-process/local-data.ts'
import { OVERDUE_MS } from '../../node/exec/expiry/overdue-keys.ts'
import { openDiskStore } from '../../node/store/index.ts'
import { RESTORE_REVISIONS } from '../../proto/util/revisions.ts'
import { fail } from './audit.ts'
import { Machine } from './machine.ts'
import { compare, type History, type State } from './model.ts'
import { Process } from './process.ts'
import { ACCESS } from './service.ts'
import { ADDRESSES, type World } from './world.ts'

// Replaces a lost cluster by one of the two kinds of restore, and checks the result against the model.

/** The product ignores a second of skew, and measures it slightly later than the state. */
const SKEW_MS = 2_000

/** Returns false if nothing could be restored. */
export async function rebuild(world: World): Promise<boolean> {
  const { choices, machines } = world
  const address = ADDRESSES[machines.length % ADDRESSES.length]!
  for (const old of machines) if (old.address === address) await old.stop()
  const path = world.newPath('data')
  const machine = new Machine(world, address, path)
  const isDirect = choices.chance(0.5)
  if (!isDirect) {
    await machine.start()
    await pause(1_000)
    if (choices.chance(0.3)) await useAndRestart(machine)
  }
  const restore = async (from: string, point: RecoveryPoint): Promise<Restored> => {
    if (!isDirect) return restoreInto({ ...ACCESS, servers: [address] }, from, point)
    const target = await openRestoreTarget(path)
    return restoreFile(from, point, target.write).finally(target.close)
  }
  for (let attempt = 0; attempt < 4; attempt++) {
    const { from, at } = await choosePoint(world)
    world.log(`restore of ${from} at ${at instanceof Date ? at.toISOString() : at} into ${isDirect ? path : address}`)
    const command = new Process('restore', world)
    const confirm = () => choices.chance(0.7)
    const outcome = await command.run(() => restore(from, { at, confirm })).catch(DecreeError.from)
    command.kill()
    if (!(outcome instanceof DecreeError)) {
      world.witnesses.add(isDirect ? 'restore into a directory' : 'restore into a running cluster')
      await finish(world, machine, outcome, at)
      return true
    }
    world.log(`  fails: ${outcome.message.replaceAll('\n', ' | ')}`)
    world.witnesses.add('restore rejected')
    if (outcome.message === '' || outcome.code === 'internal')
      fail(`a restore fails without a reason: ${outcome.stack}`)
    if (isDirect) await checkUnusable(world, path)
  }
  await machine.stop()
  return false
}

/** Once a cluster has a decree, its next start counts as the end of an outage. */
async function useAndRestart(machine: Machine): Promise<void> {
  const db = await connect(machine.address)
  await db.run('delete "absent";')
  await db.close()
  await machine.stop()
  await machine.start()
}

async function choosePoint(world: World): Promise<{ from: string; at: RecoveryPoint['at'] }> {
  const { choices } = world
  const path = choices.chance(0.8) ? world.backups : world.bucket
  const directory = await readDirectory(path)
  const period = choices.pick((await describeDirectory(directory)).periods)
  if (period === undefined || choices.chance(0.3)) return { from: path, at: undefined }
  const { from, to, history } = period
  const share = choices.pick([0, 1, choices.between(0, 1.1)])
  const revision = Math.round(from.revision + share * (to.revision - from.revision))
  const at = choices.chance(0.5) ? revision : new Date(from.timeMs + share * (to.timeMs - from.timeMs))
  const chain = directory.chains.findLast((each) => each.history === history && each.origin.revision <= revision)
  return { from: chain && choices.chance(0.3) ? chain.path : path, at }
}

async function checkUnusable(world: World, path: string): Promise<void> {
  const store = await openDiskStore(path).catch((error: Error) => error)
  if (!(store instanceof Error && store.message.includes('has not finished')))
    fail('a node can start in the target of a failed restore')
  world.witnesses.add('unfinished directory rejected')
}

async function finish(
  world: World,
  machine: Machine,
  { revision = 0, time }: Restored,
  at: RecoveryPoint['at'],
): Promise<void> {
  if (at !== undefined && (at instanceof Date ? time! > at : revision > at)) fail(`revision ${revision} is after ${at}`)
  const earlier = world.histories.filter((history) => history !== machine.history)
  const restoredMs = world.trueMs
  if (!machine.isRunning) {
    await pause(world.choices.pick([0, 3_000, 25_000]))
    await machine.start()
  }
  const seen = await readExpiries(machine)
  const first = machine.history.states.find((state) => state.revision > RESTORE_REVISIONS)!
  const results = earlier.flatMap((history) => {
    const state = history.at(revision)
    return state ? [{ history, state, ...compare(state.entries, first.entries) }] : []
  })
  const source = results.find(({ difference }) => difference === undefined)
  if (source === undefined)
    fail(`no history has the restored revision ${revision}: ${results.map(({ difference }) => difference).join('; ')}`)
  world.log(
    `  restored revision ${revision} of ${source.history.name} as ${first.revision}, shifted by ${source.shiftMs}`,
  )
  if (revision > RESTORE_REVISIONS) world.witnesses.add('restore of a restored cluster')
  if (source.shiftMs) world.witnesses.add('restored keys shifted')
  if (source.history.cluster !== world.current.history.cluster) world.hadSiblingCluster = true
  world.machines.push(machine)

  const highest = Math.max(...earlier.map(({ latest }) => latest.revision))
  if (!world.hadWrongClock && first.revision <= highest) fail(`the revision falls from ${highest} to ${first.revision}`)
  checkLifetimes(world, source, first, restoredMs)
  await checkExpired(world, machine.history, first, seen)
}

/** Returns the expiry times that the new cluster shows to its first program, and that program's time. */
async function readExpiries({ address }: Machine): Promise<{ nowMs: number; expiries: readonly number[] }> {
  const db = await connect(address)
  const { value } = await db.run('return [now(), [expires k for k, _ in scan ""]];', {}, { timeoutMs: 20_000 })
  await db.close()
  const [now, all] = value as [number, (number | null)[]]
  return { nowMs: Number(now), expiries: all.flatMap((ms) => (ms === null ? [] : Number(ms))) }
}

/** A key keeps the lifetime that it had left in the source, less the time that has passed since. */
function checkLifetimes(
  world: World,
  { history, state, shiftMs = 0 }: { history: History; state: State; shiftMs?: number | undefined },
  restored: State,
  restoredMs: number,
): void {
  const aheadMs = Math.max(0, state.timeMs - state.trueMs)
  const { fastMs, slowMs } = world.clockErrorsSince(state.trueMs)
  const restoredAheadMs = Math.max(0, restored.timeMs - restoredMs)
  const what = `keys of ${history.name} (${aheadMs} ms ahead) are shifted by ${shiftMs} ms, in a cluster ${restoredAheadMs} ms ahead`
  // A step of the source's clock since the state may have ended the lifetimes there too. A slow clock makes a backup look older.
  if (shiftMs + restoredAheadMs > Math.max(aheadMs, fastMs) + slowMs + SKEW_MS) fail(`${what}, so they expire early`)
  // The source could have known of any error that its clock no longer had.
  if (shiftMs < 0 || restoredAheadMs > fastMs + slowMs + SKEW_MS) fail(`${what}, so they expire late`)
}

async function checkExpired(
  world: World,
  history: History,
  first: State,
  seen: { nowMs: number; expiries: readonly number[] },
): Promise<void> {
  const lateMs = seen.nowMs - Math.min(...seen.expiries)
  if (lateMs > OVERDUE_MS) fail(`a program sees a key ${lateMs} ms after its expiry`)
  // Sums include a key until it is deleted.
  await pause(1_000)
  for (const [key, { expiresMs }] of first.entries) {
    const isStored = history.latest.entries.has(key)
    if (expiresMs > 0 && expiresMs < seen.nowMs) {
      if (isStored) fail(`${key} is still stored, a second after the restore`)
      world.witnesses.add('restored key had expired')
    } else if (expiresMs > history.latest.timeMs && !isStored) fail(`${key} was deleted before its expiry`)
  }
}
