import { readFileSync } from 'node:fs'
import { get as getHttp, type IncomingMessage } from 'node:http'
import { get as getHttps } from 'node:https'
import { freeAddresses } from '../../../proto/testing/addresses.ts'
import { hostOf } from '../../../proto/transport/address.ts'
import { type CertificateFiles, TestAuthority } from '../../support/certificates.ts'
import { ProcessCluster, type Processes } from '../../support/cluster.ts'
import { stopOnError } from '../../support/commands.ts'
import { waitFor } from '../../support/wait.ts'
import { between, type Heal } from '../network/network.ts'
import { ProxyNetwork } from '../network/proxied.ts'
import { EtcdNodes } from '../systems/etcd.ts'

export const STORES = ['decree', 'etcd'] as const

export interface StoreOptions {
  readonly store: (typeof STORES)[number]
  /** Whether the store uses TLS and requires client certificates. Default false. */
  readonly tls?: boolean
  /** Whether to route traffic between nodes through proxies. `Store.isolate` requires this. Default false. */
  readonly proxies?: boolean
}

const NODES = 3
const HEALTHY_MS_MAX = 90_000

/** A three-node Decree or etcd cluster that serves the etcd API on loopback addresses. */
export class Store {
  /** The node processes. All methods of this class identify a node by its address in `nodes.addresses`. */
  readonly nodes: Processes
  /** The certificate files for clients, or null if the store does not use TLS. */
  clientFiles: CertificateFiles | null = null
  readonly #network: ProxyNetwork | null
  #nodeFiles: CertificateFiles | null = null

  /** Resolves when all nodes are healthy. */
  static async start({ store, tls = false, proxies = false }: StoreOptions): Promise<Store> {
    const network = proxies ? await ProxyNetwork.open(NODES) : null
    const addresses = network?.addresses ?? (await freeAddresses(NODES))
    const nodes =
      store === 'etcd' ? new EtcdNodes(addresses) : new ProcessCluster(addresses, () => ({ prefix: [], options: [] }))
    const started = new Store(nodes, network)
    await stopOnError(started, async () => {
      if (tls) {
        const authority = await TestAuthority.create(nodes.directory, 'ca')
        started.#nodeFiles = await authority.certify('node', { type: 'node', hosts: addresses.map(hostOf) })
        started.clientFiles = await authority.certify('client', { type: 'client', name: 'kube-apiserver' })
      }
      for (const address of addresses) started.startNode(address)
      await started.healthy()
    })
    return started
  }

  private constructor(nodes: Processes, network: ProxyNetwork | null) {
    this.nodes = nodes
    this.#network = network
  }

  /** Returns the URL at which a node serves the etcd API. */
  urlOf(address: string): string {
    return `${this.#nodeFiles === null ? 'http' : 'https'}://${hostOf(address)}:2379`
  }

  startNode(address: string): void {
    const { nodes } = this
    const files = this.#nodeFiles
    const url = this.urlOf(address)
    const [, listening = address] = this.#network?.launch(address).options ?? []
    if (nodes instanceof ProcessCluster) {
      const tls = files === null ? [] : ['--tls-ca', files.ca, '--tls-cert', files.cert, '--tls-key', files.key]
      nodes.start(address, { options: ['--etcd', new URL(url).host, '--listen', listening, ...tls] })
    } else if (nodes instanceof EtcdNodes) {
      nodes.start(address, {
        'listen-client-urls': url,
        'advertise-client-urls': url,
        'listen-peer-urls': `http://${listening}`,
        'initial-advertise-peer-urls': `http://${address}`,
        'initial-cluster': nodes.addresses.map((each) => `${hostOf(each)}=http://${each}`).join(),
        ...(files && { 'trusted-ca-file': files.ca, 'cert-file': files.cert, 'key-file': files.key }),
      })
    }
    const pid = nodes.pid(address)
    if (pid !== undefined) this.#network?.started(address, pid)
  }

  /** Cuts a node off from the other nodes. Its clients still reach it. */
  isolate(address: string): Heal {
    if (this.#network === null) throw new Error('a node can be isolated only in a store with proxies')
    return this.#network.impose(between([address], this.nodes.addresses), { type: 'cut' })
  }

  /** Resolves when `/health` succeeds on all nodes. */
  async healthy(): Promise<void> {
    for (const address of this.nodes.addresses) {
      await waitFor(`${address} to be healthy`, () => this.#isHealthy(address), HEALTHY_MS_MAX)
    }
  }

  async stop(): Promise<void> {
    await this.nodes.stop()
    await this.#network?.close()
  }

  async #isHealthy(address: string): Promise<boolean> {
    const files = this.clientFiles
    const tls = files && { ca: readFileSync(files.ca), cert: readFileSync(files.cert), key: readFileSync(files.key) }
    const options = { ...tls, agent: false, signal: AbortSignal.timeout(10_000) }
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const get = tls === null ? getHttp : getHttps
      get(`${this.urlOf(address)}/health`, options, resolve).on('error', reject)
    })
    return response.resume().statusCode === 200
  }
}
