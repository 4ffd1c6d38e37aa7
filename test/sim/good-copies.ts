import { positionOf } from '../../node/store/format/cursor.ts'
import type { Machine } from './machine.ts'
import type { World } from './world.ts'

// Faults consult these functions to stay within the fault model: a good copy of every entry and session survives.

/** Whether the existing damage can still be repaired without the given machines. */
export function canRepairWithout(world: World, absent: readonly Machine[]): boolean {
  if (!world.hasDamage) return true
  const others = world.machines.filter((machine) => !machine.isRemoved && !absent.includes(machine))
  if (others.some(({ damage }) => damage.isEndangered)) return false
  return others.every(({ damage }) => [...damage.records()].every((record) => hasGoodCopy(world, record, absent)))
}

/** Whether a member other than the `excluded` machines has an intact and current copy of the record. */
export function hasGoodCopy({ machines, truth }: World, record: string, excluded: readonly Machine[]): boolean {
  const { config } = truth
  if (config === null) return false
  const phases = machines.map(({ engine }) => engine?.core?.state.phase)
  if (phases.some((phase) => phase?.type === 'leading' && phase.requested !== null)) return false
  const leaving = [config, ...machines.map(({ engine }) => engine?.core?.state.accepted?.decree.header.next)].map(
    (next) => next?.change?.remove,
  )
  const staying = machines.filter(
    ({ identity, damage }) =>
      !damage.isEndangered &&
      config.members.some(({ id }) => id === identity && !truth.hasLostDisk(id) && !leaving.includes(id)),
  )
  const holders = staying.filter((machine) => !excluded.includes(machine) && !machine.damage.records().has(record))
  // Every write reaches a majority, and so at least one of the holders.
  if (holders.length > config.members.length / 2) return true
  // A write does not replace a damaged session. If a majority without a holder chose one, no copy would be current.
  const mayMissWrites = config.members.length - holders.length > config.members.length / 2
  if (mayMissWrites && positionOf(record).table === 'sessions') return false
  return holders.some(({ engine }) => engine?.core?.state.durableComplete === truth.slots)
}
