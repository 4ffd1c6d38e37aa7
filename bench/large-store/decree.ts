import { resolve } from 'node:path'
import { connect, type Database, type LoadEntries } from '../../client/index.ts'
import { ProcessCluster } from '../../test/support/cluster.ts'
import { leaderOf, statusOf } from '../../test/support/status.ts'
import { waitFor } from '../../test/support/wait.ts'
import { type NewNode, outputOf, type Store, WAIT_MS_MAX } from './store.ts'

const PATIENT = { timeoutMs: 120_000 }

/** Runs the servers and commands of a built checkout. Callers always use this checkout's library. */
export class DecreeStore implements Store {
  readonly nodes: ProcessCluster
  readonly #server: string
  readonly #client: string
  #connection: Database | undefined

  constructor(addresses: readonly string[], checkout: string) {
    // etcd does not rotate its leader either.
    this.nodes = new ProcessCluster(addresses, () => ({ prefix: [], options: ['--rotate', 'off'] }))
    this.#server = resolve(checkout, 'dist/node/main.js')
    this.#client = resolve(checkout, 'dist/client/main.js')
  }

  async start(backup?: string): Promise<void> {
    const { addresses } = this.nodes
    for (const address of addresses) this.nodes.start(address, { server: this.#server })
    await leaderOf(addresses)
    if (backup !== undefined) await this.command('restore', backup)
    await this.catchUp()
    this.#connection = await connect({ servers: addresses, ...PATIENT })
  }

  async catchUp(addresses = this.nodes.addresses): Promise<void> {
    const slots = () => Promise.all(addresses.map(async (address) => (await statusOf(address, false)).complete))
    const newest = Math.max(...(await waitFor('the status of all nodes', slots)))
    await waitFor('all nodes to catch up', async () => Math.min(...(await slots())) >= newest, WAIT_MS_MAX)
  }

  load(entries: LoadEntries): Promise<unknown> {
    return this.#db.load(entries, PATIENT)
  }

  put(key: string, value: string): Promise<unknown> {
    return this.#db.put(key, value, PATIENT)
  }

  async join({ listen, advertised }: NewNode): Promise<() => Promise<void>> {
    const { nodes } = this
    const nodeIps = [...nodes.addresses, advertised]
    nodes.start(advertised, { server: this.#server, nodeIps, options: ['--listen', listen] })
    await waitFor('the new node to listen', () => statusOf(listen, false))
    await this.command('member', 'add', advertised)
    await this.catchUp([...nodes.addresses, listen])
    return async () => {
      await nodes.kill(advertised)
      nodes.loseDisk(advertised)
      await this.command('member', 'remove', advertised)
    }
  }

  leader(): Promise<string> {
    return leaderOf(this.nodes.addresses)
  }

  startAgain(address: string): Promise<unknown> {
    this.nodes.start(address, { server: this.#server })
    return waitFor('the node to respond', () => statusOf(address, false), WAIT_MS_MAX)
  }

  backup(file: string): Promise<unknown> {
    return this.command('backup', file)
  }

  command(...args: string[]): Promise<string> {
    return outputOf(process.execPath, this.#client, '--server-ip', this.nodes.addresses.join(), ...args)
  }

  async stop(): Promise<void> {
    await Promise.all([this.#connection?.close(), this.nodes.stop()])
  }

  get #db(): Database {
    if (this.#connection === undefined) throw new Error('The cluster has not started.')
    return this.#connection
  }
}
