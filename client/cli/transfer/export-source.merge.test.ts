import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import { freeAddresses } from '../../../proto/testing/addresses.ts'
import { connect } from '../../../test/support/patience.ts'
import { Random } from '../../../test/support/random.ts'
import { rounds, SEED } from '../../../test/support/rounds.ts'
import { ChangeSorter } from '../../admin/change-sorter.ts'
import type { ClusterConnection } from '../../admin/diagnosis.ts'
import { formatValue } from '../../json/value.ts'
import { startServer } from '../../server.ts'
import { changed, FakeNodes } from '../../watch/testing/fake-nodes.ts'
import { createConnector } from '../connect-with-progress.ts'
import { fromCluster, type WithSource } from './export-source.ts'

let directory: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-export-'))
  vi.stubEnv('TMPDIR', directory)
})

afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
  rmSync(directory, { recursive: true })
})

/** Reads a whole source. The files of a snapshot have no names, so that not even a signal can leave them behind. */
function read(withSource: WithSource, onRead = () => {}) {
  return withSource('k/', onRead, async (source) => {
    const entries: (readonly [string, string])[] = []
    const hasExpiring = await source.hasExpiring(() => true)
    for await (const page of source.entries())
      for (const { key, value } of page) entries.push([key, JSON.parse(formatValue(value, 'compact'))])
    expect(readdirSync(directory)).toEqual([])
    return { entries, hasExpiring }
  })
}

describe('from a real node', () => {
  const KEYS = 3_000
  const keyOf = (n: number) => `k/${String(n).padStart(4, '0')}`
  const INITIAL = Array.from({ length: KEYS }, (_, n) => [keyOf(n), `${n}`.padEnd(2_000, '.')] as const)

  async function start() {
    const [address = ''] = await freeAddresses(1)
    const server = await startServer({ myIp: address, nodeIps: [address], memory: true, logLevel: 'silent' })
    const db = await connect(address)
    onTestFinished(async () => {
      await db.close()
      await server.stop()
    })
    await db.load(INITIAL)
    const connector = createConnector({ serverIp: [address], timeout: '60000' }, process)
    return { db, source: (first: number, second: number) => fromCluster(connector, 60_000, { first, second }) }
  }

  it('a snapshot in temporary files equals the state after one transaction, despite concurrent writers', async () => {
    const { db, source } = await start()
    const random = new Random(SEED)
    /** The transactions, in the order of the counter `k/mark`. */
    const log: { written: string; deleted: string }[] = []
    let isOver = false
    const write = async () => {
      while (!isOver) {
        const step = { written: keyOf(random.below(KEYS)), deleted: keyOf(random.below(KEYS)) }
        const text = 'n = int(get "k/mark"); put "k/mark" str(n + 1); put $written str(n); delete $deleted; return n;'
        log[Number((await db.run(text, step)).value)] = step
      }
    }
    await db.put('k/mark', '0')
    const writers = Promise.all([write(), write(), write()])
    const added = vi.spyOn(ChangeSorter.prototype, 'add')
    const exports = []
    // Continue until a key has been deleted during an export.
    while (exports.length < rounds(20, 3) || added.mock.calls.every(([{ value }]) => value !== undefined))
      exports.push({ acknowledged: log.length, ...(await read(source(100_000, 0))) })
    isOver = true
    await writers
    for (const { acknowledged, entries } of exports) {
      const mark = new Map(entries).get('k/mark')!
      const applied = log.slice(0, Number(mark))
      const model = new Map<string, string>([...INITIAL, ['k/mark', mark]])
      for (const [n, step] of applied.entries()) model.set(step.written, `${n}`).delete(step.deleted)
      expect(applied.length).toBeGreaterThanOrEqual(acknowledged)
      expect(entries).toEqual([...model].sort(([a], [b]) => (a < b ? -1 : 1)))
    }
  })

  it('without a temporary directory, a snapshot stays in memory if it fits, and otherwise fails', async () => {
    const { source } = await start()
    vi.stubEnv('TMPDIR', join(directory, 'missing'))
    expect(await read(source(100_000, 2 ** 24))).toEqual({ entries: INITIAL, hasExpiring: false })
    await expect(read(source(100_000, 2 ** 20))).rejects.toThrow(/a temporary file in .* set TMPDIR/)
  })
})

describe('from a scripted node', () => {
  const MORE = { reset: true, more: true }

  async function begin() {
    const nodes = new FakeNodes('a:1')
    const connection = { session: nodes.session } as ClusterConnection
    const added = vi.spyOn(ChangeSorter.prototype, 'add')
    const closed = vi.spyOn(ChangeSorter.prototype, 'close')
    const onRead = vi.fn()
    const reading = read(
      fromCluster(async () => connection, undefined, { first: 1, second: 1 }),
      onRead,
    )
    const watchBegun = (calls: number) => expect.poll(() => nodes.calls.length).toBe(calls)
    await watchBegun(1)
    const unclosed = () => added.mock.contexts.filter((sorter) => !closed.mock.contexts.includes(sorter))
    return { nodes, reading, watchBegun, unclosed, onRead }
  }

  it('the last change to each key wins, and a deleted key does not count as expiring', async () => {
    const { nodes, reading, unclosed, onRead } = await begin()
    const expiring = (change: KeyChange) => ({ ...change, expiresMs: 9 })
    nodes.call.send('k/', 4, [changed('k/b', 'old', 1), expiring(changed('k/c', 'old', 2))], MORE)
    nodes.call.send('k/', 5, [changed('k/b', 'new', 5), expiring(changed('k/c', null, 5)), changed('k/a', 'new', 5)])
    expect(await reading).toEqual({
      entries: [
        ['k/a', 'new'],
        ['k/b', 'new'],
      ],
      hasExpiring: false,
    })
    expect(onRead.mock.calls).toEqual([[2]])
    expect(unclosed()).toEqual([])
  })

  it.each(['restarted', 'interrupted', 'stale'])('a snapshot that is %s is discarded', async (how) => {
    const { nodes, reading, watchBegun, unclosed } = await begin()
    nodes.call.send('k/', 4, [changed('k/gone', 'old', 1)], { reset: true, more: how !== 'stale' })
    if (how === 'interrupted') nodes.call.end()
    if (how !== 'restarted') await watchBegun(2)
    nodes.call.send('k/', 5, [changed('k/a', 'new', 5)], { reset: true, again: how === 'restarted' })
    expect((await reading).entries).toEqual([['k/a', 'new']])
    expect(unclosed()).toEqual([])
  })

  it('a failed snapshot frees its files', async () => {
    const { nodes, reading, unclosed } = await begin()
    nodes.call.send('k/', 4, [changed('k/a', 'old', 1)], MORE)
    expect(unclosed()).toHaveLength(1)
    nodes.call.send('k/', 4, [], { refused: 'the token was revoked' })
    await expect(reading).rejects.toMatchObject({ code: 'not_allowed' })
    expect(unclosed()).toEqual([])
  })
})
