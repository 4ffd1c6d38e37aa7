import { spawnSync } from 'node:child_process'
import { stopOnError } from '../../support/commands.ts'
import { RedisServer } from '../../support/redis-server.ts'
import { waitFor } from '../../support/wait.ts'
import { REDIS_SETTINGS } from './decree.ts'
import { runningPid, type System } from './system.ts'

/** Returns the version of Redis, or null if it is not installed. */
export function redisVersion(): string | null {
  const { status, stdout } = spawnSync('redis-server', ['--version'], { encoding: 'utf8' })
  return status === 0 ? (/v=(\S+)/.exec(stdout)?.[1] ?? 'of unknown version') : null
}

/**
 * Starts a Redis server, optionally with a replica. Each server syncs its append-only file before it responds to a
 * client.
 */
export async function startRedis(version: string, hasReplica: boolean): Promise<System> {
  const servers = [await RedisServer.start(REDIS_SETTINGS)]
  const [primary] = servers as [RedisServer]
  const stop = async (): Promise<void> => {
    await Promise.all(servers.map((server) => server.remove()))
  }
  if (hasReplica) {
    await stopOnError({ stop }, async () => {
      servers.push(await RedisServer.start({ ...REDIS_SETTINGS, replicaof: `${primary.host} ${primary.port}` }))
      const isOnline = async () => String(await primary.command('INFO', 'replication')).includes('state=online')
      await waitFor('the Redis replica', isOnline)
    })
  }
  const what = hasReplica ? 'two nodes, WAIT 1: on one disk, and received by a replica' : 'one node, on its one disk'
  return {
    title: `Redis ${version}: ${what} before responding`,
    addresses: [`${primary.host}:${primary.port}`],
    processes: () => servers.map(({ pid }) => runningPid(pid)),
    // Progress is measured in consensus log slots, which Redis does not have.
    progress: async () => null,
    stop,
  }
}
