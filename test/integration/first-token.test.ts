import { expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { startServer } from '../../client/server.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'

it('a cluster that other machines can reach without TLS takes its first token only if that is accepted', async () => {
  const [address = ''] = await freeAddresses(1)
  // The resolver accepts this three-part spelling of the loopback address, but Decree takes it for a host name.
  const listen = address.replace(/(\d+)\.(\d+):/, (_, high, low) => `${256 * high + Number(low)}:`)
  await using _server = await startServer({
    myIp: address,
    nodeIps: [address],
    listen,
    memory: true,
    logLevel: 'silent',
  })
  const add = (...options: string[]) =>
    runClient(['--server-ip', address, 'token', 'add', 'ops', '--admin', ...options])
  expect(await add()).toEqual({ status: 1, stdout: '', stderr: expect.stringContaining('Enable TLS first') })
  expect(await administer(address).tokens.list()).toEqual([])
  const token = (await add('--without-tls')).stdout.trim()
  expect(await administer({ servers: address, token }).tokens.add({ name: 'app' })).toMatchObject({ isFirst: false })
})
