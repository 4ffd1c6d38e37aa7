import { transform } from 'esbuild'
import { afterAll, expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { typeScriptOf } from '../../client/cli/modules/typescript.ts'
import { GREETING_TEXT } from '../../client/session/call.ts'
import { compileModule } from '../../lang/index.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster, STABLE_LEADER_OPTIONS } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { leaderOf, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const database = await PostgresServer.start()
afterAll(() => database.stop())

/** The program is nested so deeply that it needs the parser thread. */
const SOURCE = `module app; export program run(n: int): int { return ${'('.repeat(13)}n${')'.repeat(13)}; }`

it.each(['a cluster', 'PostgreSQL'])('no call is parsed after a deployment, crash or restart on %s', async (kind) => {
  const isCluster = kind === 'a cluster'
  const all = await freeAddresses(6)
  const servers = all.slice(0, isCluster ? 3 : 2)
  const metricsOf = (address: string) => all[all.indexOf(address) + 3]!
  const store = database.url()
  await using cluster = new ProcessCluster(servers, (address) => ({
    prefix: [],
    ...(!isCluster && { store }),
    options: [...(isCluster ? STABLE_LEADER_OPTIONS : []), '--metrics', metricsOf(address)],
  }))
  const startAll = async () => {
    for (const one of servers) cluster.start(one)
    for (const one of servers) await waitFor(one, async () => (await fetch(`http://${metricsOf(one)}/readyz`)).ok)
  }
  const cacheOf = async (address: string) => (await statusOf(address, false)).programs!
  const { code } = await transform(typeScriptOf(compileModule(SOURCE)), { loader: 'ts' })
  const { app } = await import(`data:text/javascript,${encodeURIComponent(code)}`)
  const expectWarm = async (addresses: readonly string[]) => {
    const misses = () => Promise.all(addresses.map(async (one) => (await cacheOf(one)).misses))
    await using db = await connect({ servers: addresses })
    // `connect` can return before the server has compiled its greeting, which would then count as a miss.
    await db.run(GREETING_TEXT)
    const before = await misses()
    expect(await db.call('app.run', { n: 1 })).toMatchObject({ value: 1 })
    expect(await app(db).run({ n: 2 })).toMatchObject({ value: 2 })
    expect(await misses()).toEqual(before)
  }

  await startAll()
  const first = isCluster ? await leaderOf(servers) : servers[0]!
  await administer(first).modules.deploy(SOURCE)
  await expectWarm([first])

  const others = servers.filter((one) => one !== first)
  for (const one of others) await waitFor('the program', async () => (await cacheOf(one)).bytes > 0)
  await cluster.kill(first)
  await expectWarm(others)

  await cluster.killAll()
  await startAll()
  // On PostgreSQL, each server compiles the greeting for itself.
  for (const group of isCluster ? [servers] : servers.map((one) => [one])) await expectWarm(group)
})
