import { expect, it, onTestFinished } from 'vitest'
import { administer } from '../../client/admin/administer.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const shop = (fields: string, indexes: string, version: number) => `module shop;
key order("order", id: int): {state: string, total: int${fields}};
${indexes}
export program add(id: int) { put order(id) {state: "open", total: id}; }
export program edition(): int { return ${version}; }`

it('a full node accepts a new version of a module, with all its checks, unless it adds an index', async () => {
  const addresses = await freeAddresses(1)
  const [address = ''] = addresses
  await using cluster = new ProcessCluster(addresses, () => ({ prefix: [], options: ['--max-bytes', '16MiB'] }))
  cluster.start(address)
  const db = await connect({ servers: addresses })
  onTestFinished(() => db.close())
  const { modules } = administer(addresses)
  await modules.deploy(shop('', 'index byState of order(state);', 1))
  await db.run('for n in range(300) { put key("order", n) {state: "open", total: n}; }')
  let keys = 0
  await waitFor('a full store', async () => {
    await db.put(`filler/${keys++}`, 'x'.repeat(900_000)).catch(() => undefined)
    return (await statusOf(address, false)).held?.isFull === true
  })

  const renamed = 'index inState of order(state);'
  const incompatible = shop(', note: string', renamed, 2).replace('total: id', 'total: id, note: ""')
  await expect(modules.deploy(incompatible)).rejects.toThrow('allowUnreadable')
  await modules.deploy(shop(', note: string?', renamed, 2))
  expect(await db.call('shop.edition')).toMatchObject({ value: 2 })

  const indexed = shop(', note: string?', `${renamed} index byTotal of order(total);`, 3)
  await expect(modules.deploy(indexed, { timeoutMs: 2_000 })).rejects.toThrow('is full')
  expect(await db.call('shop.edition')).toMatchObject({ value: 2 })
  await expect(db.call('shop.add', { id: 1_000 })).rejects.toThrow('is full')
}, 120_000)
