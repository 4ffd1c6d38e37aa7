import { beforeEach, describe, expect, it, vi } from 'vitest'
import { DiskSync, RecentSyncs } from './disk-sync.ts'

const FILE = { descriptor: 7, second: 8 }

/**
 * Creates a fake disk that counts blocking and threaded syncs. A threaded sync completes when the test calls `respond`.
 */
function disk() {
  const pending: ((error: Error | null) => void)[] = []
  const system = {
    wait: vi.fn((_: number): void => undefined),
    inThread: vi.fn((_: number, done: (error: Error | null) => void): void => void pending.push(done)),
  }
  const counts = (): number[] => [system.wait.mock.calls.length, system.inThread.mock.calls.length]
  return { system, counts, respond: (error: Error | null = null) => pending.shift()?.(error) }
}

type Disk = ReturnType<typeof disk>

/** Starts a sync. Returns an array to which the outcome is appended when the sync finishes. */
function run(sync: DiskSync, mustBlock = false): string[] {
  const events: string[] = []
  const failed = (thrown: unknown): void => void events.push(String(thrown))
  sync.run(FILE, mustBlock, () => events.push('done'), failed)
  return events
}

/** Creates a `DiskSync` that has classified the disk as slow. Its threshold is 0 ms, so every sync counts as slow. */
function onSlowDisk({ system, counts }: Disk): DiskSync {
  const sync = new DiskSync(0, system)
  for (let n = 0; n < 8; n++) expect(run(sync)).toEqual(['done'])
  expect(counts()).toEqual([8, 0])
  return sync
}

it('uses blocking syncs on a fast disk', () => {
  const { system, counts } = disk()
  const sync = new DiskSync(Number.POSITIVE_INFINITY, system)
  for (let n = 0; n < 200; n++) expect(run(sync)).toEqual(['done'])
  expect(counts()).toEqual([200, 0])
})

it('syncs a slow disk in the background unless told to block, and remeasures it periodically', async () => {
  const slow = disk()
  const sync = onSlowDisk(slow)
  for (let n = 0; n < 100; n++) {
    const events = run(sync)
    expect(events).toEqual([])
    slow.respond()
    expect(events).toEqual(['done'])
  }
  expect(slow.counts()).toEqual([8, 100])
  run(sync)
  expect(slow.counts()).toEqual([9, 100])
  run(sync, true)
  expect(slow.counts()).toEqual([10, 100])
  const last = run(sync)
  slow.respond()
  await sync.idle
  expect(last).toEqual(['done'])
})

it('returns to blocking syncs as soon as a background sync is fast', () => {
  const { system, counts, respond } = disk()
  const sync = new DiskSync(5, system)
  const clock = vi.spyOn(performance, 'now').mockReturnValue(0)
  try {
    system.wait.mockImplementation(() => void clock.mockReturnValue(performance.now() + 6))
    for (let n = 0; n < 8; n++) run(sync)
    expect(sync.areSyncsCostly).toBe(true)
    run(sync)
    respond()
    expect(sync.areSyncsCostly).toBe(false)
    run(sync)
    expect(counts()).toEqual([9, 1])
  } finally {
    clock.mockRestore()
  }
})

it('reports errors from both background and blocking syncs', () => {
  const broken = disk()
  const sync = onSlowDisk(broken)
  const events = run(sync)
  broken.respond(new Error('EIO'))
  expect(events).toEqual(['Error: EIO'])
  broken.system.wait.mockImplementation(() => {
    throw new Error('EBADF')
  })
  expect(run(sync, true)).toEqual(['Error: EBADF'])
})

describe('when a background sync hangs for 100 ms', () => {
  let stuck: Disk
  let sync: DiskSync
  let events: string[]

  beforeEach(() => {
    stuck = disk()
    sync = onSlowDisk(stuck)
    vi.useFakeTimers()
    events = run(sync)
    vi.advanceTimersByTime(99)
    expect(stuck.counts()).toEqual([8, 1])
    return () => void vi.useRealTimers()
  })

  it('falls back to a blocking sync, and keeps blocking for a while', () => {
    vi.advanceTimersByTime(1)
    expect(stuck.system.wait).toHaveBeenLastCalledWith(FILE.second)
    expect(events).toEqual(['done'])
    stuck.respond()
    expect(events).toEqual(['done'])
    for (let n = 0; n < 1_000; n++) run(sync)
    expect(stuck.counts()).toEqual([1_009, 1])
    for (let n = 0; n < 9; n++) run(sync)
    expect(stuck.counts()).toEqual([1_017, 2])
  })

  it('reports an error from the fallback sync', () => {
    stuck.system.wait.mockImplementation(() => {
      throw new Error('EIO')
    })
    vi.advanceTimersByTime(1)
    stuck.respond()
    expect(events).toEqual(['Error: EIO'])
  })

  it('reports a late error from the background sync', () => {
    vi.advanceTimersByTime(1)
    stuck.respond(new Error('EIO'))
    expect(events).toEqual(['done', 'Error: EIO'])
  })
})

it('the recent sync time ignores outliers, follows a lasting change, and expires', () => {
  const syncs = new RecentSyncs()
  const after = (count: number, ms: number): number => {
    for (let n = 0; n < count; n += 1) syncs.add(ms, 0)
    return syncs.medianMs(0)
  }
  expect([after(4, 1), after(1_000, 1), after(4, 600), after(1, 600), syncs.medianMs(60_000)]).toEqual([
    0, 1, 1, 600, 0,
  ])
})
