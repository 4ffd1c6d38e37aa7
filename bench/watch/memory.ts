import { credentials } from '@grpc/grpc-js'
import { StoreClient, type WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import type { Table } from '../../test/harness/page.ts'
import { type ProcessCluster, STABLE_LEADER_OPTIONS } from '../../test/support/cluster.ts'
import { leaderOf } from '../../test/support/status.ts'
import { waitFor } from '../../test/support/wait.ts'
import { tableOf } from '../report.ts'
import type { Stage } from '../stage.ts'

const WATCHES = 10_000
/** The number of gRPC streams to spread the watches over: a single stream, or many to simulate many clients. */
const STREAM_COUNTS = [1, 1_000]
export const WITH_PROBE = ['/usr/bin/env', `NODE_OPTIONS=--import=${new URL('memory-probe.js', import.meta.url)}`]

/** A node's live memory before and after opening the watches. */
interface WatchMemory {
  readonly watches: number
  readonly calls: number
  readonly beforeBytes: number
  readonly duringBytes: number
}

/** Measures a follower's memory usage before and after opening many watches, each on a different prefix. */
export async function measureWatchMemory(stage: Stage, say: (what: string) => void): Promise<readonly WatchMemory[]> {
  const measured: WatchMemory[] = []
  for (const calls of STREAM_COUNTS) {
    // Use a new cluster each time, so that the baseline contains nothing from the previous watches.
    const nodes = await stage.wrappedNodes(WITH_PROBE, STABLE_LEADER_OPTIONS)
    const leader = await leaderOf(nodes.addresses)
    const [follower = ''] = nodes.addresses.filter((address) => address !== leader)
    // Open one watch beforehand, to keep one-time allocations out of the measurement.
    const closeFirst = await open(follower, 1, 1)
    const beforeBytes = await liveBytes(nodes, follower)
    const close = await open(follower, WATCHES, calls)
    const duringBytes = await liveBytes(nodes, follower)
    await Promise.all([closeFirst(), close()])
    await nodes.stop()
    measured.push({ watches: WATCHES, calls, beforeBytes, duringBytes })
    say(`measured the memory of ${WATCHES} watches in ${calls} calls`)
  }
  return measured
}

/** Opens watches and waits until all have started. Returns a function that closes them. */
async function open(address: string, watches: number, calls: number): Promise<() => Promise<void>> {
  const client = new StoreClient(address, credentials.createInsecure())
  const each = watches / calls
  const begun = Array.from({ length: calls }, (_, n) => {
    const call = client.watch()
    const begin = Array.from({ length: each }, (_, id) => ({ id, prefix: `watched ${n * each + id}/` }))
    const hasBegun = new Promise<void>((resolve, reject) => {
      let left = each
      call.on('data', ({ batches }: WatchResponse) => {
        left -= batches.length
        if (left === 0) resolve()
      })
      call.on('error', reject)
    })
    call.write({ begin, end: [] })
    return { call, hasBegun }
  })
  await Promise.all(begun.map(({ hasBegun }) => hasBegun))
  return async () => {
    const ended = begun.map(({ call }) => new Promise((resolve) => call.on('end', resolve).on('error', resolve)))
    for (const { call } of begun) call.cancel()
    await Promise.all(ended)
    client.close()
  }
}

/** Makes a node collect its garbage, and returns the size of the remaining objects and buffers. */
export async function liveBytes(nodes: ProcessCluster, address: string): Promise<number> {
  const offset = nodes.output(address).length
  nodes.signal(address, 'SIGUSR2')
  const findReport = () => /live bytes: (\d+)\n/.exec(nodes.output(address).slice(offset))?.[1]
  return Number(await Promise.race([waitFor('the node to report its memory usage', findReport), nodes.died]))
}

export function watchMemoryTable(measured: readonly WatchMemory[]): Table {
  const shown = (bytes: number) => (bytes / 1024 ** 2).toFixed(1)
  const each = ({ watches, beforeBytes, duringBytes }: WatchMemory) =>
    ((duringBytes - beforeBytes) / watches).toFixed(0)
  return tableOf<WatchMemory>(
    0,
    [
      ['watches on a node', ({ watches }) => watches],
      ['calls', ({ calls }) => calls],
      ['live memory before, MiB', ({ beforeBytes }) => shown(beforeBytes)],
      ['with watches, MiB', ({ duringBytes }) => shown(duringBytes)],
      ['bytes per watch', each],
    ],
    measured,
  )
}
