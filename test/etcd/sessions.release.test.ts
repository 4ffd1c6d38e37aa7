import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { EtcdNodes } from '../harness/systems/etcd.ts'
import { projectRoot, runCommand, stopOnError } from '../support/commands.ts'
import { type EtcdCluster, startEtcdCluster } from '../support/etcd-cluster.ts'
import { mask } from './mask.ts'
import { patronictlSession } from './patronictl.ts'

let etcd: EtcdNodes
let decree: EtcdCluster

async function startEtcd(): Promise<EtcdNodes> {
  const nodes = new EtcdNodes(await freeAddresses(3))
  for (const address of nodes.addresses) nodes.start(address)
  await stopOnError(nodes, () => nodes.leader())
  return nodes
}

beforeAll(async () => {
  ;[etcd, decree] = await Promise.all([startEtcd(), startEtcdCluster()])
})

afterAll(() => Promise.all([etcd?.stop(), decree?.nodes.stop()]))

/** The timeout is long because each client script starts up to 200 processes. */
const SCRIPT_MS_MAX = 100_000

/** Only the system Python can import Debian's packages. */
const PYTHON = '/usr/bin/python3'

test.each([
  ['bash', 'test/etcd/sessions/etcdctl.sh'],
  ['bash', 'test/etcd/sessions/services.sh'],
  [PYTHON, 'test/etcd/sessions/python3-etcd3.py'],
  [PYTHON, 'test/etcd/sessions/python3-etcd3gw.py'],
  [process.execPath, 'dist/test/etcd/sessions/npm-etcd3.js'],
])('%s %s prints the same output as with etcd', { timeout: 2 * SCRIPT_MS_MAX }, async (interpreter, script) => {
  const run = async (addresses: readonly string[]) => {
    await deleteAll(addresses)
    const command = [interpreter, join(projectRoot(), script), addresses.join()]
    const { status, stdout, stderr } = await runCommand(command, { msMax: SCRIPT_MS_MAX })
    return { status, stderr, output: mask(stdout) }
  }
  const [expected, actual] = await Promise.all([run(etcd.addresses), run(decree.addresses)])
  expect(expected).toEqual({ status: 0, stderr: '', output: expect.stringMatching(/\n# End\n$/) })
  expect(actual).toEqual(expected)
})

test('patronictl prints the same output as with etcd', { timeout: 2 * SCRIPT_MS_MAX }, async () => {
  const [expected, actual] = await Promise.all([patronictlSession(etcd.addresses), patronictlSession(decree.addresses)])
  expect(expected).toMatch(/server-2 \| ADDRESS \| Leader \| running \| 2 /)
  expect(actual).toBe(expected)
})

/** Deletes all keys, so that each client script starts with an empty store. */
async function deleteAll([address]: readonly string[]): Promise<void> {
  const range = { key: Buffer.of(0).toString('base64'), range_end: Buffer.of(0).toString('base64') }
  const response = await fetch(`http://${address}/v3/kv/deleterange`, { method: 'POST', body: JSON.stringify(range) })
  if (!response.ok) throw new Error(await response.text())
}
