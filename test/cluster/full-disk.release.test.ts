// A node on a small file system, in a mount namespace that the test creates.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, cpSync, mkdirSync, readdirSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import type { Database, DecreeError } from '../../client/index.ts'
import { openLocal } from '../../client/local.ts'
import { toOldFormat } from '../../node/store/testing/old-store.ts'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const MiB = 2 ** 20
const VALUE = 'x'.repeat(2_000)
const BATCH = 100

/** Returns the path of an empty file system. */
async function smallDisk(parent: string, mebibytes: number): Promise<string> {
  const path = join(parent, 'disk')
  mkdirSync(path)
  const script = `mount -t tmpfs -o size=${mebibytes}m none "$0" && echo && read _`
  const holder = spawn('unshare', ['--map-root-user', '--mount', 'sh', '-c', script, path], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  onTestFinished(() => void holder.stdin.end())
  await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit').then(() => expect.unreachable('mount failed'))])
  return `/proc/${holder.pid}/root${path}`
}

/** Takes all free space but `leftBytes`, as another process would. */
function fillUp(disk: string, leftBytes = 0): void {
  const { bavail, bsize } = statfsSync(disk)
  appendFileSync(join(disk, 'filler'), Buffer.alloc(Math.max(0, bavail * bsize - leftBytes)))
}

const putBatch = (db: Database, batch: number) =>
  db.run('for n in range($size) { put key("k", n, $batch) $value; }', { batch, size: BATCH, value: VALUE })

async function fillUntilRejected(db: Database): Promise<number> {
  for (let batch = 0; ; batch += 1) {
    const error = await putBatch(db, batch).then(
      () => null,
      (thrown: DecreeError) => thrown,
    )
    if (error === null) continue
    expect(error).toMatchObject({ code: 'limit_exceeded', message: expect.stringContaining('delete data') })
    return batch
  }
}

it.each([
  [400, 'its own data', false],
  [400, 'another process', true],
  [64, 'its own data', false],
])('scattered deletions end the rejections on a disk of %d MiB that %s has filled', async (mebibytes, _, hasFiller) => {
  const address = await freeAddress()
  await using cluster = new ProcessCluster([address], () => ({ prefix: [], options: [] }))
  const disk = await smallDisk(cluster.directory, mebibytes)
  cluster.start(address, { options: ['--data-dir', join(disk, 'data')] })
  await using db = await connect({ servers: address })
  const batches = await fillUntilRejected(db)
  expect(batches * BATCH * VALUE.length).toBeGreaterThan(0.375 * mebibytes * MiB)
  if (hasFiller) fillUp(disk)
  for (let batch = 0; batch < batches; batch += 1)
    if (batch % 4 > 0) await db.run('for n in range($size) { delete key("k", n, $batch); }', { batch, size: BATCH })
  await waitFor('free space', () => Promise.race([cluster.died, putBatch(db, batches)]))
  expect((await statusOf(address, false)).held?.entries).toBe(BATCH * (Math.ceil(batches / 4) + 1))
  expect(cluster.strays).toEqual([])
})

it('a node whose data is only in its log keeps serving after another process has filled the disk', async () => {
  const address = await freeAddress()
  await using cluster = new ProcessCluster([address], () => ({ prefix: [], options: [] }))
  const disk = await smallDisk(cluster.directory, 400)
  cluster.start(address, { options: ['--data-dir', join(disk, 'data')] })
  await using db = await connect({ servers: address })
  for (let batch = 0; batch < 10; batch += 1) await putBatch(db, batch)
  await waitFor('the ballast', () => statSync(join(disk, 'data/ballast')).size >= 8 * MiB)
  fillUp(disk)
  await waitFor('a checkpoint', () => Promise.race([cluster.died, statfsSync(disk).bavail > 0]))
  await db.run('delete key("k", 0, 0);')
  expect(await db.count('k/')).toBe(10 * BATCH - 1)
  expect(cluster.strays).toEqual([])
})

it('a conversion without enough space changes nothing, and succeeds with less space than the old file takes', async () => {
  await using scratch = new ProcessCluster([], () => ({ prefix: [], options: [] }))
  const original = join(scratch.directory, 'original')
  const first = await openLocal({ directory: original })
  for (let batch = 0; batch < 100; batch += 1) await putBatch(first, batch)
  await first.close()
  await toOldFormat(original, { release: '0.9.0' })
  const disk = await smallDisk(scratch.directory, 200)
  const directory = join(disk, 'data')
  cpSync(original, directory, { recursive: true })
  fillUp(disk, 15 * MiB)
  await expect(openLocal({ directory })).rejects.toThrow(/needs 2\d MiB of free space, but only 15 MiB are available/)
  expect(readdirSync(directory)).toEqual(readdirSync(original))
  writeFileSync(join(disk, 'filler'), '')
  fillUp(disk, 30 * MiB)
  await using db = await openLocal({ directory })
  expect(await db.count('k/')).toBe(100 * BATCH)
  rmSync(join(disk, 'filler'))
})
