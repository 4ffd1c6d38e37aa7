import { execFile } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { unpackServer } from '../released/released.ts'
import { ProcessCluster, STABLE_LEADER_OPTIONS } from '../support/cluster.ts'
import { CLIENT } from '../support/commands.ts'
import { waitFor } from '../support/wait.ts'

it('`compact` fails at a node that runs 0.8.0, and lists the nodes that it has not compacted', async () => {
  const addresses = await freeAddresses(3)
  const [old = '', ...current] = addresses
  await using cluster = new ProcessCluster(addresses, () => ({ prefix: [], options: STABLE_LEADER_OPTIONS }))
  const directory = join(cluster.directory, 'released')
  mkdirSync(directory)
  cluster.start(old, { server: unpackServer('0.8.0', directory) })
  for (const address of current) cluster.start(address)
  const client = (...words: string[]) =>
    promisify(execFile)(process.execPath, [CLIENT, '--server-ip', addresses.join(), ...words])
  for (const address of [old, ...current.slice(1)])
    await waitFor('all members', () => client('ready-to-stop', address).then(() => true))

  const failure = await client('compact').then(
    () => expect.fail('the command exited with 0'),
    ({ stdout, stderr }: { stdout: string; stderr: string }) => ({ stdout, stderr }),
  )
  expect(failure.stderr).toContain(`${old} runs version 0.8.0, which cannot compact its data file. Upgrade it first.`)
  const [, remaining = ''] = failure.stderr.split('Not compacted: ')
  expect(remaining).toContain(old)
  for (const address of addresses) expect(remaining.includes(address)).toBe(!failure.stdout.includes(`${address}: `))
}, 120_000)
