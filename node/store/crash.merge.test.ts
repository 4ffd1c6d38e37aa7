import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { DiskStoreOptions } from './disk/open.ts'
import { encodePatch, openDiskStore, type Patch, type Store } from './index.ts'
import { sortedFilesIn } from './testing/damage.ts'

const DEADLINE_MS = 60_000
const BUILT_STORE = new URL('../../dist/node/store/index.js', import.meta.url).href

/** Builds a store write that applies a decree containing `entries` at the given slot. */
function merge(slot: number, entries: Patch['entries']): Parameters<Store['write']>[0] {
  const config = { cluster: 'c0ffee', version: 1, members: [{ id: '0123456789abcdef', address: '127.0.0.1:50051' }] }
  const body = encodePatch({ revision: slot, timeMs: slot, entries, sessions: new Map() })
  return [{ type: 'merge', slot, decree: { header: { config, collectable: 0, count: 1 }, body } }]
}

/**
 * Starts a child process that opens the store in `directory`, prints a line, and runs `script`. The script can use
 * `store`, `merge(slot)` and `say(text)`.
 *
 * `within` is a command prefix for launching the child, such as a shell that sets resource limits.
 */
function spawnChild(
  directory: string,
  script: string,
  { within = [], ...options }: { readonly within?: readonly string[] } & Partial<DiskStoreOptions> = {},
): ChildProcessByStdio<null, Readable, null> {
  const source = `
    import { writeSync } from 'node:fs'
    import { encodePatch, openDiskStore } from ${JSON.stringify(BUILT_STORE)}
    const config = { cluster: 'c0ffee', version: 1, members: [{ id: '0123456789abcdef', address: '127.0.0.1:50051' }] }
    const say = (text) => writeSync(1, text + '\\n')
    const merge = (slot) => {
      const write = { revision: slot, version: 0, value: BigInt(slot) }
      const entries = new Map([['last', write], ['key' + (slot % 50), write], ['long' + slot, { ...write, value: 'x'.repeat(3000) }]])
      const update = { dropped: false, acked: slot, results: new Map([[slot, new Uint8Array(10)]]) }
      const body = encodePatch({ revision: slot, timeMs: slot, entries, sessions: new Map([['s1', update]]) })
      const decree = { header: { config, collectable: 0, count: 1 }, body }
      const ballot = { counter: 1, node: '0123456789abcdef' }
      return [
        { type: 'accepted', ballot, slot, origin: ballot, decree },
        { type: 'merge', slot, decree },
        { type: 'marks', complete: slot, from: 1, applied: slot, floor: 0 },
      ]
    }
    const store = await openDiskStore(${JSON.stringify(directory)}, ${JSON.stringify(options)})
    say('open')
    ${script}`
  const flags = ['--input-type=module', '--eval', source]
  const [command, ...before] = [...within, process.execPath]
  return spawn(command ?? '', [...before, ...flags], { stdio: ['ignore', 'pipe', 'ignore'] })
}

/** Resolves with the child's first output line that satisfies `matches`. Rejects if the child exits first. */
function waitForLine(
  process: ChildProcessByStdio<null, Readable, null>,
  matches: (line: string) => boolean,
): Promise<string> {
  return new Promise((resolve, reject) => {
    createInterface(process.stdout)
      .on('line', (text) => matches(text) && resolve(text))
      .on('close', () => reject(new Error('the child process exited')))
  })
}

function waitForExit(process: ChildProcessByStdio<null, Readable, null>): Promise<void> {
  return new Promise((resolve) => process.once('close', () => resolve()))
}

/**
 * Creates a store whose files are two-thirds garbage, by writing large values and then emptying most of them.
 * Returns a function that checks whether every key still has its expected value.
 */
async function fillWithGarbage(directory: string): Promise<(store: Store) => boolean> {
  const store = await openDiskStore(directory)
  const names = Array.from({ length: 2_000 }, (_, n) => `stored${n}`)
  const long = { revision: 1, version: 0, value: 'x'.repeat(30_000) }
  const short = { revision: 2, version: 1, value: '' }
  await store.write(merge(1, new Map(names.map((name) => [name, long]))))
  await store.write(merge(2, new Map(names.filter((_, n) => n % 3 > 0).map((name) => [name, short]))))
  await store.close()
  return ({ view }) => names.every((name, n) => view.get(name)?.value === (n % 3 > 0 ? short : long).value)
}

