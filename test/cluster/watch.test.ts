import { status } from '@grpc/grpc-js'
import { expect, it } from 'vitest'
import { withCluster } from '../support/cluster.ts'
import { leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'
import { Watcher } from '../support/watcher.ts'

it('a watch can resume on another node after its node is killed', () =>
  withCluster([], async (cluster, db) => {
    const leader = await leaderOf(cluster.addresses)
    const [first = '', second = ''] = cluster.addresses.filter((address) => address !== leader)
    await db.put('before', 0)
    const seen = new Map<string, number>()
    let watcher = new Watcher(first, 'job/')
    await waitFor('the first batch', () => watcher.batches.length > 0)
    expect(watcher.batches).toMatchObject([{ watch: 1, changes: [], merged: false, reset: false, more: false }])
    const put = async (from: number, to: number): Promise<void> => {
      for (let n = from; n < to; n += 1) await db.put(`job/${n}`, n)
    }
    const recordChanges = (): void => {
      for (const { key, revision } of watcher.changes) {
        expect(seen.has(key)).toBe(false)
        seen.set(key, revision)
      }
    }
    await put(0, 20)
    await waitFor('the changes', () => watcher.changes.length === 20)
    await cluster.kill(first)
    await waitFor('the end of the call', () => watcher.ended !== null)
    expect(watcher.ended?.code).toBe(status.UNAVAILABLE)
    recordChanges()
    await put(20, 40)
    const { revision } = watcher
    watcher.close()
    watcher = new Watcher(second, 'job/', revision)
    await put(40, 60)
    await waitFor('the other changes', () => watcher.changes.length === 40)
    recordChanges()
    watcher.close()
    expect([...seen.keys()]).toEqual(Array.from({ length: 60 }, (_, n) => `job/${n}`))
    const revisions = [...seen.values()]
    expect(revisions).toEqual(revisions.toSorted((one, other) => one - other))
  }))

it('a watch resets when its cluster is replaced by an empty one at the same address', () =>
  withCluster(
    [],
    async (cluster, db) => {
      const [address = ''] = cluster.addresses
      const known = new Map<string, unknown>()
      const leaving = new AbortController()
      const following = (async () => {
        for await (const { changes, reset } of db.watch('flag/', { after: 0, signal: leaving.signal })) {
          if (reset) known.clear()
          for (const { key, value } of changes) {
            if (value === null) known.delete(key)
            else known.set(key, value)
          }
        }
      })()
      for (let n = 0; n < 20; n += 1) await db.put('flag/lost', n)
      await waitFor('the changes', () => known.get('flag/lost') === 19)
      const firstBatch = async (after: string | number) =>
        (await db.watch('flag/', { after, signal: leaving.signal })[Symbol.asyncIterator]().next()).value
      const saved = await firstBatch(0)
      expect(await firstBatch(saved.position)).toMatchObject({ reset: false, changes: [] })
      await cluster.kill(address)
      cluster.loseDisk(address)
      cluster.start(address)
      await waitFor('the new cluster', () => known.size === 0)
      await db.put('flag/new', 1)
      await waitFor('a change with a lower revision', () => known.get('flag/new') === 1)
      const listing = { reset: true, changes: [{ key: 'flag/new' }] }
      expect(await firstBatch(saved.revision)).toMatchObject(listing)
      while ((await db.revision()) <= saved.revision) await db.put('other', 1)
      expect(await firstBatch(saved.position)).toMatchObject(listing)
      leaving.abort()
      await expect(following).rejects.toMatchObject({ code: 'cancelled' })
    },
    1,
  ))
