import { credentials, Metadata } from '@grpc/grpc-js'
import { expect, it } from 'vitest'
import { AdminClient, type ChangeMembersResponse } from '../../proto/gen/decree/v1/store.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { Load } from '../support/load.ts'
import { connect } from '../support/patience.ts'
import { leaders, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

/** Asks the node at `leader` to remove the member at `remove`. */
function askToRemove(leader: string, remove: string): Promise<ChangeMembersResponse> {
  const client = new AdminClient(leader, credentials.createInsecure())
  return new Promise((resolve, reject) => {
    const request = { add: undefined, replaces: '', remove }
    client.changeMembers(request, new Metadata(), { deadline: Date.now() + 5_000 }, (error, response) => {
      client.close()
      if (error === null) resolve(response)
      else reject(error)
    })
  })
}

it('a client configured with one server keeps working after all nodes are replaced, even if it was idle', async () => {
  const addresses = await freeAddresses(4)
  const [first = '', second = '', third = '', fourth = ''] = addresses
  const founders = [first, second]
  const options = (address: string) => (founders.includes(address) ? [] : ['--join'])
  const cluster = new ProcessCluster(founders, (address) => ({ prefix: [], options: options(address) }))
  try {
    for (const address of founders) cluster.start(address)
    await using db = await connect({ servers: first })
    await using idle = await connect({ servers: first })
    const load = new Load(db)
    await load.progress(50)
    /** Waits until the cluster has finished adding or removing the node at `address`. */
    const settled = (address: string, isMember: boolean) =>
      waitFor(`the change at ${address}`, async () => {
        const [leader = ''] = await leaders(addresses)
        const { members, membersSettled, change } = await statusOf(leader, false)
        return membersSettled && change === undefined && members.some((each) => each.address === address) === isMember
      })
    for (const [founder, successor] of [
      [first, third],
      [second, fourth],
    ] as const) {
      cluster.start(successor)
      await settled(successor, true)
      await waitFor('the removal to begin', async () => {
        const [leader = ''] = await leaders(addresses)
        return (await askToRemove(leader, founder)).why === ''
      })
      await settled(founder, false)
      await waitFor('the removed node to exit', () => cluster.pid(founder) === undefined)
      await load.progress(50)
    }
    await load.verify()
    expect(await idle.get('caller 0')).toEqual(expect.any(String))
  } finally {
    await cluster.stop()
  }
})
