import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import type { BackupPiece } from '../../../proto/gen/decree/v1/store.ts'
import { PLAIN_CREDENTIALS } from '../../../proto/transport/channel.ts'
import type { CopyTarget } from '../../admin/backup/copy-target.ts'
import { toRealTime } from '../../admin/backup/source.ts'
import { openLocal } from '../../local.ts'
import { runClient } from '../../testing/run-client.ts'
import { encodeValue } from '../../value.ts'
import { NO_PROGRESS } from '../command-result.ts'
import { copy, copyEntries, verifyCopy } from './copy.ts'
import { openCopyTarget } from './place.ts'

/** The number of test entries. It is large enough that a copy needs several requests. */
const COUNT = 2_500

let directory: string
let from: string
let to: string

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'decree-copy-'))
  from = join(directory, 'from')
  to = join(directory, 'to')
  await using db = await openLocal({ directory: from })
  await db.load(Array.from({ length: COUNT }, (_, n): [string, number] => [`key ${n}`, n]))
  await db.run('put "a" 1; put "b" [1.0, null, bytes("AQ==")]; put "c" {"x": 2} ttl 3600000;')
  await db.run('put "a" 2;')
  await db.delete('key 7')
})

afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(directory, { recursive: true })
})

async function withStores<T>(act: (source: CopyTarget, target: CopyTarget) => Promise<T>): Promise<T> {
  const source = await openCopyTarget(from, PLAIN_CREDENTIALS, 1_000)
  const target = await openCopyTarget(to, PLAIN_CREDENTIALS, 1_000)
  try {
    return await act(source, target)
  } finally {
    await source.close()
    await target.close()
  }
}

const ignoreProgress = () => {}

describe('client copy', () => {
  it('copies values, versions and expiry times, and reports the count', async () => {
    const copied = await runClient(['copy', from, to])
    expect(copied).toMatchObject({ status: 0, stderr: '' })
    expect(copied.stdout).toMatch(/^2,502 entries copied from \S+ to \S+ as of \S+, and compared\n$/)
    await using db = await openLocal({ directory: to })
    const { value } = await db.run('return [get "a", version "a", get "b", expires "c" > now(), get "key 7"];')
    expect(value).toEqual([2, 1, [1, null, new Uint8Array(Buffer.from('AQ=='))], true, null])
  })

  it('rejects a non-empty target, but allows repeating the same copy', async () => {
    await runClient(['copy', from, to])
    expect(await runClient(['copy', from, to])).toMatchObject({ status: 0 })
    {
      await using db = await openLocal({ directory: from })
      await db.put('a', 3)
    }
    const rejected = await runClient(['copy', from, to])
    expect(rejected).toMatchObject({ status: 1, stdout: '' })
    expect(rejected.stderr).toMatch(/^error: the cluster has entries\./)
  })

  it('resumes or undoes an interrupted copy', async () => {
    const interrupted = new Error('interrupted')
    const sent: number[] = []
    const begin = () =>
      withStores((source, target) => {
        const write: CopyTarget['write'] = (request) => {
          if (request.from >= 2_000) throw interrupted
          return target.write(request)
        }
        return copyEntries(source, { ...target, write }, ignoreProgress)
      })
    await expect(begin()).rejects.toBe(interrupted)
    await withStores((source, target) => copyEntries(source, target, ({ entries }) => sent.push(entries)))
    // The resumed copy skips the 2,000 entries that are already in the target.
    expect(sent).toEqual([2_000, COUNT + 2])

    rmSync(to, { recursive: true })
    await expect(begin()).rejects.toBe(interrupted)
    expect((await runClient(['copy', from, to, '--undo'])).stdout).toMatch(
      /^the copy was undone, and \S+ has no entries\n$/,
    )
    await using db = await openLocal({ directory: to })
    expect((await db.scan('').next()).done).toBe(true)
  })

  it("adjusts expiry times if the target's cluster time is ahead", async () => {
    const ahead = async () => 3_600_000
    await withStores((source, target) => copyEntries(source, { ...target, timeAheadMs: ahead }, ignoreProgress))
    const expires = async (directory: string) => {
      await using db = await openLocal({ directory })
      return Number((await db.run('return expires "c";')).value)
    }
    expect((await expires(to)) - (await expires(from))).toBe(3_600_000)
  })

  it.each(['source', 'target'] as const)('verifies a copy while real time catches up with the %s', async (side) => {
    const result = await withStores((source, target) => {
      const stores = { source, target }
      const store = stores[side]
      let aheadMs = 60_000
      stores[side] = {
        ...store,
        timeAheadMs: async () => aheadMs,
        async *read() {
          aheadMs -= 500
          for await (const chunk of store.read()) yield toRealTime(chunk, aheadMs)
        },
      }
      return copy(stores.source, stores.target, NO_PROGRESS)
    })
    expect(result.fields).toMatchObject({ entries: COUNT + 2 })
  })

  it('requires a source and a target', async () => {
    await expect(runClient(['copy', '127.0.0.1:port', to])).rejects.toThrow(/^copy: /)
    await expect(runClient(['copy', from])).rejects.toThrow('copy requires a source and a target')
    await expect(runClient(['copy', join(directory, 'absent'), to])).rejects.toThrow('there is no directory')
    await expect(runClient(['copy', 'http://127.0.0.1:2379', to])).rejects.toThrow('but not http://')
    const elsewhere = ['--server-ip', from, 'copy', from, to]
    await expect(runClient(elsewhere)).rejects.toThrow(
      '--server-ip cannot be used with copy; its arguments name the clusters.',
    )
  })

  it('reads the source and target from the environment, which hides passwords from other users', async () => {
    vi.stubEnv('DECREE_COPY_TO', to)
    expect((await runClient(['copy', from])).stdout).toContain(`copied from ${from} to ${to}`)
    vi.stubEnv('DECREE_COPY_FROM', from)
    expect((await runClient(['copy'])).stdout).toContain(`copied from ${from} to ${to}`)
    await expect(runClient(['copy', to])).rejects.toThrow('copy requires a source and a target')
    vi.stubEnv('DECREE_COPY_TO', '')
    expect((await runClient(['copy', to])).stdout).toContain(`copied from ${from} to ${to}`)
    // Command-line arguments take precedence over the environment variables.
    const other = join(directory, 'other')
    expect((await runClient(['copy', to, other])).stdout).toContain(`copied from ${to} to ${other}`)
  })
})

