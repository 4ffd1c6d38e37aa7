// Data directories that the previous release has written, and that release's view of converted ones.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { expect, it } from 'vitest'
import { changeFile } from '../../node/store/testing/damage.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { unpackPreviousServer } from '../released/released.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { run } from '../support/commands.ts'
import { connect } from '../support/patience.ts'
import { commonState } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

async function startPrevious(count: number) {
  const addresses = await freeAddresses(count)
  const cluster = new ProcessCluster(addresses, () => ({ prefix: [], options: ['--suspect', '2s'] }))
  const server = unpackPreviousServer(join(cluster.directory, 'previous'))
  for (const address of addresses) cluster.start(address, { server })
  const db = await connect({ servers: addresses })
  await db.run('put "a" "a noticeable value"; put "b" 2;')
  await db.put('c', 3)
  await waitFor('a checkpoint', () => commonState(addresses))
  const stop = () => db.close().then(() => cluster.stop())
  return { cluster, addresses, server, db, [Symbol.asyncDispose]: stop }
}

function garble(directory: string): void {
  changeFile(join(directory, 'data.mdb'), (bytes) => {
    for (let at = bytes.indexOf('noticeable'); at >= 0; at = bytes.indexOf('noticeable')) bytes.write('N', at)
  })
}

it('keeps a record that a single node has lost as an error, and the previous release then changes nothing', async () => {
  await using previous = await startPrevious(1)
  const { cluster, server, db } = previous
  const [address = '', other = ''] = [...previous.addresses, ...(await freeAddresses(1))]
  const directory = cluster.dataDirectory(address)
  const lost = /the entry of "a" .* is damaged, and no other node has a copy/
  await cluster.kill(address, 'SIGTERM')
  garble(directory)
  cluster.start(address, { server })
  await expect(db.get('a')).rejects.toThrow(lost)
  await cluster.kill(address, 'SIGTERM')

  cluster.start(address)
  await expect(db.get('a')).rejects.toThrow(lost)
  expect(await db.get('b')).toBe(2)
  await db.put('a', 'replaced')
  expect(await db.get('a')).toBe('replaced')
  await cluster.kill(address, 'SIGTERM')

  const files = () => readdirSync(directory).map((name) => [name, crc32(readFileSync(join(directory, name)))])
  const before = files()
  const options = ['--my-ip', address, '--node-ips', address, other, '--data-dir', directory, '--join']
  const { status, stdout } = await run(server, options)
  expect([status, stdout]).toEqual([1, expect.stringContaining('was written by a newer release, in format 16')])
  expect(files()).toEqual(before)
})

it('lets a member of the previous release repair a row with the copies of converted members', async () => {
  await using previous = await startPrevious(3)
  const { cluster, server, addresses } = previous
  const [old = '', ...upgraded] = addresses
  await cluster.killAll()
  garble(cluster.dataDirectory(old))
  for (const address of upgraded) cluster.start(address)
  cluster.start(old, { server })
  await waitFor('the repair', () => cluster.output(old).includes('all damaged records have been replaced'))
  await waitFor('equal states', () => commonState(addresses))
  expect(cluster.strays).toEqual([])
})
