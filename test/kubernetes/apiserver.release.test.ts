import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import type { KubeObject } from '../harness/kubernetes/client.ts'
import { Kubernetes } from '../harness/kubernetes/cluster.ts'
import { Mirror } from '../harness/kubernetes/mirror.ts'
import { Collection, RESOURCES, updatesOf } from '../harness/kubernetes/objects.ts'
import { STORES } from '../harness/kubernetes/store.ts'
import { differences, Writer } from '../harness/kubernetes/writer.ts'
import { oneOf } from '../harness/option-values.ts'
import { waitFor } from '../support/wait.ts'

// Set `KUBERNETES_STORE=etcd` to validate these tests against real etcd. Use etcd 3.4.31 or 3.5.13+, which
// kube-apiserver requires in order to serve consistent list requests from its cache.
const store = oneOf(STORES)(process.env.KUBERNETES_STORE ?? 'decree')

let cluster: Kubernetes

// The timeout is long because the first run may have to download Kubernetes.
beforeAll(async () => {
  cluster = await Kubernetes.start({ store })
}, 900_000)

afterAll(() => cluster?.stop())

describe.each(RESOURCES)('%s', (resource) => {
  test('are created, updated and deleted, unless the client has an outdated version', async () => {
    const client = cluster.client()
    const collection = await Collection.create(client, 'life', resource)
    const first = await collection.add(client, 'one')
    await expect(collection.add(client, 'one')).rejects.toMatchObject({ code: 409 })
    const second = await collection.update(client, first)
    await expect(collection.update(client, first)).rejects.toMatchObject({ code: 409 })
    await expect(collection.delete(client, first)).rejects.toMatchObject({ code: 409 })
    expect(await collection.get(client, 'one')).toEqual(second)
    await collection.delete(client, second)
    await expect(collection.get(client, 'one')).rejects.toMatchObject({ code: 404 })
  })

  test('are listed in pages from one consistent snapshot', async () => {
    const client = cluster.client()
    const collection = await Collection.create(client, 'pages', resource)
    const before = await Promise.all([...'abcdefghijkl'].map((name) => collection.add(client, name)))
    const listed: KubeObject[] = []
    const unchanged = [...before]
    for await (const { items } of client.pages(collection.path, 4)) {
      listed.push(...items)
      await collection.add(client, `z${listed.length}`)
      for (const object of unchanged.splice(-1)) await collection.update(client, object)
      for (const object of unchanged.splice(-1)) await collection.delete(client, object)
    }
    expect(listed.map(({ metadata }) => metadata)).toEqual(before.map(({ metadata }) => metadata))
  })

  test('can be watched without missing a change', async () => {
    const client = cluster.client()
    const collection = await Collection.create(client, 'watch', resource)
    const { resourceVersion } = (await client.list(collection.path)).metadata
    const created = await collection.add(client, 'one')
    const events: string[] = []
    for await (const { type, object } of client.watch(collection.path, resourceVersion, AbortSignal.timeout(30_000))) {
      if (type !== 'BOOKMARK') events.push(`${type} ${updatesOf(object)}`)
      if (type === 'DELETED') break
      if (type === 'ADDED')
        await collection.delete(client, await collection.update(client, await collection.update(client, created)))
    }
    expect(events).toEqual(['ADDED 0', 'MODIFIED 1', 'MODIFIED 2', 'DELETED 2'])
  })
})

test('the watch cache serves consistent lists, even if the latest write was to another resource', async () => {
  const client = cluster.client()
  const listed = await Collection.create(client, 'cache', 'configmaps')
  const other = await Collection.create(client, 'cache', 'events')
  const before = await client.consistentReads()
  for (let count = 1; count <= 10; count += 1) {
    await listed.add(client, `object-${count}`)
    await other.add(client, `object-${count}`)
    expect((await client.list(listed.path)).items).toHaveLength(count)
  }
  const after = await client.consistentReads()
  expect(after.fallbacks).toBe(before.fallbacks)
  expect(after.cached).toBeGreaterThanOrEqual(before.cached + 10)
})

test('writes and watches continue while each node is killed in turn', { timeout: 180_000 }, async () => {
  const client = cluster.client()
  const pairs = await Promise.all(
    RESOURCES.map(async (resource) => {
      const collection = await Collection.create(client, 'kill', resource)
      const mirror = new Mirror(client, collection)
      onTestFinished(() => mirror.stop())
      await waitFor('the first list', () => mirror.isReady)
      const writer = new Writer([client], collection, 'object')
      for (let n = 0; n < 5; n += 1) await writer.add()
      return { writer, mirror }
    }),
  )
  const write = () =>
    Promise.all(
      pairs.map(async ({ writer }) => {
        for (let n = 0; n < 20; n += 1) await writer.change()
      }),
    )
  // kube-apiserver may use a different node for each resource type. Restart all nodes in turn, so that every watch is
  // interrupted.
  for (const address of cluster.store.nodes.addresses) {
    await Promise.all([write(), cluster.store.nodes.kill(address)])
    cluster.store.startNode(address)
    await Promise.all([write(), cluster.store.healthy()])
  }
  for (const { writer, mirror } of pairs) {
    expect(differences(writer.objects, (await client.list(writer.collection.path)).items)).toEqual([])
    await expect.poll(() => differences(writer.objects, mirror.objects.values()), { timeout: 30_000 }).toEqual([])
    expect(mirror.problems).toEqual([])
    expect(writer.versions.filter((version) => mirror.hasMissed(version))).toEqual([])
  }
})
