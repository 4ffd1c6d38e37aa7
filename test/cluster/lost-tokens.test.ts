import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { ACCESS_KEY } from '../../node/access/index.ts'
import { keysOfModule } from '../../node/codec/modules.ts'
import { damageEntry } from '../../node/store/testing/damage.ts'
import { withCluster } from '../support/cluster.ts'
import { statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

it('an operator can replace access tokens and modules that a single node has lost', () =>
  withCluster(
    [],
    async (cluster) => {
      const [address = ''] = cluster.addresses
      const logged = (text: string) => waitFor(text, () => cluster.output(address).includes(text))
      const data = cluster.dataDirectory(address)
      const module = { name: 'bank', source: 'module bank; export program one(): int { return 1; }' }
      await administer(address).modules.deploy(module.source)
      await administer(address).tokens.add({ name: 'root', admin: true })
      const local = () =>
        administer({ servers: address, token: readFileSync(join(data, 'admin-token'), 'utf8').trim() })
      await local().backup(`${data}.gz`)
      await cluster.kill(address, 'SIGTERM')
      for (const key of [ACCESS_KEY, ...keysOfModule(module.name)]) await damageEntry(data, key, 'lose')
      cluster.start(address)
      await logged('no other node could supply a copy')
      // The node logs the damage before it opens its port.
      const unlessRefused = ({ message }: Error) => !message.includes('ECONNREFUSED') && message
      const outcome = await waitFor('the port', () => statusOf(address).then(() => 'served', unlessRefused))
      expect(outcome).toContain('access token')
      await local().tokens.add({ name: 'new', admin: true })
      await local().modules.remove(module.name)
      await waitFor('the faults to clear', async () => (await local().status()).healthy)
    },
    1,
  ))
