import { expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { withCluster } from '../support/cluster.ts'
import { Load } from '../support/load.ts'
import { member, startNew } from './members.ts'

it('client member grows a cluster from 1 to 4 nodes and shrinks it to 3 without failing any call', () =>
  withCluster(
    [],
    async (cluster, db) => {
      const [first = ''] = cluster.addresses
      const [second = '', third = '', fourth = ''] = await freeAddresses(3)
      const load = new Load(db)
      await load.progress(50)
      for (const [address, text] of [
        [second, 'the cluster of 2 tolerates no failure'],
        [third, 'the cluster of 3 tolerates 1 failure'],
        [fourth, 'the cluster of 4 tolerates 1 failure'],
      ] as const) {
        await startNew(cluster, address)
        const added = await member(cluster, 'add', address)
        expect(added).toMatchObject({ status: 0, stdout: `${address} is a member now; ${text}\n`, stderr: '' })
        await load.progress(50)
      }
      const { status, stdout } = await member(cluster, 'list')
      expect(status).toBe(0)
      expect(stdout).toMatch(/4 of 4 nodes are up, \S+ leads; the cluster tolerates 1 failure\n$/)
      for (const address of [second, third, fourth]) expect(stdout).toContain(address)
      expect(await member(cluster, 'add', fourth)).toMatchObject({
        status: 0,
        stdout: expect.stringContaining(`${fourth} is already a member, as node `),
      })

      const removed = await member(cluster, 'remove', second)
      expect(removed).toMatchObject({
        status: 0,
        stdout: `${second} is not a member any more; the cluster of 3 tolerates 1 failure\n`,
      })
      const again = await member(cluster, 'remove', second)
      expect(again).toMatchObject({ status: 0, stdout: expect.stringContaining(`${second} is not a member; `) })
      const json = await member(cluster, 'remove', second, '--json')
      expect(JSON.parse(json.stdout)).toEqual({
        status: 'done',
        why: null,
        members: [first, third, fourth].sort(),
        tolerates: 1,
      })
      await load.progress(50)
      await load.verify()
    },
    1,
  ))
