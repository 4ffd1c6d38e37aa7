import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from './cluster.ts'
import { stopOnError } from './commands.ts'
import { DURABLE, RedisServer } from './redis-server.ts'
import { leaderOf } from './status.ts'

/** Three Decree processes, each with a dedicated Redis server. */
export interface RedisCluster {
  readonly nodes: ProcessCluster
  /** Each node's Redis server, keyed by node address. */
  readonly databases: ReadonlyMap<string, RedisServer>
  /** Stops all processes and deletes the data. */
  stop(): Promise<void>
}

/** Starts all nodes and waits for a leader. Each Redis server is configured with `settings`. */
export async function startRedisCluster(
  options: readonly string[] = [],
  settings: Readonly<Record<string, string>> = DURABLE,
): Promise<RedisCluster> {
  const addresses = await freeAddresses(3)
  const databases = new Map<string, RedisServer>()
  const nodes = new ProcessCluster(addresses, (address) => {
    const store = databases.get(address)?.url
    if (store === undefined) throw new Error(`${address} has no Redis`)
    return { prefix: [], options, store }
  })
  const stop = async (): Promise<void> => {
    await nodes.stop()
    await Promise.all([...databases.values()].map((database) => database.remove()))
  }
  await stopOnError({ stop }, async () => {
    await Promise.all(addresses.map(async (address) => databases.set(address, await RedisServer.start(settings))))
    for (const address of addresses) nodes.start(address)
    await leaderOf(addresses)
  })
  return { nodes, databases, stop }
}
