import { expect, onTestFinished, vi } from 'vitest'
import { createMemoryNetwork, type Network } from '../../node/runtime/local.ts'
import type { Database } from '../database.ts'
import { LIMITS } from '../limits.ts'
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

/** Returns an in-memory network, and a function that waits for a message containing `text` and returns its sender. */
function observedNetwork() {
  const memory = createMemoryNetwork()
  let awaited: { text: string; resolve: (sender: string) => void } | undefined
  const network: Network = {
    async connect(address, events) {
      const link = await memory.connect(address, events)
      return {
        send(to, bytes, traffic) {
          link.send(to, bytes, traffic)
          if (awaited !== undefined && Buffer.from(bytes).includes(awaited.text)) awaited.resolve(address)
        },
        close: () => link.close(),
      }
    },
  }
  return { network, senderOf: (text: string) => new Promise<string>((resolve) => (awaited = { text, resolve })) }
}

/**
 * Runs the trials in concurrent loops, and kills the leader twice. Each leader dies just after proposing a batch, so the
 * client retries writes that the next leader must not execute again.
 */
export async function withNewLeader(trials: readonly Trial[]): Promise<void> {
  // The trials check results, not latency. On a busy machine, two elections can outlast the default call timeout.
  const timeoutMs = 50_000
  const defaults: { timeoutMs: number } = LIMITS
  const timeout = vi.spyOn(defaults, 'timeoutMs', 'get').mockReturnValue(timeoutMs)
  onTestFinished(() => timeout.mockRestore())
  const { network, senderOf } = observedNetwork()
  await using cluster = await startCluster({ network, timeoutMs })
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
      const key = `interrupted write ${kills}`
      const killing = senderOf(key).then(async (sender) => {
        const node = cluster.nodes.find(({ address }) => address === sender)!
        await node.kill()
        return node
      })
      const [leader] = await Promise.all([killing, db.run('put $key (get $key ?? 0) + 1;', { key })])
      expect(await db.get(key)).toBe(1)
      await leader.restart()
    }
    hasNewLeader = true
  }
  await Promise.all([change(), ...loops])
}
