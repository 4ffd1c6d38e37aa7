import { afterEach, describe, expect, test } from 'vitest'
import { type KeyRange, Response as WireResponse } from '../../../proto/gen/decree/v1/store.ts'
import { encodeFullResult } from '../../codec/result.ts'
import type { ExecutorOptions } from '../options.ts'
import type { Response } from '../requests.ts'
import { createTestLeader, type TestLeader } from '../testing/lead.ts'

// These tests never call `Executor.expire` unless they say so, which has the same effect as an endless backlog.

let leader: TestLeader
afterEach(() => leader.close())

/** Runs `program`, whose keys expire after 1,000 ms, and then advances the clock until they are overdue. */
async function withOverdue(program: string, options: Partial<ExecutorOptions> = {}): Promise<void> {
  leader = await createTestLeader(options)
  expect(await run(program)).toMatchObject({ type: 'committed' })
  leader.wallClockMs += 1_100
}

function submit(text: string): readonly Response[] {
  const responses = leader.submit(text)
  while (leader.jobs.length > 0) leader.parse()
  return responses
}

async function responseIn(responses: readonly Response[]): Promise<Response | undefined> {
  for (let left = 500; left > 0 && responses.length === 0; left -= 1) {
    leader.turn()
    await leader.decree()
  }
  return responses[0]
}

const run = (text: string) => responseIn(submit(text))
const storedKeys = () => Array.from(leader.view.scan('', ''), ([key]) => key)

function query(ranges: readonly Partial<KeyRange>[], needsHistory: boolean): Promise<Response | undefined> {
  const options = { revision: 0, limit: 10, reverse: false, keysOnly: false, count: false, local: false, needsHistory }
  const query = { ...options, ranges: ranges.map((range) => ({ prefix: '', from: '', to: '', ...range })) }
  const request = { session: 'r1', number: 1, acked: 0, deadlineMs: 1_000, kind: { type: 'rows', query } } as const
  const responses: Response[] = []
  leader.executor.submit(request, (response) => responses.push(response), 0)
  return responseIn(responses)
}

