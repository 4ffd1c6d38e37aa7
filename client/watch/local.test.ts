import { afterEach, describe, expect, test } from 'vitest'
import type { Database } from '../database.ts'
import { openLocal, startCluster } from '../local.ts'

const open: { close(): Promise<void> }[] = []

afterEach(async () => {
  for (const resource of open.splice(0).reverse()) await resource.close()
})

/**
 * Watches the counter stored under the key `n`. The returned `reach` function waits until the watch delivers a given
 * value.
 */
function follow(db: Database) {
  const seen: unknown[] = []
  const steps = db.watch('n')[Symbol.asyncIterator]()
  const reach = async (n: number) => {
    while (seen.at(-1) !== n) {
      const { done, value } = await steps.next()
      if (done) throw new Error('the watch has ended')
      seen.push(...value.changes.map((change: { readonly value: unknown }) => change.value))
    }
  }
  return { seen, reach }
}

describe('a watch on in-process nodes', () => {
  test('continues while each node in turn is killed and replaced', async () => {
    const cluster = await startCluster({ rotateMs: 0 })
    open.push(cluster)
    const db = await cluster.connect()
    const { seen, reach } = follow(db)
    let n = 0
    const count = async () => {
      n += 1
      await db.put('n', n)
      await reach(n)
    }
    await count()
    for (const node of cluster.nodes) {
      await node.kill()
      await count()
      await node.restart()
      await cluster.add()
      await cluster.remove(node)
      await count()
    }
    // We waited for the watch after each put, so it must have seen every value exactly once.
    expect(seen).toEqual(Array.from({ length: n }, (_, index) => index + 1))
  })

  test('works with a store opened by openLocal', async () => {
    const db = await openLocal()
    open.push(db)
    const { seen, reach } = follow(db)
    for (const n of [1, 2, 3]) await db.put('n', n)
    await reach(3)
    expect(seen.at(-1)).toBe(3)
  })
})
