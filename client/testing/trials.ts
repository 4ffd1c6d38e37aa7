import type { Database } from '../database.ts'
import { startCluster } from '../local.ts'
import { join, serve } from './connections.ts'
import { Store } from './store.ts'

/**
 * A test scenario that calls the client library and checks the results. Each run gets a unique `name` to use in its
 * keys.
 */
export type Trial = (db: Database, name: string) => Promise<unknown>

/** Runs the trial on a server that executes programs but drops half of the responses. Call `closeAll` afterwards. */
export async function withLostResponses(trial: Trial): Promise<void> {
  const store = new Store()
  const db = await join(await serve(store.handleWithLostResponses))
  for (let round = 0; round < 3; round += 1) await trial(db, `lost ${round}`)
}

/** Runs the trials in concurrent loops. Kills the leader twice while they are running. */
export async function withNewLeader(trials: readonly Trial[]): Promise<void> {
  await using cluster = await startCluster()
  await using db = await cluster.connect()
  let hasNewLeader = false
  const loops = trials.map(async (trial, index) => {
    // Run one more full round after the leader change.
    for (let round = 0, isLast = false; !isLast; round += 1) {
      isLast = hasNewLeader
      await trial(db, `${index} ${round}`)
    }
  })
  const change = async () => {
    for (let kills = 0; kills < 2; kills += 1) {
      const leader = await cluster.leader()
      await leader.kill()
      await cluster.leader()
      await leader.restart()
    }
    hasNewLeader = true
  }
  await Promise.all([change(), ...loops])
}
