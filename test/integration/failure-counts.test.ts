import { afterAll, expect, test } from 'vitest'
import { administer } from '../../client/admin.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { leaderOf } from '../support/status.ts'

const database = await PostgresServer.start()
afterAll(() => database.stop())

/** A program as a generated client sends it. */
const sent = (name: string, body = 'return 1 / n;') => ({
  text: `module m;\nexport program ${name}(n: int) { ${body} }`,
})
const first = (results: AsyncIterable<unknown>) => results[Symbol.asyncIterator]().next()

test.each(['a node', 'a gateway'])("%s counts each way in which a module's program fails", async (kind) => {
  const servers = await freeAddresses(1)
  const launch = { prefix: [], options: [], ...(kind === 'a gateway' && { store: database.url() }) }
  await using cluster = new ProcessCluster(servers, () => launch)
  cluster.start(servers[0]!)
  await leaderOf(servers)
  await using db = await connect({ servers })
  await administer({ servers }).modules.deploy(sent('stored').text)
  const calls = {
    running: () => db.call(sent('running'), { n: 0 }),
    mistyped: () => db.call(sent('mistyped'), { n: true }),
    missing: () => db.call(sent('missing'), {}),
    surplus: () => db.call(sent('surplus'), { n: 1, other: 1 }),
    invalid: () => db.call(sent('invalid', 'return newerFunction(n);'), { n: 1 }),
    large: () => db.call(sent('large', `${'n += 1; '.repeat(4_000)} return (;`), { n: 1 }),
    live: () => first(db.liveCall(sent('live'), { n: 0 })),
    liveMistyped: () => first(db.liveCall(sent('liveMistyped'), { n: true })),
    stored: () => first(db.liveCall('m.stored', { n: true })),
  }
  for (const call of Object.values(calls)) await expect(call()).rejects.toThrow()
  await expect(db.call(sent('dry'), {}, { dryRun: true })).rejects.toThrow()
  await expect(db.run('return $absent;')).rejects.toThrow()
  const { failures } = JSON.parse((await runClient(['--server-ip', servers.join(), 'top', '--once', '--json'])).stdout)
  const counts = failures.map(({ program, count }: Record<string, unknown>) => `${program} ${count}`)
  expect(counts.sort()).toEqual(
    Object.keys(calls)
      .map((name) => `m.${name} 1`)
      .sort(),
  )

  const { secret: admin } = await administer({ servers }).tokens.add({ name: 'ops', admin: true })
  const { secret: token } = await administer({ servers, token: admin }).tokens.add({ name: 'app', read: ['a/'] })
  await using restricted = await connect({ servers, token })
  await expect(restricted.call(sent('forbidden', 'return get str(n);'), { n: 1 })).rejects.toThrow()
  const { findings } = await administer({ servers, token: admin }).doctor()
  expect(findings.find(({ code }) => code === 'program-failing')?.observed).toContain('m.forbidden failed 1 time')
})
