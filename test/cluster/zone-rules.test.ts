import { expect, test } from 'vitest'
import { runClient } from '../../client/testing/run-client.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster, STABLE_LEADER_OPTIONS } from '../support/cluster.ts'
import { leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const CURRENT = `${new Date().getUTCFullYear()}a`

/** Makes a node's Node.js report another version of the rules. */
function reporting(version: string): readonly string[] {
  const script = `Object.defineProperty(process.versions, 'tz', { value: '${version}' })`
  return ['env', `NODE_OPTIONS=--import=data:text/javascript,${encodeURIComponent(script)}`]
}

test('mixed and old time zone rules are reported from their first use until they are updated', async () => {
  const addresses = await freeAddresses(3)
  const [old = '', other = ''] = addresses
  const versions = new Map([[old, '2022g']])
  await using cluster = new ProcessCluster(addresses, (address) => ({
    prefix: reporting(versions.get(address) ?? CURRENT),
    options: STABLE_LEADER_OPTIONS,
  }))
  for (const address of addresses) cluster.start(address)
  await leaderOf(addresses)
  const client = async (args: readonly string[], input = '') =>
    (await runClient(['--server-ip', addresses.join(), '--timeout', '60s', '--json', ...args], input)).stdout
  const logged = (address: string, line: string) => waitFor(line, () => cluster.output(address).includes(line))

  expect(await client(['-e', 'return date(0, "UTC");'])).toContain('committed')
  expect(await client(['status'])).toContain('"zoneRules":"2022g"')
  expect(await client(['doctor'])).not.toContain('zone-rules')
  expect(cluster.output(old)).not.toContain('time zone')

  await client(['-e', 'return date(0, "America/Vancouver");'])
  expect(await client(['doctor'])).toContain('zone-rules-differ')

  // A deployment also alerts the followers, which run no programs.
  await client(['deploy', '-'], 'module m; export program f(): string { return date(0, "America/Vancouver"); }')
  await logged(old, 'the time zone rules 2022g are more than a year old')
  await logged(other, `the time zone rules differ: ${CURRENT} here, and 2022g on ${old}`)

  await cluster.kill(old, 'SIGTERM')
  versions.clear()
  cluster.start(old)
  await leaderOf(addresses)
  expect(await client(['doctor'])).not.toContain('zone-rules')
  expect(cluster.output(other).match(/time zone rules/g)).toHaveLength(1)
})
