import { textOf } from '../../node/store/tables.ts'
import type { StoreSnapshot } from '../../node/store/transfer/snapshot.ts'
import type { Random } from '../support/random.ts'
import { Failure } from './failure.ts'
import { leaderOf } from './member-faults.ts'
import type { World } from './world.ts'

/**
 * Damages an entry on the leader of a sound and idle cluster, and delays the repair. The node must be able to back up
 * its other entries, and must hand off leadership. The caller runs the simulation until each yielded condition holds.
 */
export function* damageLeader(world: World, random: Random): Iterable<readonly [what: string, isDone: () => boolean]> {
  const leader = leaderOf(world)
  if (leader?.store == null || leader.disk.rowFile === null) return
  const { store, damage } = leader
  const file = leader.disk.rowFile
  let isDamaged = false
  const strike = (snapshot: StoreSnapshot): void => {
    const targets = file.targets('entries', 'value damaged')
    if (targets.length === 0) return
    const target = random.pick(targets)
    const keys = keysIn(snapshot)
    file.damage('entries', target, 'value damaged')
    damage.losesCopies = true
    checkBackup(snapshot, keys, textOf(Buffer.from(target, 'latin1')))
    world.witness.record('backup skipped a damaged row')
  }
  store.snapshot().then(
    (snapshot) => {
      world.checkSoon(() => strike(snapshot))
      snapshot.release()
      isDamaged = true
    },
    // The machine handles a failure of its store.
    () => undefined,
  )
  // A fault that was scheduled earlier may still kill the process.
  yield ['the leader has taken a snapshot', () => isDamaged || leader.store !== store]
  const isStillDamaged = () => leader.store === store && store.merged.damage.count > 0
  yield ['a sound node leads', () => !isStillDamaged() || (leaderOf(world) ?? leader) !== leader]
  if (isStillDamaged()) world.witness.record('damaged leader replaced')
  damage.losesCopies = false
}

function checkBackup(snapshot: StoreSnapshot, keys: readonly string[], damaged: string): void {
  const skipped: string[] = []
  const saved = keysIn(snapshot, (key) => skipped.push(key))
  if (JSON.stringify([saved, skipped]) === JSON.stringify([keys.filter((key) => key !== damaged), [damaged]])) return
  throw new Failure(
    'damage',
    `a backup saved ${saved.length} of ${keys.length} entries, and listed ${skipped.length} as damaged`,
  )
}

function keysIn(snapshot: StoreSnapshot, onDamaged?: (key: string) => void): readonly string[] {
  return [...snapshot.entries(onDamaged)].flat().map(({ key }) => textOf(key))
}
