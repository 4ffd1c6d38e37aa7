import { credentials } from '@grpc/grpc-js'
import { administer } from '../../client/admin.ts'
import { connect, key } from '../../client/index.ts'
import { encodeProgram } from '../../client/program/program.ts'
import { StoreClient, type WatchBegin, type WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { LIVE_PREFIX } from '../../proto/wire/entries-format.ts'
import { ProcessCluster } from '../../test/support/cluster.ts'
import { SERVER } from '../../test/support/commands.ts'
import { leaderOf, statusOf } from '../../test/support/status.ts'
import { waitFor } from '../../test/support/wait.ts'
import type { Stage } from '../stage.ts'
import { liveBytes, WITH_PROBE } from '../watch/memory.ts'

export const RECORDS_PER_LIST = 5
const MODULE = `module lists;
key item("item", id: int): {list: int};
index byList of item(list, id);
export program show(list: int) { return [get "hot", scan byList(list) limit ${RECORDS_PER_LIST}]; }`
const PATIENT = { timeoutMs: 120_000 }

export type Deployment = Awaited<ReturnType<typeof deploy>>

/** Starts three nodes that hold `lists` lists. One follower serves all subscriptions. */
export async function deploy(stage: Stage, lists: number, server = SERVER) {
  const addresses = await freeAddresses(6)
  const servers = addresses.slice(0, 3)
  const metricsOf = (node: string) => addresses[3 + servers.indexOf(node)] ?? ''
  const nodes = new ProcessCluster(servers, (node) => ({
    prefix: WITH_PROBE,
    options: ['--rotate', 'off', '--metrics', metricsOf(node)],
  }))
  await stage.withCleanup(Promise.resolve(nodes), () => nodes.stop())
  for (const node of servers) nodes.start(node, { server })
  await Promise.race([leaderOf(servers), nodes.died])
  const connecting = connect({ servers, callTimeoutMs: PATIENT.timeoutMs, ...PATIENT })
  const db = await stage.withCleanup(connecting, (opened) => opened.close())
  await administer(servers).modules.deploy(MODULE, PATIENT)
  await db.load(
    Array.from({ length: lists * RECORDS_PER_LIST }, (_, id) => [key('item', id), { list: id % lists }] as const),
  )
  const leader = await leaderOf(servers)
  const follower = servers.find((node) => node !== leader) ?? leader
  const client = new StoreClient(follower, credentials.createInsecure())
  await stage.withCleanup(Promise.resolve(client), async () => client.close())

  const metric = async (name: string): Promise<number> => {
    const text = await (await fetch(`http://${metricsOf(follower)}/metrics`)).text()
    return Number(new RegExp(`^decree_${name} (.+)$`, 'm').exec(text)?.[1])
  }

  /** Waits for the first batch of each watch. Returns a function that closes them, and throws if any has failed. */
  const open = async (begin: WatchBegin[]): Promise<() => void> => {
    const call = client.watch()
    const waiting = new Set(begin.map(({ id }) => id))
    let failure: Error | undefined
    await new Promise<void>((resolve, reject) => {
      const fail = (error: Error) => {
        failure = error
        reject(error)
      }
      call.on('error', fail).on('data', ({ batches }: WatchResponse) => {
        for (const { watch, also, result } of batches) {
          if (result?.kind?.$case !== 'failed') for (const id of [watch, ...also]) waiting.delete(id)
          else if (result.kind.value.code !== 'timeout') fail(new Error(result.kind.value.message))
        }
        if (waiting.size === 0) resolve()
      })
      call.write({ begin, end: [] })
    })
    return () => {
      if (failure !== undefined) throw failure
      call.cancel()
    }
  }

  return {
    db,
    stop: () => db.close().then(() => nodes.stop()),
    ballot: async () => (await statusOf(follower)).ballot,
    memoryBytes: () => liveBytes(nodes, follower),
    watch: () => open([{ id: 1, prefix: 'idle/' }]),
    subscribe: (count: number, listOf: (n: number) => number) =>
      open(
        Array.from({ length: count }, (_, id) => {
          return { id, prefix: LIVE_PREFIX, program: encodeProgram('call lists.show', { list: listOf(id) }) }
        }),
      ),
    /** Waits until the follower has started at least `least` runs, and no query is due. Returns the number of runs. */
    async settledRuns(least = 0): Promise<number> {
      const isSettled = async () =>
        (await metric('live_runs_total')) >= least && (await metric('live_lag_seconds')) === 0
      await waitFor('the live queries to settle', isSettled, PATIENT.timeoutMs)
      return metric('live_runs_total')
    },
    untilUnsubscribed: () => waitFor('the subscriptions to end', async () => (await metric('live_queries')) === 0),
  }
}
