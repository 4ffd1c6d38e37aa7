import { expect, test } from 'vitest'
import { differentStatements } from '../../../lang/testing/large.ts'
import type { Response } from '../requests.ts'
import { createTestLeader, type TestLeader } from '../testing/lead.ts'

async function run(leader: TestLeader, session: string, text: string): Promise<Response | undefined> {
  const responses = leader.submit(text, session)
  await leader.decree()
  return responses[0]
}

const committed = (revision: number, reads: Record<string, string>) => ({
  type: 'committed',
  revision,
  reads: new Map(Object.entries(reads)),
  value: null,
  complete: true,
})

test('real programs run against a real store, each exactly once', async () => {
  const leader = await createTestLeader()
  expect(await run(leader, 'l1', 'put "a" "A"; put "b" "B";')).toEqual(committed(1, {}))
  expect(await run(leader, 'l2', 'get "a"; get "b"; get "c";')).toEqual(committed(1, { a: 'A', b: 'B' }))
  const swap = 'x = get "a"; put "a" get "b"; put "b" x + "!"; get "a";'
  expect(await run(leader, 'l3', swap)).toEqual(committed(2, { a: 'A', b: 'B' }))
  expect(await run(leader, 'l3', swap)).toEqual(committed(2, { a: 'A', b: 'B' }))
  expect(await run(leader, 'l4', 'get "a"; get "b";')).toEqual(committed(2, { a: 'B', b: 'A!' }))
  expect(leader.view.get('b')).toMatchObject({ slot: 2, revision: 2, version: 1 })
  await leader.close()
})

test('language errors include their code and position', async () => {
  const leader = await createTestLeader()
  const rejected = { code: 'syntax_error', outcome: 'none', position: { line: 1 } }
  expect(await run(leader, 'l1', 'put "a" ;')).toMatchObject(rejected)
  const failed = await run(leader, 'l2', 'put "a" "A"; if get "a" { put "a" "B"; }')
  expect(failed).toMatchObject({ type: 'failed', code: 'type_error', outcome: 'none', position: { line: 1 } })
  expect(leader.view.get('a')).toBeUndefined()
  await leader.close()
})

test("a missing parameter is rejected immediately, with the language's message and position", async () => {
  const leader = await createTestLeader()
  const missing = leader.submit('put "a" 1;\nput "b" $x;')
  expect(missing).toMatchObject([
    {
      code: 'missing_parameter',
      message: 'the parameter $x is missing (line 2, column 9)',
      outcome: 'none',
      position: { line: 2, column: 9 },
    },
  ])
  await leader.close()
})

test('scans merge the store and all layers in code point order, and skip deleted keys', async () => {
  const leader = await createTestLeader()
  await run(leader, 'l1', 'put "k\uffff" 1; put "k😀" 2; put "k" 3; put "l" 4;')
  leader.submit('delete "k"; put "k0" 5;')
  const seen = leader.submit('put "x" 0; put "k1" 6; delete "k0"; return scan "k";')
  await leader.decree()
  const value = [
    ['k1', 6n],
    ['k\uffff', 1n],
    ['k😀', 2n],
  ]
  expect(seen).toMatchObject([{ type: 'committed', value }])
  await leader.close()
})

test('large programs with a new shape are parsed off-thread, and each gets its own result or error', async () => {
  const leader = await createTestLeader()
  const large = (literal: string) => `${differentStatements(60)} put "large" get "large" + ${literal};`
  const first = leader.submit(large('"a"'))
  const second = leader.submit(large('"b"'))
  const fails = leader.submit(large('1').replace('get "large"', '"no"'))
  const wrong = leader.submit(`${large('"c"')} put "large";`)
  const small = leader.submit('put "small" 1;')
  await leader.decree()
  expect(small).toMatchObject([{ type: 'committed', revision: 1 }])
  expect([first, second, fails, wrong]).toEqual([[], [], [], []])
  while (leader.jobs.length > 0) leader.parse()
  await leader.decree()
  expect([first, second]).toMatchObject([[{ type: 'committed', revision: 2 }], [{ type: 'committed', revision: 3 }]])
  expect(fails).toMatchObject([{ type: 'failed', code: 'type_error' }])
  expect(wrong).toMatchObject([{ type: 'failed', code: 'syntax_error', position: { line: 1 } }])
  expect(leader.view.get('large')?.value).toBe('ab')
  // This program needs no parse job, because it differs from the cached program only in its literals.
  const known = leader.submit(large('"d"'))
  expect(leader.jobs).toEqual([])
  await leader.decree()
  expect(known).toMatchObject([{ type: 'committed' }])
  await leader.close()
})
