import { describe, expect, it } from 'vitest'
import type { Value } from '../../../lang/index.ts'
import { ACCESS_KEY } from '../../access/index.ts'
import { readRestore } from '../../codec/lineage.ts'
import { encodePatch } from '../../store/index.ts'
import type { Response } from '../requests.ts'
import { LoneCluster } from '../testing/lone-cluster.ts'
import type { RestoreChunk, RestoreCommand } from './restore.ts'
import { REVISION_MAX } from './restored-revision.ts'

const KEYS = ['a', 'b', 'c', 'd']
const REVISION = 50
const TIME_MS = 1_800_000_000_000
/** The revision of the first restored chunk. The test's clock precedes 2026, so a restore skips a day's revisions. */
const FIRST_REVISION = REVISION + 86_400_000_000 + 1

/** Builds a backup chunk that contains the entries for `KEYS.slice(from, to)`. */
function chunk(
  from: number,
  to: number,
  more: Partial<RestoreChunk> & { values?: readonly Value[] } = {},
): RestoreChunk {
  const { values, ...rest } = more
  const entries = new Map(
    KEYS.slice(from, to).map((key, index) => {
      return [key, { revision: 10 + from + index, version: from + index, value: values?.[index] ?? key.toUpperCase() }]
    }),
  )
  const patch = encodePatch({ revision: REVISION, timeMs: TIME_MS, entries, sessions: new Map() })
  return { backup: 'one', entries: KEYS.length, from, patch, ...rest }
}

function restore(cluster: LoneCluster, given: RestoreChunk | RestoreCommand | null): readonly Response[] {
  const responses: Response[] = []
  cluster.executor.administer(
    given !== null && 'patch' in given ? { type: 'restore', chunk: given } : { type: 'undoRestore', ...given },
    (response) => responses.push(response),
    cluster.nowMs,
  )
  return responses
}

/** Submits a chunk. Returns the number of entries restored so far, or the error message if the chunk is rejected. */
function submitChunk(cluster: LoneCluster, given: RestoreChunk | RestoreCommand | null): number | string {
  const responses = restore(cluster, given)
  if (cluster.executor.hasBatch) cluster.decree()
  else if (responses.length === 0) cluster.confirm()
  const [response] = responses
  expect(responses).toHaveLength(1)
  if (response?.type === 'committed') return Number(response.value)
  return response?.type === 'failed' ? response.message : 'no answer'
}

/** Runs a program in a separate session and returns the response. */
function run(cluster: LoneCluster, text: string): Response | undefined {
  const { responses } = cluster.run(`l${text}${cluster.slot}`, 1, text)
  if (cluster.executor.hasBatch) cluster.decree()
  else cluster.confirm()
  return responses[0]
}

