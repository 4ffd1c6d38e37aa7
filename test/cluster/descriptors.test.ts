import { connect as connectHttp2 } from 'node:http2'
import { expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { CLIENT, run } from '../support/commands.ts'
import { connect } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'

/** A file descriptor limit low enough for idle clients to exhaust. */
const LIMITED = ['sh', '-c', 'ulimit -n 80; exec "$0" "$@"']
const IDLE = 120
/** Enough writes to fill one journal segment, so that the node must open another file. */
const WRITES = 40
const VALUE = 'x'.repeat(500_000)

it('a node keeps writing when idle clients exhaust its connection limit, and tells rejected clients why', async () => {
  const addresses = await freeAddresses(1)
  const [address = ''] = addresses
  const cluster = new ProcessCluster(addresses, () => ({ prefix: LIMITED, options: [] }))
  try {
    cluster.start(address)
    const db = await connect({ servers: address })
    // The node would close a socket that sends nothing after 10 s, which the writes can outlast.
    const idle = Array.from({ length: IDLE }, () => connectHttp2(`http://${address}`).on('error', () => undefined))
    await waitFor('clients to be refused', () =>
      cluster.output(address).includes('connection limit reached; rejecting new clients'),
    )
    for (let n = 0; n < WRITES; n += 1) await db.put(`k${n % 10}`, VALUE)
    const ask = () => run(CLIENT, ['--server-ip', address, '--timeout', '3s', '-e', 'get "k0";'])
    const refused = await ask()
    expect(refused.status).toBe(1)
    expect(refused.stderr).toContain('the maximum that its limit on open files allows')
    for (const socket of idle) socket.destroy()
    await waitFor('a new client to be accepted', async () => (await ask()).status === 0)
    expect(cluster.strays).toEqual([])
    await db.close()
  } finally {
    await cluster.stop()
  }
})