describe('a killed process', () => {
  let directory: string

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'decree-crash-'))
  })

  afterEach(() => {
    rmSync(directory, { recursive: true, force: true })
  })

  const continuous = { checkpointRows: 7, sliceRows: 2, segmentBytes: 40_000, firstSegmentBytes: 40_000 }
  it.each<[string, Partial<DiskStoreOptions>]>([
    ['writing only to the journal', {}],
    ['syncing in the background', { slowSyncMs: 0 }],
    ['checkpointing continuously', continuous],
    ['checkpointing in a thread', { ...continuous, hasThread: true }],
  ])(
    'keeps every acknowledged write and leaves no partial write when %s',
    async (_, options) => {
      let before = 0
      for (let round = 0; round < 3; round++) {
        // Keep ten writes in flight at all times, so that killing the process interrupts some of them.
        const writer = spawnChild(
          directory,
          `const next = async (slot) => { await store.write(merge(slot)); say(String(slot)); void next(slot + 10) }
           for (let slot = store.view.revision + 1, end = slot + 10; slot < end; slot++) void next(slot)`,
          options,
        )
        let reported = 0
        const over = waitForExit(writer)
        createInterface(writer.stdout).on('line', (text) => {
          reported = Math.max(reported, Number(text) || 0)
          if (reported >= before + 60 + round * 7) writer.kill('SIGKILL')
        })
        await over

        const store = await openDiskStore(directory)
        const { revision } = store.view
        expect(reported).toBeGreaterThan(before)
        expect(revision).toBeGreaterThanOrEqual(reported)
        expect(store.restored.marks.applied).toBe(revision)
        expect(store.restored.accepted?.slot).toBe(revision)
        expect(store.restored.recent.map(({ slot }) => slot)).toEqual(Array.from({ length: revision }, (_, i) => i + 1))
        expect(store.view.get('last')?.value).toBe(BigInt(revision))
        expect(store.view.session('s1')).toMatchObject({ slot: revision, acked: revision })
        for (let slot = 1; slot <= revision; slot++) expect(store.view.get(`long${slot}`)?.revision).toBe(slot)
        await store.close()
        before = revision
      }
    },
    DEADLINE_MS,
  )

  it(
    'loses no data if it was merging its files',
    async () => {
      const isRight = await fillWithGarbage(directory)
      const before = sortedFilesIn(directory)
      const copying = spawnChild(directory, 'await store.compact(new AbortController().signal)')
      const over = waitForExit(copying)
      await expect
        .poll(() => sortedFilesIn(directory), { interval: 1 })
        .toSatisfy((now: string[]) => now.some((name) => !before.includes(name)))
      copying.kill('SIGKILL')
      await over
      const store = await openDiskStore(directory)
      expect(isRight(store)).toBe(true)
      await store.close()
    },
    DEADLINE_MS,
  )

  it(
    'holds the directory lock even while suspended, and releases it as soon as it dies',
    async () => {
      const holder = spawnChild(directory, `setInterval(() => undefined, 1000)`)
      try {
        await waitForLine(holder, (text) => text === 'open')
        holder.kill('SIGSTOP')
        await expect(openDiskStore(directory)).rejects.toMatchObject({
          code: 'locked',
          message: expect.stringContaining(directory),
        })
      } finally {
        const over = waitForExit(holder)
        holder.kill('SIGKILL')
        await over
      }
      const store = await openDiskStore(directory)
      await store.close()
    },
    DEADLINE_MS,
  )
})

describe('a full disk', () => {
  it.each<[string, Partial<DiskStoreOptions>]>([
    ['the log', {}],
    // Keep the log segments small, so that a sorted file reaches the size limit first.
    [
      'a sorted file',
      {
        checkpointBytes: 12 * 10 ** 6,
        segmentBytes: 10 ** 6,
        firstSegmentBytes: 10 ** 6,
        hasThread: true,
      },
    ],
  ])(
    'fails all writes once %s cannot grow, but keeps the durable data',
    async (_, options) => {
      const directory = mkdtempSync(join(tmpdir(), 'decree-full-'))
      try {
        const writer = spawnChild(
          directory,
          `let slot = 0
           try { for (;;) { slot += 1; await store.write(merge(slot)) } } catch (error) { say('failed ' + slot) }
           await store.write(merge(slot + 1)).then(() => say('accepted'), () => say('refused'))
           await store.close()
           say('closed')`,
          { ...options, within: ['sh', '-c', `trap '' XFSZ; ulimit -f 6000; exec "$0" "$@"`] },
        )
        const lines: string[] = []
        createInterface(writer.stdout).on('line', (text) => lines.push(text))
        await waitForExit(writer)
        expect(lines).toEqual(['open', expect.stringMatching(/^failed \d+$/), 'refused', 'closed'])
        const failed = Number(lines[1]?.split(' ')[1])
        expect(failed).toBeGreaterThan(10)

        const store = await openDiskStore(directory)
        // The failed write may have survived, because a checkpoint error can fail a write that is already in the log.
        expect([failed - 1, failed]).toContain(store.view.revision)
        await store.close()
      } finally {
        rmSync(directory, { recursive: true, force: true })
      }
    },
    DEADLINE_MS,
  )

  it(
    'makes compaction fail, but the store keeps working',
    async () => {
      const directory = mkdtempSync(join(tmpdir(), 'decree-full-'))
      try {
        const isRight = await fillWithGarbage(directory)
        // Make compaction fail by setting the file size limit below the size of a merged file.
        const within = ['sh', '-c', `trap '' XFSZ; ulimit -f 6000; exec "$0" "$@"`]
        const reader = spawnChild(
          directory,
          `await store.compact(new AbortController().signal).catch(() => say('failed'))
           await store.write(merge(3)).then(() => say('written'))
           await store.close()`,
          { within },
        )
        const lines: string[] = []
        createInterface(reader.stdout).on('line', (text) => lines.push(text))
        await waitForExit(reader)
        expect(lines).toEqual(['open', 'failed', 'written'])
        const store = await openDiskStore(directory)
        expect(isRight(store)).toBe(true)
        await store.close()
      } finally {
        rmSync(directory, { recursive: true, force: true })
      }
    },
    DEADLINE_MS,
  )
})
