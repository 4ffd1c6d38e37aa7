import { expect, test } from 'vitest'
import { administer } from '../../client/admin.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { Random } from '../support/random.ts'
import { rounds, SEED } from '../support/rounds.ts'
import { BANK, openBank, withAudits, withTransfers } from './bank.ts'
import { Mirrors } from './mirrors.ts'

test('the balances add up to 0 in every query, while two mirrors are killed, reload and get new versions', async () => {
  await using postgres = await PostgresServer.start()
  await using cluster = await ProcessCluster.start(1)
  await using db = await connect({ servers: cluster.addresses })
  await using mirrors = new Mirrors(cluster.addresses, postgres)
  await openBank(cluster.addresses, db)
  const kill = async (round: number) => {
    const active = `${round}`
    const standby = `${round + 1}`
    mirrors.start(standby, 'bank')
    await mirrors.prints(standby, 'another mirror is using the schema')
    // A part with another type makes the mirror reload that table alone.
    await administer(cluster.addresses).modules.deploy(
      BANK.replace('id: int', round % 2 === 0 ? 'id: float' : 'id: int'),
    )
    await mirrors.kill(active)
    await mirrors.prints(standby, 'is current')
    expect(mirrors.output(active) + mirrors.output(standby)).toContain('copying all records of account\n')
    postgres.query(`UPDATE bank._status SET position = '0'`)
    await mirrors.prints(standby, 'copying all records of account, fees')
    await mirrors.kill(standby)
    mirrors.start(standby, 'bank')
    await mirrors.catchUp('bank', db)
  }
  await withTransfers(db, new Random(SEED), async () => {
    mirrors.start('0', 'bank')
    await mirrors.prints('0', 'is current')
    await withAudits(postgres, async () => {
      for (let round = 0; round < rounds(5, 1); round += 1) await kill(round)
    })
  })
  await mirrors.catchUp('bank', db)
  expect(postgres.query('SELECT value FROM bank.fees')).toBe(`${await db.get('fees')}`)
})
