import type { DecreeError } from '../errors.ts'
import type { Ending } from '../session/channel.ts'
import type { Connection } from '../session/connection.ts'
import type { Stream } from '../session/stream.ts'

/** Chooses which server to use for watches. */
export function createServerPicker(connection: Pick<Connection, 'routes'>) {
  /** The servers that have failed since a watch stream was last established. */
  const tried = new Set<Stream>()
  /** The servers found to be incompatible, each with its last error. */
  const rejections = new Map<Stream, DecreeError>()
  return {
    /**
     * Picks a server for the watch stream. The first choice is the client's preferred ("home") server, which is assumed
     * to be the nearest. The second choice is a random follower, because followers are less busy than the leader.
     * Failed servers are skipped until every server has failed.
     */
    next(): Stream {
      const { all, home, leader, isLeaderKnown } = connection.routes
      if (all.every((server) => tried.has(server))) tried.clear()
      const fresh = all.filter((server) => !tried.has(server))
      if (home !== undefined && fresh.includes(home)) return home
      const followers = fresh.filter((server) => !isLeaderKnown || server !== leader)
      const healthy = followers.filter(({ lastError }) => lastError === undefined)
      const [choice = leader] = [healthy, followers, fresh].filter(({ length }) => length > 0).map(pickRandom)
      return choice
    },

    served(): void {
      tried.clear()
      rejections.clear()
    },

    /** Records that a server has failed. Returns an error if all known servers are incompatible. */
    lost(server: Stream, { error, fatal }: Ending): DecreeError | undefined {
      tried.add(server)
      if (fatal) rejections.set(server, error)
      else rejections.delete(server)
      const { all } = connection.routes
      if (!all.every((one) => rejections.has(one))) return undefined
      rejections.clear()
      return error
    },
  }
}

function pickRandom(servers: readonly Stream[]): Stream | undefined {
  return servers[Math.floor(Math.random() * servers.length)]
}
