import { describe, expect, test } from 'vitest'
import { callerWith } from '../../access/index.ts'
import type { Response } from '../requests.ts'
import { createTestLeader, type TestLeader } from '../testing/lead.ts'
import { LoneCluster, type Sent } from '../testing/lone-cluster.ts'

const typesOf = (sent: readonly Sent[]) =>
  sent.map(({ responses }) => responses.map((response) => (response.type === 'failed' ? response.code : response.type)))

const responded = (sent: readonly Sent[]): number => sent.filter(({ responses }) => responses.length > 0).length

/** Submits each request in its own event loop turn, so that the per-turn time limit does not defer any of them. */
function spread(cluster: LoneCluster, count: number, text: string): readonly Sent[] {
  return Array.from({ length: count }, (_, index) => {
    const sent = cluster.run(`l${index}`, 1, text)
    cluster.turn()
    return sent
  })
}

// In these tests every step of work takes 1 ms by the executor's clock.
describe('a turn of the event loop', () => {
  test('executes requests until its budget is spent, and leaves the rest to later turns, in order', () => {
    const cluster = new LoneCluster({ turnMsMax: 2 }).lead()
    const sent = ['a', 'b', 'c', 'd', 'e'].map((letter, index) => cluster.run(`l${index}`, 1, `append k ${letter}`))
    cluster.decree()
    expect(cluster.view.get('k')?.value).toBe('ab')
    expect(cluster.executor.wantsTurn).toBe(true)
    cluster.finish()
    expect(typesOf(sent)).toEqual(sent.map(() => ['committed']))
    expect(cluster.view.get('k')?.value).toBe('abcde')
  })

  test('does not get a new budget from ticks or consensus events', () => {
    const cluster = new LoneCluster({ turnMsMax: 2 }).lead()
    for (const letter of 'abcde') cluster.run(`l${letter}`, 1, `append k ${letter}`)
    cluster.executor.expire(cluster.nowMs)
    cluster.confirm()
    expect(cluster.executor.takeBatch()?.count).toBe(2)
  })

  test('is followed by an idle turn if a single request far exceeded the budget', () => {
    const cluster = new LoneCluster({ turnMsMax: 0.4 }).lead()
    cluster.run('l1', 1, 'append k a')
    expect(cluster.executor.isTurnLong).toBe(true)
    expect(cluster.executor.turn(cluster.nowMs)).toBe(false)
    cluster.run('l2', 1, 'append k b')
    expect(cluster.executor.turn(cluster.nowMs)).toBe(true)
    expect(cluster.executor.takeBatch()?.count).toBe(1)
  })

  test('answers only as many confirmed reads as it has time for', () => {
    const cluster = new LoneCluster({ turnMsMax: 4 }).lead()
    const sent = spread(cluster, 10, 'get k')
    cluster.confirm()
    expect(responded(sent)).toBe(4)
    expect(cluster.executor.wantsRound).toBe(false)
    expect(cluster.finish()).toBe(3)
    expect(typesOf(sent)).toEqual(sent.map(() => ['committed']))
  })

  test('answers only as many chosen writes as it has time for, and executes nothing until all are answered', () => {
    const cluster = new LoneCluster({ turnMsMax: 4 }).lead()
    const sent = spread(cluster, 10, 'append k x')
    cluster.decree()
    expect(responded(sent)).toBe(4)
    cluster.turn()
    cluster.run('llate', 1, 'append k y')
    cluster.turn()
    expect(responded(sent)).toBe(7)
    expect(cluster.executor.hasBatch).toBe(false)
    cluster.finish()
    expect(cluster.view.get('k')?.value).toBe('xxxxxxxxxxy')
  })

  test('leaves unsent results that are still delivered if the leader is deposed', () => {
    const cluster = new LoneCluster({ turnMsMax: 4 }).lead()
    const sent = spread(cluster, 10, 'append k x')
    cluster.decree()
    expect(cluster.executor.unsentResponses).toBe(6)
    cluster.executor.deposed(null)
    expect(typesOf(sent)).toEqual(sent.map(() => ['committed']))
  })

  test('does not request another turn if the batch is full or the leader is deposed', () => {
    const cluster = new LoneCluster({ turnMsMax: 1, batchBytesMax: 300 }).lead()
    const sent = [1, 2].map((index) => cluster.run(`l${index}`, 1, `put k ${'x'.repeat(150)}`))
    cluster.turn()
    cluster.turn()
    expect(cluster.executor.wantsTurn).toBe(false)
    cluster.propose()
    cluster.run('l3', 1, 'put k y')
    cluster.executor.deposed(null)
    expect(cluster.executor.wantsTurn).toBe(false)
    expect(typesOf(sent)).toEqual([['redirect'], ['redirect']])
  })

  test('defers compilation and its errors to a later turn once the budget is spent', () => {
    const cluster = new LoneCluster({ turnMsMax: 1 }).lead()
    const first = cluster.run('l0', 1, 'put a A')
    const others = ['syntax', 'put b $x', 'apart one; put c C', 'put d D'].map((text, index) =>
      cluster.run(`l${index + 1}`, 1, text),
    )
    const late = cluster.run('l9', 1, 'syntax', { deadlineMs: cluster.nowMs + 1 })
    expect(typesOf([...others, late])).toEqual([[], [], [], [], []])
    cluster.nowMs += 2
    cluster.finish()
    cluster.parsed()
    cluster.finish()
    expect(typesOf([first, ...others, late])).toEqual([
      ['committed'],
      ['syntax_error'],
      ['missing_parameter'],
      ['committed'],
      ['committed'],
      ['timeout'],
    ])
  })

  test('charges rejected programs to its budget', () => {
    const cluster = new LoneCluster({ turnMsMax: 2 }).lead()
    const sent = [1, 2, 3].map((index) => cluster.run(`l${index}`, 1, 'syntax'))
    expect(typesOf(sent)).toEqual([['syntax_error'], ['syntax_error'], []])
  })

  test('deletes only as many expired keys as it has time for', () => {
    const cluster = new LoneCluster({ turnMsMax: 4 }).lead()
    cluster.run('l1', 1, Array.from({ length: 10 }, (_, index) => `put k${index} x 1000`).join('; '))
    cluster.finish()
    for (const left of [6, 2, 0]) {
      cluster.advanceTime(1_000)
      cluster.decree()
      expect(cluster.view.rowCounts.entries).toBe(left)
    }
  })

  test('merges only part of a large decree, and executes nothing until the rest is merged', async () => {
    const leader = await createTestLeader({ turnMsMax: 10 })
    leader.submit('for i in range(100) { put ("k" + str(i)) i; }')
    const writing = leader.decree()
    const responses = leader.submit('return len(scan "k");')
    let turns = 0
    for (; !leader.executor.wantsRound; turns += 1) leader.turn()
    expect(turns).toBeGreaterThanOrEqual(10)
    await writing
    await leader.decree()
    expect(responses).toMatchObject([{ value: 100n }])
    await leader.close()
  })

  test('does not finish a large merge in order to delete expired keys', async () => {
    const leader = await createTestLeader({ turnMsMax: 10 })
    leader.submit('put "lease" 1 ttl 1s;')
    await leader.decree()
    leader.submit('for i in range(100) { put ("k" + str(i)) i; }')
    // The key expires while the large batch is in flight.
    const writing = leader.decree(() => {
      leader.wallClockMs += 2_000
      leader.executor.expire(0)
    })
    expect(leader.executor.hasBatch).toBe(true)
    expect(leader.executor.takeBatch()).toBeNull()
    expect(leader.view.isMerging).toBe(true)
    await writing
    while (leader.view.get('lease') !== undefined) await leader.decree()
    await leader.close()
  })
})

