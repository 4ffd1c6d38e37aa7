import { freeAddresses } from '../../proto/testing/addresses.ts'
import { hostOf } from '../../proto/transport/address.ts'
import { ProcessCluster } from './cluster.ts'
import { stopOnError } from './commands.ts'
import { waitFor } from './wait.ts'

/** Three nodes that serve the etcd API. */
export interface EtcdCluster {
  readonly nodes: ProcessCluster
  /** Each node's etcd API address. */
  readonly addresses: readonly string[]
}

/**
 * Starts three nodes that serve the etcd API. To add server options, pass an `optionsFor` callback, which is called
 * with the IP addresses of the nodes.
 */
export async function startEtcdCluster(
  optionsFor: (hosts: readonly string[]) => Promise<readonly string[]> = async () => [],
): Promise<EtcdCluster> {
  const own = await freeAddresses(3)
  // Use the same etcd port on all nodes, because the member list API assumes that the ports are identical.
  const addresses = own.map((address) => `${hostOf(address)}:2379`)
  const options = await optionsFor(own.map(hostOf))
  const nodes = new ProcessCluster(own, (address) => {
    return { prefix: [], options: ['--etcd', addresses[own.indexOf(address)] ?? '', ...options] }
  })
  for (const address of own) nodes.start(address)
  const has = (text: string) => (address: string) => nodes.output(address).includes(text)
  const isReady = () => own.some(has('leading')) && own.every(has("serving etcd's clients"))
  await stopOnError(nodes, () => waitFor("etcd's API", isReady, 60_000))
  return { nodes, addresses }
}