describe('restoring a backup', () => {
  it('is not restarted by a retry after an undo, nor undone by the retry of an earlier undo', () => {
    const cluster = new LoneCluster().lead()
    const first = chunk(0, 2, { requestId: 1 })
    const undo = { requestId: 2 }
    expect(submitChunk(cluster, first)).toBe(2)
    expect(submitChunk(cluster, undo)).toBe(0)
    expect(submitChunk(cluster, first)).toContain('undone by another command')
    expect(submitChunk(cluster, chunk(0, 2, { requestId: 3 }))).toBe(2)
    expect(submitChunk(cluster, undo)).toBe(0)
    expect(submitChunk(cluster, chunk(2, 4, { requestId: 3 }))).toBe(4)
    expect(Array.from(cluster.view.scan('', ''), ([key]) => key)).toEqual(KEYS)
  })

  it('acknowledges a retry of the last chunk after a program has changed one of its entries', () => {
    const cluster = new LoneCluster().lead()
    expect(submitChunk(cluster, chunk(0, 4, { requestId: 1 }))).toBe(4)
    run(cluster, 'put d x')
    expect(submitChunk(cluster, chunk(0, 4, { requestId: 1 }))).toBe(4)
    expect(submitChunk(cluster, chunk(0, 4, { requestId: 2 }))).toContain('Nothing was changed')
  })

  it('preserves versions and revisions, and continues from a higher revision and no earlier time', () => {
    const cluster = new LoneCluster().lead()
    expect(submitChunk(cluster, chunk(0, 2))).toBe(2)
    expect(submitChunk(cluster, chunk(2, 4))).toBe(4)
    expect([...cluster.view.scan('', '')]).toEqual(
      KEYS.map((key, index) => [
        key,
        { slot: index < 2 ? 1 : 2, revision: 10 + index, version: index, value: key.toUpperCase() },
      ]),
    )
    expect(run(cluster, 'put a x')).toMatchObject({ type: 'committed', revision: FIRST_REVISION + 2 })
    expect(run(cluster, 'now')).toMatchObject({ value: BigInt(TIME_MS) })
  })

  it('holds reads until the last chunk is chosen', () => {
    const cluster = new LoneCluster().lead()
    cluster.areSyncsCostly = true
    expect(submitChunk(cluster, chunk(0, 3))).toBe(3)
    restore(cluster, chunk(3, 4))
    cluster.propose()
    const read = cluster.run('r1', 1, 'get a')
    cluster.confirm()
    expect(read.responses).toEqual([])
    cluster.choose()
    expect(read.responses).toMatchObject([{ type: 'committed', reads: new Map([['a', 'A']]) }])
  })

  it('rejects programs until the last chunk, across terms, but answers retries of earlier requests', () => {
    const cluster = new LoneCluster().lead()
    const session = cluster.openSession()
    const before = cluster.run(session, 1, 'return early; delete z')
    cluster.decree()
    submitChunk(cluster, chunk(0, 3))
    for (const survives of [true, false]) {
      for (const text of ['get a', 'put z Z']) {
        expect(run(cluster, text)).toMatchObject({ type: 'failed', code: 'overloaded', outcome: 'none' })
      }
      expect(run(cluster, 'get a')).toMatchObject({ message: expect.stringContaining('3 of 4 entries') })
      expect(cluster.run(session, 1, 'return early; delete z').responses).toEqual(before.responses)
      cluster.reelect(survives)
    }
    expect(submitChunk(cluster, chunk(3, 4))).toBe(4)
    expect(run(cluster, 'get a')).toMatchObject({ reads: new Map([['a', 'A']]) })
  })

  it('writes each entry once, however often the chunks are sent', () => {
    const cluster = new LoneCluster().lead()
    submitChunk(cluster, chunk(0, 2))
    expect(submitChunk(cluster, chunk(0, 2, { values: ['other', 'other'] }))).toBe(2)
    expect(submitChunk(cluster, chunk(1, 4))).toBe(2)
    expect(submitChunk(cluster, chunk(3, 4))).toBe(2)
    expect(submitChunk(cluster, chunk(2, 4))).toBe(4)
    expect(submitChunk(cluster, chunk(2, 4))).toBe(4)
    expect(cluster.view.get('a')?.value).toBe('A')
    run(cluster, 'delete a; delete b; delete c; delete d')
    // Send a delayed copy of the last chunk, and then the same backup again.
    expect(submitChunk(cluster, chunk(2, 4))).toBe(4)
    expect(cluster.view.get('c')).toBeUndefined()
    expect(submitChunk(cluster, chunk(0, 4))).toBe(4)
    expect(cluster.view.get('c')?.value).toBe('C')
  })

  it('reports success for a repeated restore only if all entries are still present', () => {
    const cluster = new LoneCluster().lead()
    expect(submitChunk(cluster, chunk(0, 4))).toBe(4)
    expect(submitChunk(cluster, chunk(0, 4))).toBe(4)
    run(cluster, 'delete b')
    expect(submitChunk(cluster, chunk(0, 4))).toContain('was restored here before, and the cluster has entries')
    // Repeat the restore, this time in several chunks.
    expect(submitChunk(cluster, chunk(0, 1))).toBe(1)
    expect(submitChunk(cluster, chunk(1, 4))).toContain('was restored here before, and the cluster has entries')
    expect(cluster.view.get('b')?.value ?? null).toBeNull()
  })

  it('assigns revisions above any that the source cluster could have assigned since the backup', () => {
    const cluster = new LoneCluster().lead()
    run(cluster, 'put z Z')
    run(cluster, 'delete z')
    const timeMs = Number((run(cluster, 'now') as { value: bigint }).value) - 3_600_000
    const entries = new Map([['a', { revision: 1, version: 0, value: 'A' }]])
    const patch = encodePatch({ revision: REVISION, timeMs, entries, sessions: new Map() })
    expect(submitChunk(cluster, chunk(0, 1, { entries: 1, patch }))).toBe(1)
    const hour = 3_600 * 1_000_000
    expect(run(cluster, 'get a')).toMatchObject({ revision: FIRST_REVISION + hour })
  })

  it("keeps revisions in a safe range, whatever the backup's revision and timestamp", () => {
    const restored = (revision: number, timeMs: number) => {
      const cluster = new LoneCluster().lead()
      const patch = encodePatch({ revision, timeMs, entries: new Map(), sessions: new Map() })
      return { cluster, end: submitChunk(cluster, chunk(0, 0, { entries: 0, patch })) }
    }
    // A backup taken before the store's first decree has a timestamp of 0.
    const { cluster, end } = restored(0, 0)
    expect(end).toBe(0)
    const next = run(cluster, 'put a x') as { revision: number }
    expect(String(next.revision).length).toBeLessThan(15)
    expect(restored(Number.MAX_SAFE_INTEGER, TIME_MS).end).toContain('is too high')
    expect(restored(1, Number.MAX_SAFE_INTEGER).end).toContain('is too high')
    const { cluster: exhausted } = restored(REVISION_MAX, TIME_MS)
    expect(submitChunk(exhausted, chunk(0, 1, { backup: 'another' }))).toContain("the cluster's revision is too high")
  })

  it('rejects malformed access tokens, and keeps serving', () => {
    const cluster = new LoneCluster().lead()
    const entries = new Map([[ACCESS_KEY, { revision: 1, version: 0, value: 'x' }]])
    const patch = encodePatch({ revision: 1, timeMs: TIME_MS, entries, sessions: new Map() })
    expect(submitChunk(cluster, chunk(0, 0, { entries: 1, patch }))).toContain('does not contain tokens')
    expect(run(cluster, 'put a x')).toMatchObject({ type: 'committed' })
  })

  it.each([true, false])('resumes where the previous leader stopped (its decree survives: %s)', (survives) => {
    const cluster = new LoneCluster().lead()
    submitChunk(cluster, chunk(0, 1))
    const responses = restore(cluster, chunk(1, 3))
    cluster.propose()
    cluster.reelect(survives)
    expect(responses).toEqual([{ type: 'redirect', leader: null, proposed: true }])
    const again = restore(cluster, chunk(1, 3))
    if (!survives) cluster.propose()
    cluster.choose()
    cluster.mergeAll()
    if (again.length === 0) cluster.confirm()
    expect(again).toMatchObject([{ type: 'committed', value: 3n }])
    expect([...cluster.view.scan('', '')].map(([key]) => key)).toEqual(['a', 'b', 'c'])
  })

  it('fails if the cluster has entries, even from the same batch', () => {
    const cluster = new LoneCluster().lead()
    cluster.run('l1', 1, 'put z Z')
    expect(submitChunk(cluster, chunk(0, 4))).toContain('the cluster has entries.')
    expect(submitChunk(cluster, chunk(0, 4))).toContain('the cluster has entries.')
    run(cluster, 'delete z')
    expect(submitChunk(cluster, chunk(0, 4))).toBe(4)
  })

  it('rejects another backup while a restore is in progress', () => {
    const cluster = new LoneCluster().lead()
    submitChunk(cluster, chunk(0, 2))
    expect(submitChunk(cluster, chunk(0, 2, { backup: 'two' }))).toMatch(
      /^another backup is being restored: 2 of 4 entries/,
    )
    submitChunk(cluster, chunk(2, 4))
    expect(submitChunk(cluster, chunk(0, 2, { backup: 'two' }))).toContain('the cluster has entries.')
  })

  it('can be undone and then restarted', () => {
    const cluster = new LoneCluster().lead()
    expect(submitChunk(cluster, null)).toContain('nothing to undo')
    submitChunk(cluster, chunk(0, 3))
    expect(submitChunk(cluster, null)).toBe(0)
    expect(submitChunk(cluster, null)).toBe(0)
    expect([...cluster.view.scan('', '')]).toEqual([])
    expect(run(cluster, 'get a')).toMatchObject({ type: 'committed' })
    expect(submitChunk(cluster, chunk(3, 4))).toContain('was undone')
    expect(submitChunk(cluster, chunk(0, 4))).toBe(4)
    expect(submitChunk(cluster, null)).toContain('nothing to undo')
  })

  it('rejects invalid entries, and keys that an older leader wrote during the restore', () => {
    const cluster = new LoneCluster().lead()
    expect(submitChunk(cluster, chunk(0, 2, { patch: new Uint8Array([1, 2, 3]) }))).toContain('cannot be restored')
    expect(submitChunk(cluster, chunk(0, 2, { entries: 1 }))).toContain('contains 2 entries, but 1 remain')
    expect(submitChunk(cluster, chunk(0, 0))).toContain('contains 0 entries, but 4 remain')
    const odd = (key: string, revision: number, value: Value) => {
      const entries = new Map([[key, { revision, version: 0, value }]])
      return chunk(0, 1, { patch: encodePatch({ revision: 5, timeMs: 1, entries, sessions: new Map() }) })
    }
    expect(submitChunk(cluster, odd('', 1, 'x'))).toContain('must not be empty')
    expect(submitChunk(cluster, odd('a', 1, null))).toContain('has no value')
    expect(submitChunk(cluster, odd('a', 6, 'x'))).toContain('above that of the backup')
    expect([...cluster.view.scan('', '')]).toEqual([])
    submitChunk(cluster, chunk(0, 2))
    cluster.view.entries.set('c', { slot: cluster.slot, revision: 99, version: 0, value: 'theirs' })
    expect(submitChunk(cluster, chunk(2, 4))).toContain('a program has written "c" meanwhile')
  })

  it('records its source only when it is complete, and keeps that record', () => {
    const cluster = new LoneCluster().lead()
    const sourceAfterADay = () => {
      cluster.advanceTime(86_400_000)
      if (cluster.propose()) {
        cluster.choose()
        cluster.mergeAll()
      }
      return readRestore(cluster.view)?.source
    }
    submitChunk(cluster, chunk(0, 2, { cluster: 'undone' }))
    submitChunk(cluster, null)
    expect(sourceAfterADay()).toBeUndefined()
    submitChunk(cluster, chunk(0, 4, { cluster: 'lost' }))
    expect(sourceAfterADay()).toEqual({ cluster: 'lost', revision: REVISION })
    expect(cluster.view.rowCounts.sessions).toBe(1)
  })

  it('keeps its progress record while unfinished, and lets it expire afterwards', () => {
    const cluster = new LoneCluster().lead()
    submitChunk(cluster, chunk(0, 2))
    const expire = () => {
      cluster.advanceTime(3_600_000)
      const batch = cluster.propose()
      if (batch) {
        cluster.choose()
        cluster.mergeAll()
      }
      return cluster.view.rowCounts.sessions
    }
    expect(expire()).toBe(1)
    expect(submitChunk(cluster, chunk(2, 4))).toBe(4)
    expect(expire()).toBe(0)
    cluster.reelect(false)
    expect(run(cluster, 'get a')).toMatchObject({ type: 'committed' })
  })

  it('is rejected while storage is full', () => {
    const cluster = new LoneCluster().lead()
    cluster.executor.shortage = 'c:1 is full'
    expect(submitChunk(cluster, chunk(0, 2))).toContain('c:1 is full')
    cluster.executor.shortage = null
    expect(submitChunk(cluster, chunk(0, 2))).toBe(2)
  })

  it('is redirected by a follower', () => {
    const cluster = new LoneCluster()
    const leader = { id: '00000000000000aa', address: '127.0.0.1:1' }
    cluster.executor.deposed(leader)
    expect(restore(cluster, chunk(0, 2))).toEqual([{ type: 'redirect', leader, proposed: false }])
  })
})
