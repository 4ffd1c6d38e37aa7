import { afterAll, beforeAll, expect, test } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { EtcdNodes } from '../harness/systems/etcd.ts'
import { CLIENT, run, runCommand, stopOnError } from '../support/commands.ts'
import { type EtcdCluster, startEtcdCluster } from '../support/etcd-cluster.ts'

let etcd: EtcdNodes
let decree: EtcdCluster

beforeAll(async () => {
  etcd = new EtcdNodes(await freeAddresses(3))
  for (const address of etcd.addresses) etcd.start(address)
  await stopOnError(etcd, () => etcd.leader())
  decree = await stopOnError(etcd, () => startEtcdCluster())
})

afterAll(() => Promise.all([etcd?.stop(), decree?.nodes.stop()]))

/** Runs etcdctl against one of the two clusters, and expects the command to succeed. */
async function etcdctl(
  { addresses }: { readonly addresses: readonly string[] },
  ...args: readonly string[]
): Promise<string> {
  const { status, stdout, stderr } = await runCommand(['etcdctl', `--endpoints=${addresses.join()}`, ...args], {
    msMax: 20_000,
  })
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
  return stdout
}

const copy = (user = '') =>
  run(CLIENT, ['copy', `etcd://${user}${etcd.addresses.join()}`, decree.nodes.addresses.join()])

/** Sends a request to etcd's JSON API, and returns the response without its `header` field. */
async function postJson([address]: readonly string[], path: string, body: object): Promise<object> {
  const response = await fetch(`http://${address}/v3/${path}`, { method: 'POST', body: JSON.stringify(body) })
  const { header, ...answer } = (await response.json()) as { readonly header: unknown }
  expect({ status: response.status, header }).toEqual({ status: 200, header: expect.anything() })
  return answer
}

const encoded = (text: string | Buffer) => Buffer.from(text).toString('base64')
const ALL = { key: encoded('\0'), range_end: encoded('\0') }

interface RangeResult {
  readonly kvs: readonly { readonly key: string; readonly mod_revision: string }[]
}

/**
 * Returns the keys and leases that applications can see, normalized for comparison between clusters. Keys are sorted,
 * because the clusters may order binary keys differently. Each lease's remaining TTL is reported as 0.
 */
async function visibleState({ addresses }: { readonly addresses: readonly string[] }): Promise<object> {
  const { kvs } = (await postJson(addresses, 'kv/range', ALL)) as RangeResult
  const { leases } = (await postJson(addresses, 'lease/leases', {})) as {
    readonly leases: readonly { readonly ID: string }[]
  }
  const ids = leases.map(({ ID }) => ID).sort()
  const granted = ids.map(async (ID) => {
    const lease = (await postJson(addresses, 'lease/timetolive', { ID, keys: true })) as {
      readonly keys?: readonly string[]
    }
    return { ...lease, TTL: 0, keys: [...(lease.keys ?? [])].sort() }
  })
  return { kvs: [...kvs].sort((one, other) => (one.key < other.key ? -1 : 1)), leases: await Promise.all(granted) }
}

test('applications see the same keys, revisions and leases in the copy', async () => {
  const [, lease = ''] = /lease (\S+) granted/.exec(await etcdctl(etcd, 'lease', 'grant', '5000')) ?? []
  await etcdctl(etcd, 'lease', 'grant', '6000')
  for (const key of ['config/a', 'config/b', 'config/a', 'gone', 'schlüssel', '{'])
    await etcdctl(etcd, 'put', key, `of ${key}`)
  for (const key of ['service/1', 'service/2']) await etcdctl(etcd, 'put', `--lease=${lease}`, key, 'up')
  await etcdctl(etcd, 'del', 'gone')
  await etcdctl(etcd, 'put', 'gone', 'and back')
  const key = Buffer.of(0x63, 0, 0xff, 0xe4)
  const value = Buffer.of(0, 0xfe)
  await postJson(etcd.addresses, 'kv/put', { key: encoded(key), value: encoded(value) })
  expect(await copy()).toMatchObject({ status: 0, stderr: '' })
  expect(await visibleState(decree)).toEqual(await visibleState(etcd))
})

test('copying works from an etcd cluster with authentication enabled', async () => {
  const commands = [
    'user add root:root',
    'user grant-role root root',
    'role add reader',
    'role grant-permission reader read --prefix=true ',
    'user add alice:p@ss',
    'user grant-role alice reader',
    'auth enable',
  ]
  for (const command of commands) await etcdctl(etcd, ...command.split(' '))
  expect((await copy()).stderr).toContain('user name is empty')
  // The previous test already copied the same data, so we also check here that copying twice works.
  expect(await copy('alice:p%40ss@')).toMatchObject({ status: 0, stderr: '' })
})

test('applications can keep using their leases and revisions with the copy', async () => {
  const { leases } = (await visibleState(decree)) as {
    readonly leases: readonly { readonly ID: string; readonly keys: readonly string[] }[]
  }
  const ID = leases.find(({ keys }) => keys.length === 2)?.ID
  const lease = BigInt(ID ?? 0).toString(16)
  expect(await etcdctl(decree, 'lease', 'keep-alive', '--once', lease)).toContain('TTL(5000)')
  const { kvs } = (await postJson(decree.addresses, 'kv/range', ALL)) as RangeResult
  const revisions = kvs.map(({ mod_revision }) => Number(mod_revision))
  const [first] = kvs
  const swap = {
    compare: [{ key: first?.key, target: 'MOD', mod_revision: first?.mod_revision }],
    success: [{ request_put: { key: first?.key, value: encoded('new'), lease: ID } }],
  }
  expect(await postJson(decree.addresses, 'kv/txn', swap)).toMatchObject({ succeeded: true })
  const [changed] = ((await postJson(decree.addresses, 'kv/range', { key: first?.key })) as RangeResult).kvs
  expect(Number(changed?.mod_revision)).toBeGreaterThan(Math.max(...revisions))
  await etcdctl(decree, 'lease', 'revoke', lease)
  expect(((await postJson(decree.addresses, 'kv/range', ALL)) as RangeResult).kvs).toHaveLength(kvs.length - 3)
})
