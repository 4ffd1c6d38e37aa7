import { rmSync } from 'node:fs'
import { PutRequest, TxnRequest } from '../../proto/gen/etcd.ts'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { encoded } from '../../proto/wire/encode.ts'
import { closedLoop } from '../../test/harness/callers/closed-loop.ts'
import { EtcdNodes, statusOf } from '../../test/harness/systems/etcd.ts'
import { GrpcConnection } from '../../test/harness/systems/grpc-connection.ts'
import { waitFor } from '../../test/support/wait.ts'
import { type NewNode, outputOf, type Store, WAIT_MS_MAX } from './store.ts'

/** etcd's default limit on the operations in a transaction. */
const BATCH_KEYS = 128
const CONNECTIONS = 4
const PUT = PutRequest.fromJSON({})

const putOf = (key: string, value: string) => ({ ...PUT, key: Buffer.from(key), value: Buffer.from(value) })

/** Runs etcd and etcdctl. Callers connect to the leader. */
export class EtcdStore implements Store {
  readonly nodes: EtcdNodes
  #connections: readonly GrpcConnection[] = []
  #calls = 0

  constructor(addresses: readonly string[]) {
    this.nodes = new EtcdNodes(addresses)
  }

  async start(backup?: string): Promise<void> {
    const { nodes } = this
    if (backup !== undefined) {
      for (const address of nodes.addresses) {
        const flags = Object.entries(nodes.identityOf(address)).map(([name, value]) => `--${name}=${value}`)
        await this.#etcdctl('snapshot', 'restore', backup, ...flags)
      }
    }
    for (const address of nodes.addresses) nodes.start(address)
    await this.catchUp()
    const leader = await nodes.leader()
    this.#connections = await Promise.all(Array.from({ length: CONNECTIONS }, () => GrpcConnection.open(leader)))
  }

  async catchUp(addresses = this.nodes.addresses): Promise<void> {
    const revisions = async () => (await Promise.all(addresses.map(statusOf))).map(({ header }) => +header.revision)
    const newest = Math.max(...(await waitFor('the status of all members', revisions, WAIT_MS_MAX)))
    await waitFor('all members to catch up', async () => Math.min(...(await revisions())) >= newest, WAIT_MS_MAX)
  }

  load(entries: Iterable<readonly [string, string]>): Promise<void> {
    const remaining = entries[Symbol.iterator]()
    return closedLoop(4 * CONNECTIONS, async () => {
      const success: TxnRequest['success'][number][] = []
      while (success.length < BATCH_KEYS) {
        const next = remaining.next()
        if (next.done) break
        success.push({ request: { $case: 'requestPut', value: putOf(...next.value) } })
      }
      const request = encoded(TxnRequest, { compare: [], success, failure: [] })
      await waitFor('etcd to be filled', () => this.#call('Txn', request))
      return success.length === BATCH_KEYS
    })
  }

  put(key: string, value: string): Promise<unknown> {
    return this.#call('Put', encoded(PutRequest, putOf(key, value)))
  }

  async join({ listen, advertised }: NewNode): Promise<() => Promise<void>> {
    const { nodes } = this
    const address = await freeAddress()
    const url = `http://${advertised}`
    const added = await this.#changeMembers('add', 'new', `--peer-urls=${url}`)
    nodes.start(address, {
      name: 'new',
      'listen-peer-urls': `http://${listen}`,
      'initial-advertise-peer-urls': url,
      'initial-cluster': `${nodes.identityOf(address)['initial-cluster']},new=${url}`,
      'initial-cluster-state': 'existing',
    })
    await this.catchUp([...nodes.addresses, address])
    return async () => {
      await nodes.kill(address)
      rmSync(nodes.dataDirectory(address), { recursive: true })
      await this.#changeMembers('remove', /Member +(\w+) added/.exec(added)?.[1] ?? '')
    }
  }

  leader(): Promise<string> {
    return this.nodes.leader()
  }

  startAgain(address: string): Promise<unknown> {
    this.nodes.start(address)
    return waitFor('the member to respond', () => statusOf(address), WAIT_MS_MAX)
  }

  backup(file: string): Promise<unknown> {
    return this.#etcdctl('snapshot', 'save', file)
  }

  stop(): Promise<void> {
    for (const connection of this.#connections) connection.close()
    return this.nodes.stop()
  }

  /** Retries, because etcd rejects a change until its members have been connected for five seconds. */
  #changeMembers(...args: string[]): Promise<string> {
    return waitFor('etcd to change its members', () => this.#etcdctl('member', ...args))
  }

  #etcdctl(...args: string[]): Promise<string> {
    return outputOf('etcdctl', `--endpoints=${this.nodes.addresses[0]}`, ...args)
  }

  #call(method: string, request: Uint8Array): Promise<unknown> {
    const connection = this.#connections[this.#calls++ % CONNECTIONS]
    if (connection === undefined) throw new Error('The cluster has not started.')
    return connection.call(`/etcdserverpb.KV/${method}`, request)
  }
}
