// The metrics for the losses that `doctor` reports. audit.release.test.ts covers the audit log's metric.
import { rmSync, writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { waitFor } from '../support/wait.ts'

it('a node reports deleted files, even without a data directory, and a start without its data', async () => {
  const [metrics = '', ...addresses] = await freeAddresses(4)
  const [node = ''] = addresses
  await using cluster = new ProcessCluster(addresses, (address) => ({
    prefix: [],
    options: address === node ? ['--metrics', metrics] : [],
  }))
  const raised = async () => {
    const text = await (await fetch(`http://${metrics}/metrics`)).text()
    return text.match(/(?<=^decree_data_)(missing|files_deleted|unsaved)(?= 1$)/gm)?.join() ?? ''
  }
  const expectRaised = (names: string) => waitFor(names, async () => (await raised()) === names)
  for (const address of addresses) cluster.start(address)
  await waitFor('the node', async () => (await fetch(`http://${metrics}/readyz`)).ok)
  expect(await raised()).toBe('')

  // A file in the directory's place keeps the node from saving its data.
  const directory = cluster.dataDirectory(node)
  cluster.signal(node, 'SIGSTOP')
  rmSync(directory, { recursive: true })
  writeFileSync(directory, '')
  cluster.signal(node, 'SIGCONT')
  await expectRaised('files_deleted,unsaved')
  rmSync(directory)
  await expectRaised('files_deleted')

  await cluster.kill(node)
  rmSync(directory, { recursive: true })
  cluster.start(node)
  await expectRaised('missing')
}, 120_000)