describe('consecutive reads', () => {
  function afterWrite(): LoneCluster {
    const cluster = new LoneCluster({ turnMsMax: 100, readStreakMsMax: 2 }).lead()
    cluster.run('l0', 1, 'put k x')
    cluster.finish()
    return cluster
  }

  const read = (cluster: LoneCluster, count: number) =>
    Array.from({ length: count }, (_, index) => cluster.run('lreader', index + 1, 'get k'))

  test('yield early after a write, and continue in later turns', () => {
    const cluster = afterWrite()
    const sent = read(cluster, 6)
    cluster.confirm()
    expect(responded(sent)).toBe(2)
    expect(cluster.finish()).toBe(3)
    cluster.confirm()
    expect(typesOf(sent)).toEqual(sent.map(() => ['committed']))
  })

  test('get the whole turn if nothing was written for a second', () => {
    const cluster = afterWrite()
    cluster.nowMs += 1_000
    const sent = read(cluster, 20)
    cluster.confirm()
    expect(responded(sent)).toBe(20)
  })

  test("let another session's write commit while most of them are still queued", () => {
    const cluster = afterWrite()
    const reads = read(cluster, 32)
    cluster.turn()
    const write = cluster.run('l1', 1, 'put k y')
    cluster.turn()
    cluster.decree()
    expect(typesOf([write])).toEqual([['committed']])
    expect(responded(reads)).toBe(5)
  })

  test('do not split the batch of the writes between them', () => {
    const cluster = afterWrite()
    for (let number = 1; number <= 30; number++) cluster.run('l1', number, number % 3 === 0 ? 'append k y' : 'get k')
    expect(cluster.executor.takeBatch()?.count).toBe(10)
  })

  test('do not reduce the time for deleting expired keys', () => {
    const cluster = afterWrite()
    cluster.run('l1', 1, Array.from({ length: 10 }, (_, index) => `put k${index} x 1000`).join('; '))
    cluster.finish()
    cluster.advanceTime(1_000)
    cluster.run('l2', 1, 'put k y')
    read(cluster, 32)
    cluster.decree()
    expect(cluster.view.rowCounts.entries).toBe(1)
  })
})