describe('a program', () => {
  const KEYS = 'put "code" 1 ttl 1000; put "lease" 1 ttl 1000; put "seat" 1 ttl "lease"; put "unread" 1 ttl 1000;'

  test.each([
    ['return exists "code";', false, ['lease', 'seat', 'unread']],
    ['return len(scan "co" reverse);', 0n, ['lease', 'seat', 'unread']],
    ['return exists "seat";', false, ['code', 'unread']],
    ['return len(scan "se");', 0n, ['code', 'unread']],
    ['return len(owned("lease"));', 0n, ['code', 'unread']],
    ['put "lease" 2; return version "lease";', 0n, ['code', 'lease', 'unread']],
  ])('has the overdue keys that it encounters deleted first: %s', async (text, value, left) => {
    await withOverdue(KEYS)
    expect(await run(text)).toMatchObject({ type: 'committed', value })
    expect(storedKeys()).toEqual(left)
  })

  test('commits at the revision after the deletion', async () => {
    await withOverdue(KEYS)
    expect(await run('put "code" 2; return revision "code";')).toMatchObject({ revision: 3, value: 3n })
  })

  test('still sees a key that has only just expired', async () => {
    await withOverdue(KEYS)
    leader.wallClockMs -= 1
    expect(await run('return exists "code";')).toMatchObject({ value: true })
  })

  test.each([true, false])('misses no key that expires after a periodic check (merged: %s)', async (isMerged) => {
    leader = await createTestLeader()
    submit('put "code" 1 ttl 1000;')
    if (isMerged) await leader.decree()
    for (const ms of [900, 200]) {
      leader.wallClockMs += ms
      leader.executor.expire(0)
    }
    expect(await run('return exists "code";')).toMatchObject({ value: false })
  })

  test('sees overdue keys until the pause after an outage is over', async () => {
    await withOverdue(KEYS)
    leader.servedMs = 9_999
    expect(await run('return exists "code" && exists "seat";')).toMatchObject({ value: true })
    leader.servedMs = 10_000
    expect(await run('return exists "code" || exists "seat";')).toMatchObject({ value: false })
  })

  test('that only reads is answered after the deletion has been chosen', async () => {
    await withOverdue(KEYS)
    const responses = submit('return exists "code";')
    await leader.decree(() => {
      leader.executor.roundStarted(9)
      leader.executor.confirmed(9)
      expect(responses).toEqual([])
    })
    expect(responses).toMatchObject([{ value: false, revision: 2 }])
  })

  test('that reads many overdue keys runs only twice', async () => {
    await withOverdue('for n in range(500) { put key(n) 1 ttl 1000; }')
    expect(await run('for n in range(500) { get key(n); } return uuid();')).toMatchObject({ value: 'uuid 2' })
  })

  test.each([{ expiredMax: 7 }, { batchBytesMax: 8_000 }, { metadataBytesMax: 1 }])(
    'scans past more overdue keys than one step deletes: %o',
    async (options) => {
      await withOverdue('put "z" 1;', options)
      for (let part = 0; part < 8; part += 1) await run(`for n in range(40) { put key("k", ${part}, n) 1 ttl 1000; }`)
      expect(storedKeys()).toHaveLength(321)
      leader.wallClockMs += 1_100
      expect(await run('return (scan "" limit 1)[0][0];')).toMatchObject({ value: 'z' })
      expect(storedKeys()).toEqual(['z'])
    },
  )

  test('that scans a backlog leaves room in each batch for other requests', async () => {
    await withOverdue('for n in range(100) { put key("k", n) 1 ttl 1000; }', { expiredMax: 10 })
    const scan = submit('return len(scan "k");')
    expect(await run('put "other" 1;')).toMatchObject({ type: 'committed' })
    expect(storedKeys()).toHaveLength(91)
    expect(await responseIn(scan)).toMatchObject({ value: 0n })
  })

  test('waits until an overdue owner with many keys has been deleted', async () => {
    await withOverdue('put "lease" 1 ttl 1000; for n in range(10) { put key(n) 1 ttl "lease"; }', { ownedMax: 3 })
    const responses = submit('return exists key(9);')
    expect(await responseIn(responses)).toBeUndefined()
    for (let left = 5; left > 0; left -= 1) {
      leader.executor.expire(0)
      await leader.decree()
    }
    expect(await responseIn(responses)).toMatchObject({ value: false })
    expect(storedKeys()).toEqual([])
  })
})

describe('a query', () => {
  test('returns a page without overdue keys', async () => {
    await withOverdue('put "a" 1 ttl 1000; put "b" 1; put "z" 1 ttl 1000; put "c" 1 ttl "z";')
    const response = await query([{ to: 'd' }], false)
    if (response?.type !== 'committed') throw new Error('the query failed')
    const page = WireResponse.decode(encodeFullResult(response)).kind?.value
    expect(page).toMatchObject({ rows: { entries: [{ key: 'b' }], more: false } })
    expect(storedKeys()).toEqual(['b'])
  })

  test('for the history has all overdue keys in its ranges deleted, even beyond its limit', async () => {
    await withOverdue(
      'for n in range(100) { put key("b", n) 1 ttl 1000; } put "a/last" 1 ttl 1000; put "c" 1 ttl 1000;',
    )
    for (const part of [1, 2, 3]) await run(`for n in range(1500) { put key("a", ${part}, n) 1; }`)
    const ranges = Array.from({ length: 100 }, (_, n) => ({ prefix: `b/${String(n).padStart(20, '0')}` }))
    const response = await query([{ prefix: 'a/' }, ...ranges], true)
    expect(response).toMatchObject({ type: 'committed', revision: leader.view.revision })
    expect(storedKeys().slice(4_500)).toEqual(['c'])
  })

  test('for the history finds an overdue key that the store has not merged yet', async () => {
    leader = await createTestLeader()
    submit('put "code" 1 ttl 1000;')
    leader.wallClockMs += 1_100
    expect(await query([{}], true)).toMatchObject({ revision: 2 })
    expect(storedKeys()).toEqual([])
  })
})
