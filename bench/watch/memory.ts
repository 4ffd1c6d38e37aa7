import { setTimeout as pause } from 'node:timers/promises'
import { credentials } from '@grpc/grpc-js'
import { memoryOf } from '../../node/runtime/process-memory.ts'
import { StoreClient, type WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import type { Table } from '../../test/harness/page.ts'
import type { DecreeSystem } from '../../test/harness/systems/decree.ts'
import { tableOf } from '../report.ts'

const WATCHES = 10_000
/** The number of gRPC streams to spread the watches over: a single stream, or many to simulate many clients. */
const STREAM_COUNTS = [1, 1_000]
/** The number of memory samples. The lowest is used, because garbage collection makes memory usage fluctuate. */
const SAMPLES = 20
const SAMPLE_INTERVAL_MS = 500

/** A node's memory usage before and after opening the watches. A byte count is null if it could not be measured. */
interface WatchMemory {
  readonly watches: number
  readonly calls: number
  readonly beforeBytes: number | null
  readonly duringBytes: number | null
}

/** Measures a follower's memory usage before and after opening many watches, each on a different prefix. */
export async function measureWatchMemory(
  system: DecreeSystem,
  say: (what: string) => void,
): Promise<readonly WatchMemory[]> {
  const [follower = ''] = await system.watchersAddresses()
  const measured: WatchMemory[] = []
  // Open and close the watches once beforehand, to keep one-time allocations out of the measurement.
  await (await open(follower, WATCHES, 1))()
  for (const calls of STREAM_COUNTS) {
    const beforeBytes = await lowestMemoryBytes(system, follower)
    const close = await open(follower, WATCHES, calls)
    const duringBytes = await lowestMemoryBytes(system, follower)
    await close()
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

async function lowestMemoryBytes(system: DecreeSystem, address: string): Promise<number | null> {
  let least: number | null = null
  for (let look = 0; look < SAMPLES; look += 1) {
    await Promise.race([pause(SAMPLE_INTERVAL_MS), system.died])
    const bytes = memoryOf(system.pidOf(address))?.ownBytes ?? null
    if (bytes !== null) least = Math.min(least ?? bytes, bytes)
  }
  return least
}

export function watchMemoryTable(measured: readonly WatchMemory[]): Table {
  const shown = (bytes: number | null) => (bytes === null ? '-' : (bytes / 1024 ** 2).toFixed(1))
  const each = ({ watches, beforeBytes, duringBytes }: WatchMemory) =>
    beforeBytes === null || duringBytes === null ? '-' : ((duringBytes - beforeBytes) / watches).toFixed(0)
  return tableOf<WatchMemory>(
    0,
    [
      ['watches on a node', ({ watches }) => watches],
      ['calls', ({ calls }) => calls],
      ['memory before, MiB', ({ beforeBytes }) => shown(beforeBytes)],
      ['with watches, MiB', ({ duringBytes }) => shown(duringBytes)],
      ['bytes per watch', each],
    ],
    measured,
  )
}
