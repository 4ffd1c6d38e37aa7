import { expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { RELEASED, unpackServer } from '../released/released.ts'
import { Processes } from '../support/cluster.ts'
import { SERVER } from '../support/commands.ts'
import { connect } from '../support/patience.ts'
import { leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

class MixedCluster extends Processes {
  start(address: string, server: string, options: readonly string[]): void {
    const own = ['--my-ip', address, '--node-ips', ...this.addresses, '--data-dir', this.dataDirectory(address)]
    this.run(address, [process.execPath, server, ...own, '--rotate', '500ms', ...options])
  }
}

const WITHOUT_DRY_RUNS = RELEASED.slice(0, RELEASED.indexOf('0.3.0'))

it.each(WITHOUT_DRY_RUNS)(
  'a dry run never commits, whether a node of release %s leads or forwards',
  async (version) => {
    await using cluster = new MixedCluster(await freeAddresses(2))
    const [old = '', current = ''] = cluster.addresses
    cluster.start(old, unpackServer(version, cluster.directory), version === '0.1.0' ? [] : ['--forward'])
    cluster.start(current, SERVER, ['--forward'])
    await leaderOf(cluster.addresses)
    for (const servers of cluster.addresses) {
      await using db = await connect({ servers })
      const outcomes = new Set<string>()
      await waitFor('both nodes to lead', async () => {
        const tried = db.run('put "k" 1;', {}, { dryRun: true, timeoutMs: 30_000 })
        return (
          outcomes.add(
            await tried.then(
              ({ writes }) => `${writes.length} write`,
              ({ code }) => code,
            ),
          ).size > 1
        )
      })
      expect([...outcomes].sort()).toEqual(['1 write', 'version_mismatch'])
      expect(await db.get('k')).toBeNull()
    }
  },
)
