import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { CLIENT, run } from '../support/commands.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { Random } from '../support/random.ts'
import { SEED } from '../support/rounds.ts'
import { leaderOf, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'
import { BANK, openBank, withAudits, withTransfers } from './bank.ts'
import { Mirrors } from './mirrors.ts'

const FEES = 'SELECT value FROM bank.fees'

test.each(['a cluster', 'servers on PostgreSQL'])(
  'a mirror of %s resumes after outages of either side',
  async (kind) => {
    await using postgres = await PostgresServer.start()
    await using store = await PostgresServer.start()
    await using cluster =
      kind === 'a cluster'
        ? await ProcessCluster.start(3)
        : ProcessCluster.gateways(await freeAddresses(2), store.url())
    await using db = await connect({ servers: cluster.addresses })
    await using mirrors = new Mirrors(cluster.addresses, postgres)
    await openBank(cluster.addresses, db)
    await withTransfers(db, new Random(SEED), async () => {
      mirrors.start('mirror', 'bank')
      await mirrors.prints('mirror', 'is current')
      await postgres.kill('SIGQUIT')
      await mirrors.prints('mirror', 'cannot be reached')
      await postgres.start()
      await withAudits(postgres, async () => {
        for (const address of cluster.addresses) {
          await cluster.kill(address)
          await mirrors.catchUp('bank', db)
          cluster.start(address)
          await waitFor('the node', () => statusOf(address, false))
        }
        await cluster.killAll()
        const { length } = mirrors.output('mirror')
        await waitFor('a report of the outage', () => mirrors.output('mirror').includes('retrying', length))
        for (const address of cluster.addresses) cluster.start(address)
        await mirrors.catchUp('bank', db)
      })
    })
    await mirrors.shows(FEES, `${await db.get('fees')}`)
    expect(mirrors.output('mirror').match(/copying all/g)).toHaveLength(1)
  },
)

test.each(['name', 'path'])('with a %s, queries see the old copy until a new cluster has its data', async (kind) => {
  await using postgres = await PostgresServer.start()
  await using cluster = await ProcessCluster.start(1)
  const servers = cluster.addresses
  const [node = ''] = cluster.addresses
  await using mirrors = new Mirrors(servers, postgres)
  const backup = async (command: string) =>
    expect(await run(CLIENT, ['--server-ip', node, command, join(mirrors.directory, 'backup')])).toMatchObject({
      status: 0,
    })
  const recreate = async () => {
    await cluster.kill(node)
    cluster.loseDisk(node)
    const { length } = mirrors.output('mirror')
    cluster.start(node)
    await leaderOf(servers)
    await waitFor('the mirror to notice', () =>
      mirrors.output('mirror').includes(kind === 'name' ? 'no module bank' : 'the old copy is kept', length),
    )
  }
  {
    await using db = await connect({ servers })
    await openBank(servers, db)
    await db.call('bank.transfer', { source: 1, target: 2 })
    await backup('backup')
    await db.call('bank.transfer', { source: 3, target: 4 })
  }
  const path = join(mirrors.directory, 'bank.decree')
  writeFileSync(path, BANK)
  mirrors.start('mirror', kind === 'name' ? 'bank' : path)
  await mirrors.shows(FEES, '-5998')
  await withAudits(postgres, async () => {
    await recreate()
    await backup('restore')
    await mirrors.shows(FEES, '-5999')
    await recreate()
  })
  await using db = await connect({ servers })
  await openBank(servers, db)
  await mirrors.shows(FEES, '-6000')
})