describe('work that is not charged for value size', () => {
  const ADMIN = callerWith('admin')
  const WRITER = callerWith('writer')
  const VALUE = `"${'x'.repeat(1_000)}"`

  /**
   * Calls `act`, then runs event loop turns until `isDone` returns true, committing one decree per turn. Returns the
   * highest number of store reads in a single turn.
   */
  async function maxReadsPerTurn(leader: TestLeader, act: () => void, isDone: () => boolean): Promise<number> {
    const { get } = leader.view
    let reads = 0
    let most = 0
    leader.view.get = (key) => {
      reads += 1
      return get(key)
    }
    for (act(); !isDone(); await leader.decree()) {
      most = Math.max(most, reads)
      reads = 0
      leader.executor.expire(0)
      leader.turn()
    }
    leader.view.get = get
    return Math.max(most, reads)
  }

  /**
   * Creates a leader with 20 stored values of 1,000 bytes each. The leader can read only five values per event loop
   * turn.
   */
  async function filled(lifetime = ''): Promise<TestLeader> {
    const leader = await createTestLeader({ metadataBytesMax: 5_000, turnMsMax: 1 })
    leader.submit(`put "owner" 1 ttl 1s; for i in range(20) { put ("k" + str(i)) ${VALUE} ${lifetime}; }`)
    await leader.decree()
    return leader
  }

  async function withWriter(): Promise<TestLeader> {
    const leader = await filled()
    for (const [name, { hash }] of Object.entries({ admin: ADMIN, writer: WRITER })) {
      const token = {
        name,
        hash,
        read: [],
        write: name === 'admin' ? [] : ['k'],
        isAdmin: name === 'admin',
        expiresMs: null,
      }
      leader.executor.administer({ type: 'tokens', request: { type: 'add', token }, caller: ADMIN }, () => undefined, 0)
      await leader.decree()
    }
    return leader
  }

  function submit(leader: TestLeader, session: string, text: string): readonly Response[] {
    const responses: Response[] = []
    const kind = { type: 'program', text, parameters: new Map() } as const
    const request = { session, number: 1, acked: 0, deadlineMs: 1_000, caller: WRITER, kind }
    leader.executor.submit(request, (response) => responses.push(response), 0)
    return responses
  }

  test('is spread over turns for a write-only token, but commits as one transaction', async () => {
    const leader = await withWriter()
    let responses: readonly Response[] = []
    const act = (): void => {
      responses = submit(leader, 'x1', 'for i in range(20) { put ("k" + str(i)) i; }')
    }
    expect(await maxReadsPerTurn(leader, act, () => responses.length > 0)).toBe(5)
    expect(responses).toMatchObject([{ type: 'committed', revision: leader.view.revision }])
    const entries = [...leader.view.scan('k', '')].map(([, entry]) => entry)
    expect(entries).toMatchObject(entries.map(() => ({ version: 1, revision: leader.view.revision })))
    await leader.close()
  })

  test('lets the requests of other sessions run in between', async () => {
    const leader = await withWriter()
    const long = submit(leader, 'x1', 'for i in range(20) { delete ("k" + str(i)); }')
    const short = submit(leader, 'x2', 'put "k" 1;')
    await maxReadsPerTurn(
      leader,
      () => undefined,
      () => long.length > 0,
    )
    const revisions = [short, long].map(([response]) => (response?.type === 'committed' ? response.revision : 0))
    expect(revisions).toEqual([leader.view.revision - 1, leader.view.revision])
    await leader.close()
  })

  test('sees the latest version of a key that it has read before', async () => {
    const leader = await withWriter()
    for (const session of ['x1', 'x2', 'x3']) {
      const responses = submit(leader, session, `put "k0" ${VALUE};`)
      await maxReadsPerTurn(
        leader,
        () => undefined,
        () => responses.length > 0,
      )
    }
    expect(leader.view.get('k0')?.version).toBe(3)
    await leader.close()
  })

  test('is spread over turns for an expired owner, which is still deleted together with its keys', async () => {
    const leader = await filled('ttl "owner"')
    const counts = new Set<number>()
    const isDone = (): boolean => counts.add(leader.view.rowCounts.entries).has(0)
    const act = (): void => {
      leader.wallClockMs += 2_000
    }
    expect(await maxReadsPerTurn(leader, act, isDone)).toBe(5)
    expect([...counts]).toEqual([21, 0])
    await leader.close()
  })
})

