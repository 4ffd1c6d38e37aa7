import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { Request, Response } from '../requests.ts'
import { createTestLeader, type TestLeader } from '../testing/lead.ts'

const WHY = 'c:1 is full: delete something'

describe('a leader with full storage', () => {
  let leader: TestLeader
  let session: string
  let numbers: number

  beforeEach(async () => {
    leader = await createTestLeader()
    numbers = 0
    const opened = await ask({ type: 'open' }, '')
    session = opened?.type === 'opened' ? `s${opened.session}` : ''
    await run('put "a" "12345"; put "b" "12345"; put "n" 127;')
    leader.executor.shortage = WHY
  })

  afterEach(() => leader.close())

  async function ask(kind: Request['kind'], of = session, number = ++numbers): Promise<Response | undefined> {
    const responses: Response[] = []
    const request = { session: of, number, acked: 1, deadlineMs: 1_000, kind }
    leader.executor.submit(request, (response) => responses.push(response), 0)
    await leader.decree()
    expect(responses).toHaveLength(1)
    return responses[0]
  }

  const run = (text: string, number?: number) => ask({ type: 'program', text, parameters: new Map() }, session, number)

  it.each([
    ['a new key', 'put "c" "";'],
    ['a larger value', 'put "a" "123456";'],
    ['a transaction that adds more than it deletes', `delete "a"; put "b" "${'1'.repeat(100)}";`],
    ['a large result, which is recorded', `for k in [] { put k 1; } return "${'1'.repeat(300)}";`],
    ['a new key in place of a shorter one', 'delete "a"; put "aa" "12345";'],
  ])('rejects %s, with a reason and without effect', async (_, text) => {
    const before = ['a', 'b', 'c', 'aa'].map((key) => leader.view.get(key))
    expect(await run(text)).toEqual({ type: 'failed', code: 'limit_exceeded', message: WHY, outcome: 'none' })
    expect(['a', 'b', 'c', 'aa'].map((key) => leader.view.get(key))).toEqual(before)
  })

  it.each([
    ['reads', 'get "a";'],
    ['deletes', 'delete "a";'],
    ['deletes of missing keys', 'delete "z";'],
    ['a value of the same size', 'put "a" "54321";'],
    ['a counter', 'put "n" get "n" + 1;'],
    ['a smaller value', 'put "a" "";'],
    ['a transaction that frees as much as it adds', 'put "a" ""; put "b" "1234567890";'],
    ['a read with a large result', `return "${'1'.repeat(300)}";`],
  ])('accepts %s', async (_, text) => {
    expect((await run(text))?.type).toBe('committed')
  })

  it('lets a program abort after a write that would not fit', async () => {
    expect((await run('put "c" "x"; abort "no";'))?.type).toBe('aborted')
  })

  it('still opens sessions and answers outcome queries', async () => {
    expect(await ask({ type: 'open' }, '')).toMatchObject({ type: 'opened' })
    const asked = numbers + 1
    expect(await ask({ type: 'outcome', number: asked })).toMatchObject({ code: 'cancelled' })
  })

  it('records a rejection in a client session, so that a duplicate cannot run once space is available', async () => {
    await run('put "c" 1;', 50)
    leader.executor.shortage = null
    expect(await run('put "c" 1;', 50)).toMatchObject({ code: 'limit_exceeded', message: WHY })
    expect(leader.view.get('c')).toBeUndefined()
    expect(await run('put "c" 1;', 51)).toMatchObject({ type: 'committed' })
  })

  it('does not record a rejection in a one-request session, so the request can be retried', async () => {
    const { sessions } = leader.view.rowCounts
    const own = () => ask({ type: 'program', text: 'put "c" 1;', parameters: new Map() }, 'xown', 1)
    expect(await own()).toMatchObject({ code: 'overloaded', outcome: 'none', retryAfterMs: 1_000 })
    expect(leader.view.rowCounts.sessions).toBe(sessions)
    leader.executor.shortage = null
    expect(await own()).toMatchObject({ type: 'committed' })
  })
})
