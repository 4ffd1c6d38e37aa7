import { spawnSync } from 'node:child_process'
import { credentials } from '@grpc/grpc-js'
import { describe, expect, it } from 'vitest'
import { type Database, DecreeError } from '../../client/index.ts'
import { type Response, StoreClient } from '../../proto/gen/decree/v1/store.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { CLIENT } from '../support/commands.ts'
import { connect } from '../support/patience.ts'
import { leaderOf, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const VALUE = 'x'.repeat(500_000)
const SMALL = ['--max-bytes', '20MiB']

/** Writes keys until a write is rejected. Returns the number written and the error. */
async function fill(db: Database): Promise<{ readonly keys: number; readonly error: DecreeError }> {
  for (let keys = 0; keys < 2_000; keys += 1) {
    try {
      await db.put(`k${keys}`, VALUE)
    } catch (error) {
      if (error instanceof DecreeError) return { keys, error }
      throw error
    }
  }
  throw new Error('no write was rejected')
}

function execute(address: string, text: string): Promise<Response> {
  const client = new StoreClient(address, credentials.createInsecure())
  const program = { text, parameters: [] }
  return new Promise((resolve, reject) => {
    client.execute({ program, timeoutMs: 5_000, requestId: '' }, (error, response) => {
      client.close()
      if (error === null) resolve(response)
      else reject(error)
    })
  })
}

describe('a node that has reached --max-bytes', () => {
  it('rejects writes that add data, and accepts them again once data is deleted', async () => {
    const addresses = await freeAddresses(1)
    const [address = ''] = addresses
    const cluster = new ProcessCluster(addresses, () => ({ prefix: [], options: SMALL }))
    try {
      cluster.start(address)
      const db = await connect({ servers: address })
      const { keys, error } = await fill(db)
      expect(keys).toBeGreaterThan(20)
      expect(error).toMatchObject({ code: 'limit_exceeded', outcome: 'none', retryable: false })
      expect(error.message).toMatch(/^\S+ is full: its data takes .* --max-bytes allows 20 MiB; delete data/)
      expect(error.message).toContain(address)
      expect(await db.get(`k${keys}`)).toBeNull()

      // A full node rejects only the writes that would increase the size of its data.
      expect(await db.get('k0')).toBe(VALUE)
      await db.put('k0', VALUE.replaceAll('x', 'y'))
      await db.put('k0', 'small')
      const { kind } = await execute(address, `put "new" "${'n'.repeat(1_000)}";`)
      expect(kind).toMatchObject({
        $case: 'failed',
        value: { code: 'overloaded', unknown: false, retryAfterMs: 1_000 },
      })

      const { stdout, status } = spawnSync(process.execPath, [CLIENT, '--server-ip', address, 'status'], {
        encoding: 'utf8',
      })
      expect(status).toBe(0)
      expect(stdout).toMatch(/^\S+ is full: its data takes /m)

      for (let key = 0; key < keys / 2; key += 1) await db.delete(`k${key}`)
      await waitFor('free space', () => db.put('again', VALUE).then(() => true))
      expect((await statusOf(address, false)).held).toMatchObject({ isFull: false })
      for (let key = 0; key < keys; key += 1) await db.delete(`k${key}`)
      await waitFor('the warning to clear', async () => (await statusOf(address, false)).held?.warning === '')
      await waitFor('the log message', () => cluster.output(address).includes(' storage is no longer full '))
      // The node logs once when storage becomes full and once when it recovers, however long each state lasts.
      expect(cluster.output(address).match(/ storage is full: writes that add data are rejected /g)).toHaveLength(1)
      expect(cluster.output(address).match(/ storage is no longer full /g)).toHaveLength(1)
      expect(cluster.output(address)).toMatch(
        / ERROR: storage is full: writes that add data are rejected {2}used="\d+ MiB" {2}room="20 MiB"\n/,
      )
      await db.close()
    } finally {
      await cluster.stop()
    }
  })

  it('makes the whole cluster reject new data, but only while the node is running', async () => {
    const addresses = await freeAddresses(3)
    const [, , victim = ''] = addresses
    const options = (address: string) => (address === victim ? ['--rotate', 'off', ...SMALL] : ['--rotate', 'off'])
    const cluster = new ProcessCluster(addresses, (address) => ({ prefix: [], options: options(address) }))
    try {
      for (const address of addresses) cluster.start(address)
      await leaderOf(addresses)
      const db = await connect({ servers: addresses })
      const { keys, error } = await fill(db)
      expect(error).toMatchObject({ code: 'limit_exceeded', outcome: 'none' })
      expect(error.message).toContain(`${victim} is full`)
      expect(cluster.strays).toEqual([])
      await cluster.kill(victim)
      await waitFor('writes without the full node', () => db.put('meanwhile', VALUE).then(() => true))
      // The node is still full after a restart. Deleting keys frees space on all nodes.
      cluster.start(victim)
      await waitFor('a rejection', () =>
        db.put('more', VALUE).then(
          () => db.delete('more').then(() => false),
          ({ message }: DecreeError) => message.includes(`${victim} is full`),
        ),
      )
      for (let key = 0; key < keys; key += 1) await db.delete(`k${key}`)
      await waitFor('free space', () => db.put('again', VALUE).then(() => true))
      await db.close()
    } finally {
      await cluster.stop()
    }
  })
})