describe("the memory used by a batch's responses", () => {
  test('is limited by closing the batch early', () => {
    const cluster = new LoneCluster({ responsesBytesMax: 25_000 }).lead()
    const sent = [1, 2, 3].map((index) => cluster.run(`l${index}`, 1, `put a ${index}; large 10000`))
    cluster.decree()
    expect(typesOf(sent)).toEqual([['committed'], ['committed'], []])
    cluster.decree()
    expect(typesOf(sent)).toEqual(sent.map(() => ['committed']))
  })

  test('is limited when one request is retried many times', () => {
    const cluster = new LoneCluster({ responsesBytesMax: 25_000 }).lead()
    const sent = [1, 2, 3, 4].map(() => cluster.run('l1', 1, 'put a A; large 10000'))
    cluster.decree()
    expect(typesOf(sent)).toEqual([['committed'], ['committed'], ['redirect'], ['redirect']])
    expect(sent[3]?.responses).toEqual([{ type: 'redirect', leader: null, proposed: true }])
    expect(typesOf([cluster.run('l1', 1, 'put a A; large 10000')])).toEqual([['committed']])
  })

  test('is limited before the term is established', () => {
    const cluster = new LoneCluster({ responsesBytesMax: 25_000 }).lead()
    cluster.run('l1', 1, 'put a A; large 10000')
    cluster.decree()
    cluster.run('l2', 1, 'put b B')
    cluster.propose()
    cluster.reelect(true)
    const sent = [1, 2, 3].map(() => cluster.run('l1', 1, 'put a A; large 10000'))
    cluster.choose()
    expect(typesOf(sent)).toEqual([['committed'], ['committed'], ['redirect']])
  })
})
