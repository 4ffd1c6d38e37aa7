// A module with calendar functions, which raises a store to the formats of 0.7.0.
import { expect } from 'vitest'
import { administer } from '../../client/admin.ts'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect, PATIENT } from '../support/patience.ts'
import { IS_SHORT } from '../support/rounds.ts'
import { RELEASED, type Release, unpackServer } from './released.ts'

export const RENEWALS = `module renewals;
key plan("app", "plan", id: int): {dueAt: int};
index byDue of plan(dueAt) count();
export program add(id: int): [any] {
  put plan(id) {dueAt: addMonths(time("2024-01-31T09:00:00+01:00"), 3, "Europe/Berlin")};
  return [byDue().count, date((get plan(1))?.dueAt ?? 0, "Europe/Berlin")];
}
`

/** What `add` returns once there are `count` plans. The date is the last day of a shorter month, in summer time. */
export const afterAdding = (count: number) => [count, '2024-04-30T09:00:00+02:00']

/** The releases that can deploy `RENEWALS`. The short form takes only the latest. */
export const RELEASES_WITH_CALENDARS = RELEASED.slice(IS_SHORT ? -1 : RELEASED.indexOf('0.7.0'))

/** Checks that this build continues with a store of `release`: the database at the URL `store`, or else a data directory. */
export async function checkRenewalsAfterUpgrade(release: Release, store?: string): Promise<void> {
  const address = await freeAddress()
  await using node = new ProcessCluster([address], () => ({ prefix: [], options: [], ...(store && { store }) }))
  const server = unpackServer(release, node.directory)
  node.start(address, { server })
  await using db = await connect(address)
  const add = async (id: number) => expect((await db.call('renewals.add', { id })).value).toEqual(afterAdding(id))
  const { modules } = administer(address)

  await db.put('app/started', true)
  await modules.deploy(RENEWALS, PATIENT)
  await add(1)
  // In a data directory, the first plan is then in a checkpoint, and the second only in the log.
  await node.kill(address, 'SIGTERM')
  node.start(address, { server })
  await add(2)
  await node.kill(address)

  node.start(address)
  await add(3)
  expect(await modules.verify(RENEWALS, PATIENT)).toMatchObject({
    misfits: 0,
    indexes: [{ state: 'ready', faults: 0 }],
  })
}
