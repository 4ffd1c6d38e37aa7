import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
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

test.each(['name', 'path'])('with a %s, a running mirror stops at a new cluster, and keeps its copy', async (kind) => {
  await using postgres = await PostgresServer.start()
  await using cluster = await ProcessCluster.start(1)
  const servers = cluster.addresses
  const [node = ''] = servers
  await using mirrors = new Mirrors(servers, postgres)
  const open = async () => {
    await using db = await connect({ servers })
    await openBank(servers, db)
  }
  const path = join(mirrors.directory, 'bank.decree')
  writeFileSync(path, BANK)
  const module = kind === 'name' ? 'bank' : path
  await open()
  mirrors.start('mirror', module)
  await mirrors.shows(FEES, '-6000')
  await withAudits(postgres, async () => {
    await cluster.kill(node)
    cluster.loseDisk(node)
    cluster.start(node)
    await leaderOf(servers)
    await open()
    await expect(mirrors.died).rejects.toThrow(/exit status 1.*run the mirror with --reload/s)
    expect(await mirrors.once(module, '--reload', '--yes')).toMatchObject({ status: 0 })
  })
})

test('a mirror that has missed deletions reloads without asking, because the history is the same', async () => {
  await using postgres = await PostgresServer.start()
  await using cluster = ProcessCluster.gateways(await freeAddresses(1), postgres.url())
  await using db = await connect({ servers: cluster.addresses })
  await using mirrors = new Mirrors(cluster.addresses, postgres)
  await openBank(cluster.addresses, db)
  await mirrors.once('bank')
  await db.put('fees', 7)
  postgres.query(`UPDATE decree.collected SET revision = ${await db.revision()}`)
  await db.put('other', 1)
  expect(await mirrors.once('bank')).toMatchObject({ status: 0, stderr: expect.stringContaining('copying all') })
  expect(postgres.query(FEES)).toBe('7')
})
