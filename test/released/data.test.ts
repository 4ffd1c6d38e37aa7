import { expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { RELEASED, unpackServer } from './released.ts'
import { checkRenewalsAfterUpgrade, RELEASES_WITH_CALENDARS } from './renewals.ts'

const CONTENTS = 'return [[k, v, version k, revision k] for k, v in scan ""];'

it.each(RELEASED)('the checkpoint and the log of release %s open completely', async (release) => {
  await using node = new ProcessCluster(await freeAddresses(1), () => ({ prefix: [], options: [] }))
  const [address = ''] = node.addresses
  const server = unpackServer(release, node.directory)
  const expected = new Map<string, unknown[]>()
  // A normal stop writes a checkpoint. The writes before the crash are only in the log.
  for (const [version, signal] of (['SIGTERM', 'SIGKILL'] as const).entries()) {
    node.start(address, { server })
    const db = await connect(address)
    for (const key of ['a', 'user/é', `only/${signal}`, `deleted/${version}`]) {
      const value = { signal, list: [1, 2.5, null, true, new Uint8Array(3)], text: key.repeat(1_000) }
      const { revision } = await db.put(key, value)
      expected.set(key, [key, value, expected.has(key) ? 1 : 0, Number(revision)])
    }
    if (version === 1) await db.delete('deleted/0')
    await db.close()
    await node.kill(address, signal)
  }
  expected.delete('deleted/0')
  node.start(address)
  await using db = await connect(address)
  expect((await db.run(CONTENTS)).value).toEqual([...expected.keys()].sort().map((key) => expected.get(key)))
})

it.each(RELEASES_WITH_CALENDARS)('a data directory of %s keeps its calendar module and its counters', (release) =>
  checkRenewalsAfterUpgrade(release),
)

it.each(RELEASES_WITH_CALENDARS)(
  'a PostgreSQL store of %s keeps its calendar module and its counters',
  async (release) => {
    await using postgres = await PostgresServer.start()
    await checkRenewalsAfterUpgrade(release, postgres.url())
    expect(postgres.query('SELECT format FROM decree.meta')).toBe('7')
  },
)
