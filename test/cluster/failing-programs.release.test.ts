import { afterAll, expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { FILE_MARKER } from '../../lang/source.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const database = await PostgresServer.start()
afterAll(() => database.stop())

const moduleOf = (version: number) => `${FILE_MARKER}prices.decree
module sales;
export program add(text: string) {
  if text == "" { abort "empty"; }
  put price(${version}) {cents: int(text)};
}
key price("price", id: int): {cents: int};
index byCents of price(cents);`

const sumOf = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].reduce((sum, [, n]) => sum + Number(n), 0)

it.each(['a rotating cluster', 'a gateway'])('%s reports each failed call, and no healthy one', async (kind) => {
  const isGateway = kind === 'a gateway'
  const all = await freeAddresses(6)
  const servers = all.slice(0, isGateway ? 1 : 3)
  const metricsOf = (address: string) => all[all.indexOf(address) + 3]!
  await using cluster = new ProcessCluster(servers, (address) => ({
    prefix: [],
    ...(isGateway && { store: database.url() }),
    options: [
      ...(isGateway ? [] : ['--suspect', '3s', '--rotate', '5s']),
      '--metrics',
      metricsOf(address),
      '--log-format',
      'json',
    ],
  }))
  for (const address of servers) cluster.start(address)
  await leaderOf(servers)
  const scrape = () => Promise.all(servers.map(async (one) => (await fetch(`http://${metricsOf(one)}/metrics`)).text()))
  const log = () => servers.map((address) => cluster.output(address)).join('')
  const client = (...args: string[]) => runClient(['--server-ip', servers.join(), ...args])
  /** Repeats `act` until it has overlapped with a change of leader. */
  const acrossRotation = async (act: () => Promise<unknown>) => {
    const first = await leaderOf(servers)
    do await act()
    while (!isGateway && (await leaderOf(servers)) === first)
    await act()
  }

  let version = 0
  const deploy = () => administer({ servers }).modules.deploy(moduleOf(++version))
  await deploy()
  await acrossRotation(async () => {
    await using fresh = await connect({ servers })
    await Promise.all([deploy(), ...Array.from({ length: 20 }, () => fresh.call('sales.add', { text: '1' }))])
  })
  const failed = /^decree_(transactions_total\{outcome="(?!committed|redirected)|program_failures_total).* [1-9].*/gm
  expect((await scrape()).join('').match(failed)).toBeNull()

  await using db = await connect({ servers })
  const abortedAt = { file: 'prices.decree', line: 3, column: 19 }
  expect((await db.call('sales.add', { text: '' }, { dryRun: true })).abortedAt).toEqual(abortedAt)
  expect((await client('call', '--dry-run', 'sales.add', 'text=')).stderr).toContain('aborted (prices.decree:3:19)')

  // The command line's first attempt, with a number, must not be listed below.
  expect(await client('call', 'sales.add', 'text=42')).toMatchObject({ status: 0 })

  let count = 0
  await acrossRotation(async () => {
    const fail = () => expect(db.call('sales.add', { text: 'hunter2' })).rejects.toThrow('hunter2')
    count += (await Promise.all(Array.from({ length: 20 }, fail))).length
  })
  const site = { program: 'sales.add', file: 'prices.decree', line: 4 }
  expect(JSON.parse((await client('top', '--once', '--json')).stdout).failures).toMatchObject([{ ...site, count }])
  expect(sumOf((await scrape()).join(''), /failures_total\{program="sales.add"\} (\d+)/g)).toBe(count)
  await waitFor('the counts in the log', () => sumOf(log(), /"prices.decree","line":4,"count":(\d+)/g) === count)
  expect(log()).not.toContain('hunter2')

  const { secret: admin } = await administer({ servers }).tokens.add({ name: 'ops', admin: true })
  const { secret: token } = await administer({ servers, token: admin }).tokens.add({ name: 'app', call: ['sales.*'] })
  await using restricted = await connect({ servers, token })
  await expect(restricted.call('sales.add', { text: 'x' })).rejects.toThrow('logged the details')
  const findingFor = async (secret: string) =>
    (await administer({ servers, token: secret }).doctor()).findings.find(({ code }) => code === 'program-failing')
  expect((await findingFor(admin))?.observed).toContain(`sales.add failed ${(count + 1).toLocaleString('en-US')} times`)
  expect(await findingFor(token)).toBeUndefined()
})
