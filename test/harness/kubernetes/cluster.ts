import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freeAddresses } from '../../../proto/testing/addresses.ts'
import { hostOf, portOf } from '../../../proto/transport/address.ts'
import { TestAuthority } from '../../support/certificates.ts'
import { Processes } from '../../support/cluster.ts'
import { stopOnError } from '../../support/commands.ts'
import { waitFor } from '../../support/wait.ts'
import { KubeClient } from './client.ts'
import { findKubernetes } from './programs.ts'
import { Store, type StoreOptions } from './store.ts'

export interface KubernetesOptions extends StoreOptions {
  /** The number of API servers. Defaults to 1. */
  readonly apiServers?: number
  /** Whether to start kube-controller-manager. Default false. */
  readonly controllers?: boolean
}

const READY_MS_MAX = 180_000
/** The harness identifies processes by address. The controller manager has no address, so we use this name instead. */
const CONTROLLERS = 'controller-manager'

/** A Kubernetes control plane on loopback addresses. It has no kubelets, so no pod ever runs. */
export class Kubernetes extends Processes {
  readonly store: Store
  /** One client for each API server. */
  readonly clients: KubeClient[] = []

  /** Resolves when all API servers are ready. */
  static async start(options: KubernetesOptions): Promise<Kubernetes> {
    const programs = await findKubernetes()
    const addresses = await freeAddresses(options.apiServers ?? 1)
    const cluster = new Kubernetes(addresses, await Store.start(options))
    await stopOnError(cluster, () => cluster.unlessDied(cluster.#start(programs, options.controllers ?? false)))
    return cluster
  }

  private constructor(addresses: readonly string[], store: Store) {
    super(addresses)
    this.store = store
  }

  /** Returns the client of the API server at index `number`. The index wraps around after the last server. */
  client(number = 0): KubeClient {
    const client = this.clients[number % this.clients.length]
    if (client === undefined) throw new Error('no API server has been started')
    return client
  }

  /** Waits for `work`, but rejects as soon as a Kubernetes process or one of the store's nodes exits unexpectedly. */
  unlessDied<T>(work: Promise<T>): Promise<T> {
    return Promise.race([work, this.died, this.store.nodes.died])
  }

  /** Writes the output of each process to a file in the directory. */
  saveLogs(directory: string): void {
    const save = (name: string, text: string) => writeFileSync(join(directory, `${name}.log`), text)
    const { nodes } = this.store
    for (const [n, address] of nodes.addresses.entries()) save(`node-${n + 1}`, nodes.output(address))
    for (const [n, address] of this.addresses.entries()) save(`apiserver-${n + 1}`, this.output(address))
    save(CONTROLLERS, this.output(CONTROLLERS))
  }

  override async stop(): Promise<void> {
    for (const client of this.clients) client.close()
    await super.stop()
    await this.store.stop()
  }

  async #start(programs: string, controllers: boolean): Promise<void> {
    const authority = await TestAuthority.create(this.directory, 'ca')
    const serving = await authority.certify('apiserver', { type: 'node', hosts: this.addresses.map(hostOf) })
    const token = randomUUID()
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
    const accountsKey = this.#write('accounts.pem', String(privateKey.export({ type: 'sec1', format: 'pem' })))
    const tokens = this.#write('tokens.csv', `${token},admin,1,system:masters\n`)
    const { nodes, clientFiles } = this.store
    const firstUrl = `https://${this.addresses[0]}`
    for (const address of this.addresses) {
      this.#run(address, join(programs, 'kube-apiserver'), {
        'etcd-servers': nodes.addresses.map((node) => this.store.urlOf(node)).join(),
        ...(clientFiles && {
          'etcd-cafile': clientFiles.ca,
          'etcd-certfile': clientFiles.cert,
          'etcd-keyfile': clientFiles.key,
        }),
        // Compact more often than the default, so that short runs include compactions.
        'etcd-compaction-interval': '1m',
        'bind-address': hostOf(address),
        'advertise-address': hostOf(address),
        'secure-port': String(portOf(address)),
        // Stop the API server from publishing its own address as an endpoint, because Kubernetes endpoints cannot have
        // loopback addresses.
        'endpoint-reconciler-type': 'none',
        // This range need not be routable, because no traffic is ever sent to a service IP address.
        'service-cluster-ip-range': '10.96.0.0/24',
        // By default, events expire after an hour, which the writers of a long run would take for lost writes.
        'event-ttl': '24h',
        'tls-cert-file': serving.cert,
        'tls-private-key-file': serving.key,
        'token-auth-file': tokens,
        'authorization-mode': 'RBAC',
        'service-account-issuer': firstUrl,
        'service-account-key-file': accountsKey,
        'service-account-signing-key-file': accountsKey,
      })
      const client = new KubeClient(`https://${address}`, readFileSync(serving.ca), token)
      this.clients.push(client)
      // Start the servers sequentially, because the first one creates the initial objects.
      const isReady = async () => this.pid(address) === undefined || (await client.text('/readyz')) === 'ok'
      await waitFor(`kube-apiserver at ${address}`, isReady, READY_MS_MAX)
    }
    if (!controllers) return
    const kubeconfig = {
      clusters: [{ name: 'test', cluster: { server: firstUrl, 'certificate-authority': serving.ca } }],
      users: [{ name: 'test', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    }
    this.#run(CONTROLLERS, join(programs, 'kube-controller-manager'), {
      kubeconfig: this.#write('kubeconfig', JSON.stringify(kubeconfig)),
      'secure-port': '0',
      // With leader election enabled, the controller manager would exit if the store were unavailable for ten seconds.
      'leader-elect': 'false',
      'service-account-private-key-file': accountsKey,
      // Override the default, so that the controller manager does not create a system directory.
      'flex-volume-plugin-dir': join(this.directory, 'volume-plugins'),
    })
    const account = () => this.client().send('GET', '/api/v1/namespaces/default/serviceaccounts/default')
    await waitFor('kube-controller-manager', account, READY_MS_MAX)
  }

  #run(address: string, program: string, flags: Readonly<Record<string, string>>): void {
    this.run(address, [program, ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`)])
  }

  #write(name: string, text: string): string {
    const path = join(this.directory, name)
    writeFileSync(path, text)
    return path
  }
}