describe('verification after a copy', () => {
  /**
   * Copies the source store to the target, and then compares the two. To simulate differences, the comparison passes
   * each chunk from the source through `change`.
   */
  const compared = (change: (chunk: BackupPiece) => BackupPiece) =>
    withStores(async (source, target) => {
      const copied = await copyEntries(source, target, ignoreProgress)
      const read = async function* () {
        for await (const chunk of source.read()) yield change(chunk)
      }
      return verifyCopy({ ...source, read }, target, copied, ignoreProgress)
    })

  it('distinguishes a match, a mismatch and a concurrent write', async () => {
    expect(await compared((chunk) => chunk)).toEqual({ changed: 0, wrong: null })
    const without = ({ state, entries }: BackupPiece): BackupPiece => {
      return { state, entries: entries.filter(({ key }) => key !== 'key 1000') }
    }
    rmSync(to, { recursive: true })
    const created = ({ state, entries }: BackupPiece): BackupPiece => {
      return { state, entries: entries.map((entry) => ({ ...entry, created: entry.created || 1 })) }
    }
    expect(await compared(created), 'not every store keeps `created`').toEqual({ changed: 0, wrong: null })
    rmSync(to, { recursive: true })
    expect(await compared(without)).toEqual({ changed: 0, wrong: 'key 1000' })
    // A missing key does not count as a mismatch if it has an owner. Such a key is deleted when its owner expires, and
    // the two stores might process the expiry at different times.
    const owned = ({ state, entries }: BackupPiece): BackupPiece => {
      const more = entries.map((entry) => ({ ...entry, key: `${entry.key}!`, owner: 'session' }))
      return { state, entries: [...entries, ...more.slice(-1)] }
    }
    rmSync(to, { recursive: true })
    expect(await compared(owned)).toMatchObject({ wrong: null })
    const later = (chunk: BackupPiece): BackupPiece => {
      const { state, entries } = without(chunk)
      return { state: state === undefined ? undefined : { ...state, revision: state.revision + 1 }, entries }
    }
    rmSync(to, { recursive: true })
    expect(await compared(later)).toEqual({ changed: 1, wrong: null })
  })
})

describe('a difference after a copy', () => {
  const lasting = { key: 'k', value: encodeValue(1, ''), revision: 1, version: 0, expiresMs: 0, created: 0, owner: '' }
  const expired = { ...lasting, expiresMs: 2 }
  const owned = { ...lasting, key: 'a', owner: 'k' }
  const counter = (revision: number, text: string) => ({
    ...lasting,
    key: '\0x/1#',
    revision,
    value: encodeValue(text, ''),
  })
  const storeOf = (entries: readonly object[]) => {
    const read = async function* () {
      yield* [{ state: { revision: 9, timeMs: 1 } }, { entries }]
    }
    return { read } as unknown as CopyTarget
  }

  it('in a renewed lease counts, even if the lease has run out since the snapshot', async () => {
    const clock = vi.spyOn(Date, 'now').mockReturnValueOnce(1_000)
    const found = verifyCopy(
      storeOf([{ ...lasting, revision: 2, expiresMs: 2_000 }]),
      storeOf([]),
      { revision: 1, entries: 1 },
      ignoreProgress,
    )
    clock.mockRestore()
    expect(await found).toEqual({ changed: 1, wrong: null })
  })

  it.each([
    ['an expired key', 0, [], [expired]],
    ['the key of an expired owner', 0, [owned, expired], []],
    ['the counter of a key that one store has deleted', 0, [counter(1, '2 0'), expired], [counter(7, '1 0')]],
    ['the counter of a key that both stores have deleted', 0, [counter(2, '1 0')], [counter(7, '1 0')]],
    ['a counter without a cause', 1, [counter(2, '2 0')], [counter(7, '1 0')]],
    ['a renewed key', 1, [{ ...lasting, revision: 2 }], [expired]],
    ['the deleted key of a lasting owner', 1, [lasting], [owned, lasting]],
  ])('in %s counts as %i changes', async (_, changed, source, target) => {
    const found = await verifyCopy(storeOf(source), storeOf(target), { revision: 1, entries: 2 }, ignoreProgress)
    expect(found).toEqual({ changed, wrong: null })
  })
})
