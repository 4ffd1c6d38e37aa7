import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import type { Database } from 'decree'
import { type Cluster, startCluster } from 'decree/local'
import { afterAll, beforeAll, onTestFinished, test, vi } from 'vitest'
import { serve } from './server.js'
import { type Job, shopClient } from './shop.gen.js'
import { deploy, Shop } from './shop.js'

vi.setConfig({ testTimeout: 60_000, hookTimeout: 60_000 })

let cluster: Cluster
let db: Database
let shop: Shop
let server: Server
let url = ''

beforeAll(async () => {
  cluster = await startCluster()
  await deploy(cluster)
  db = await cluster.connect()
  shop = new Shop(db)
  server = serve(shop).listen(0, 'localhost')
  await once(server, 'listening')
  url = `http://localhost:${(server.address() as AddressInfo).port}`
})

afterAll(async () => {
  server.close()
  server.closeAllConnections()
  await once(server, 'close')
  await cluster.close()
})

/** Simulates a browser, which keeps its cookie between requests. */
class Customer {
  readonly email: string
  #cookie = ''

  constructor(name: string) {
    this.email = `${name}@example.org`
  }

  async post(path: string, data: object = {}): Promise<number> {
    const body = JSON.stringify({ email: this.email, password: 'secret', ...data })
    const response = await fetch(url + path, { method: 'POST', body, headers: { cookie: this.#cookie } })
    this.#cookie = response.headers.get('set-cookie')?.split(';')[0] ?? this.#cookie
    await response.text()
    return response.status
  }
}

test('no customer notices that a node fails', async () => {
  const customers = Array.from({ length: 8 }, (_, n) => new Customer(`customer-${n}`))
  for (const customer of customers) {
    assert.equal(await customer.post('/register'), 201)
    assert.equal(await customer.post('/login'), 200)
  }
  await shop.addItem('apples', 200)

  const confirmed = new Set<number | undefined>()
  const end = new AbortController()
  const confirm = async ({ task }: Job) => void confirmed.add(task.order?.number)
  const workers = [shop.work(confirm, end.signal), shop.work(confirm, end.signal)]

  // Each customer buys one apple at a time until the apples are sold out.
  let sold = 0
  const shopping = customers.map(async (customer) => {
    for (;;) {
      assert.equal(await customer.post('/cart', { item: 'apples', count: 1 }), 200)
      const status = await customer.post('/order')
      if (status === 409) return
      assert.equal(status, 201)
      sold += 1
    }
  })
  while (sold < 50) await pause(5)
  const leader = await cluster.leader()
  await leader.kill()
  while (sold < 120) await pause(5)
  await leader.restart()
  await Promise.all(shopping)

  assert.equal(sold, 200)
  assert.deepEqual(await db.get('stock/apples'), { item: 'apples', left: 0 })
  while (confirmed.size < 200) await pause(5)
  end.abort()
  await Promise.all(workers)
})

test('an address belongs to one account', async () => {
  const statuses = await Promise.all([1, 2, 3].map(() => new Customer('ann').post('/register')))
  assert.deepEqual(statuses.sort(), [201, 409, 409])
})

test('a session ends after an hour without a call', async () => {
  const ben = new Customer('ben')
  await ben.post('/register')
  await ben.post('/login')
  for (const minutes of [40, 40]) {
    await cluster.advance(minutes * 60_000)
    assert.equal(await ben.post('/cart', { item: 'pears', count: 1 }), 200)
  }
  await cluster.advance(60 * 60_000)
  assert.equal(await ben.post('/cart', { item: 'pears', count: 1 }), 401)
})

test('passwords cannot be guessed quickly', async () => {
  const cleo = new Customer('cleo')
  await cleo.post('/register')
  const statuses = []
  for (let attempt = 0; attempt < 10; attempt += 1) statuses.push(await cleo.post('/login', { password: 'guess' }))
  assert.ok(statuses.includes(429))
  await cluster.advance(60_000)
  assert.equal(await cleo.post('/login'), 200)
})

test('an open page shows a new item', async () => {
  const { body } = await fetch(`${url}/storefront`)
  let shown = ''
  for await (const part of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    shown += part
    if (shown.includes('plums')) break
    await shop.addItem('plums', 3)
  }
  assert.match(shown, /"item":"plums","left":3/)
})

/** Opens a separate shop in which Dora has placed `count` orders. */
async function shopWithOrders(count: number) {
  const store = await startCluster({ nodes: 1 })
  onTestFinished(() => store.close())
  await deploy(store)
  const connection = await store.connect()
  const opened = new Shop(connection)
  await opened.addItem('figs', count)
  for (let n = 0; n < count; n += 1) {
    await opened.putInCart('dora', 'figs', 1)
    await opened.order('dora')
  }
  return { store, opened, ...shopClient(connection) }
}

test('customers page through their own orders, newest first', async () => {
  const { opened } = await shopWithOrders(11)
  const { items, next = null, total } = await opened.history('dora', null)
  assert.deepEqual([items[0]?.number, items.length, total], [11, 10, 11])
  const oldest = { number: 1, email: 'dora', cart: { figs: 1 } }
  assert.deepEqual(await opened.history('dora', next), { items: [oldest], next: null, total })
  assert.deepEqual(await opened.history('emil', null), { items: [], next: null, total: 0 })
})

test('a worker finds a job while 100 others are reserved', async () => {
  const { takeJob } = await shopWithOrders(101)
  for (let number = 1; number <= 101; number += 1) assert.equal((await takeJob())?.number, number)
  assert.equal(await takeJob(), null)
})

test('a worker receives the nightly report', async () => {
  const { store, opened } = await shopWithOrders(0)
  await opened.scheduleReport()
  const end = new AbortController()
  const working = opened.work(async ({ task }) => end.abort(task.kind), end.signal)
  await store.advance(25 * 3_600_000)
  await working
  assert.equal(end.signal.reason, 'report')
})
