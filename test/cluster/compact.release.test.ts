import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { storedBytesIn } from '../../node/store/testing/damage.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { CLIENT } from '../support/commands.ts'
import { connect } from '../support/patience.ts'
import { statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

it('`compact` removes deleted values from every node while clients write, unless a member is down', async () => {
  const addresses = await freeAddresses(3)
  const [first = '', second = ''] = addresses
  await using cluster = new ProcessCluster(addresses, () => ({ prefix: [], options: [] }))
  for (const address of addresses) cluster.start(address)
  const db = await connect({ servers: addresses })
  onTestFinished(() => db.close())
  const client = (...words: string[]) =>
    promisify(execFile)(process.execPath, [CLIENT, '--server-ip', addresses.join(), ...words])
  const hasSecret = (address: string) => storedBytesIn(cluster.dataDirectory(address)).includes('secret')

  await waitFor('all members', () => client('ready-to-stop', first).then(() => true))
  expect((await client('compact')).stdout).toContain('compacted 3 nodes')

  await db.run('for n in range(1000) { put key("order", n) $value; }', { value: 'secret '.repeat(50) })
  await waitFor('all members', () => client('ready-to-stop', first).then(() => true))
  await client('compact')
  expect(addresses.map(hasSecret)).toEqual([true, true, true])

  await db.run('for n in range(1000) { delete key("order", n); }')
  let isCompacting = true
  let written = 0
  const writing = (async () => {
    while (isCompacting) await db.put(`new/${written++}`, 1)
  })()
  const { stdout } = await client('compact', '--json').finally(() => {
    isCompacting = false
  })
  await writing
  const { nodes } = JSON.parse(stdout) as { nodes: { address: string; bytesBefore: number; bytesAfter: number }[] }
  expect(nodes.map(({ address }) => address).sort()).toEqual(addresses.toSorted())
  for (const { bytesBefore, bytesAfter } of nodes) expect(bytesAfter).toBeLessThan(bytesBefore)
  expect(addresses.map(hasSecret)).toEqual([false, false, false])

  await cluster.kill(second)
  await expect(client('compact', second)).rejects.toThrow(`${second} cannot be reached`)
  cluster.start(second)
  await waitFor('all keys', async () => (await statusOf(second, false)).held?.entries === written)
}, 120_000)
