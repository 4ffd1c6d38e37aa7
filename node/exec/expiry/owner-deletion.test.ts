import { afterEach, describe, expect, test } from 'vitest'
import type { ExecutorOptions } from '../options.ts'
import { createTestLeader, type TestLeader } from '../testing/lead.ts'

let leader: TestLeader
afterEach(() => leader.close())

/**
 * Starts a leader and writes the key `session`, which owns `k/100`, `k/101` and so on. `keys` is the number of owned
 * keys.
 */
async function withOwner(
  keys: number,
  options: Partial<ExecutorOptions> = { ownedMax: 3, programOwnedMax: 3 },
): Promise<void> {
  leader = await createTestLeader(options)
  await run('put "session" "ann" ttl 1000; put "other" 1;')
  for (let from = 0; from < keys; from += 1_000) {
    await run(`for i in range(${from}, ${Math.min(keys, from + 1_000)}) { put ("k/" + str(100 + i)) 1 ttl "session"; }`)
  }
}

function submit(text: string) {
  const responses = leader.submit(text)
  while (leader.jobs.length > 0) leader.parse()
  return responses
}

async function run(text: string) {
  const responses = submit(text)
  await leader.decree()
  return responses[0]
}

/** Runs one expiry pass, in which the leader deletes as many expired keys as fit into one decree. */
async function sweep(): Promise<void> {
  leader.executor.expire(0)
  await leader.decree()
  leader.turn()
}

async function sweepAll(): Promise<void> {
  for (let left = 10; left > 0; left -= 1) await sweep()
}

const storedKeys = () => Array.from(leader.view.scan('', ''), ([key]) => key)

describe('while an expired owner is being deleted over several decrees', () => {
  async function halfExpired(): Promise<void> {
    await withOwner(10)
    leader.wallClockMs += 1_000
    await sweep()
    expect(storedKeys()).toEqual(['k/104', 'k/105', 'k/106', 'k/107', 'k/108', 'k/109', 'other', 'session'])
  }

  test.each([
    ['if !exists "session" { return false; } put "session" "ann" ttl 1000; return true;', false],
    ['return get "k/109";', null],
    ['return len(scan "k/");', 0n],
    ['return len(owned("session"));', 0n],
    ['put "k/109" 2 ttl keep; return version "k/109";', 0n],
  ])('a program that accesses the owner or its keys waits, then finds them deleted: %s', async (text, value) => {
    await halfExpired()
    const responses = submit(text)
    await leader.decree()
    expect(responses).toEqual([])
    await sweepAll()
    expect(responses).toMatchObject([{ type: 'committed', value }])
  })

  test('other programs do not wait', async () => {
    await halfExpired()
    expect(await run('put "k/100" 2; return get "other";')).toMatchObject({ value: 1n })
    await sweepAll()
    expect(storedKeys()).toEqual(['k/100', 'other'])
  })

  test('the owner cannot be renewed under a new leader', async () => {
    await halfExpired()
    leader.executor.deposed(null)
    leader.executor.leading(4, null, 0)
    leader.executor.established()
    const responses = submit('if exists "session" { put "session" "ann" ttl 1000; }')
    await sweepAll()
    expect(responses).toMatchObject([{ type: 'committed' }])
    expect(storedKeys()).toEqual(['other'])
  })

  test('a waiting program does not keep the leader busy, and fails at its deadline', async () => {
    await halfExpired()
    const responses = submit('get "session";')
    expect(leader.executor.wantsTurn).toBe(false)
    leader.executor.expire(1_001)
    expect(responses).toMatchObject([{ code: 'timeout' }])
  })

  test('a waiting program is redirected when the leader is deposed', async () => {
    await halfExpired()
    const responses = submit('get "session";')
    leader.executor.deposed(null)
    expect(responses).toEqual([{ type: 'redirect', leader: null, proposed: false }])
  })
})

describe('a program that deletes an owner with too many keys', () => {
  test('commits, and neither it nor a later program sees the keys', async () => {
    await withOwner(10)
    const text = 'delete "session"; return str(exists "session") + str(exists "k/105") + str(len(scan "k/"));'
    expect(await run(text)).toMatchObject({ type: 'committed', value: 'falsefalse0' })
    const later = submit('return len(scan "k/");')
    await sweepAll()
    expect(later).toMatchObject([{ value: 0n }])
    expect(storedKeys()).toEqual(['other'])
  })

  test('succeeds even if deleting the keys would exceed the cost limit', async () => {
    await withOwner(5_000, {})
    await run('put "small" 1; put "its key" 1 ttl "small";')
    expect(await run('delete "session"; delete "small"; put "small" 2;')).toMatchObject({ type: 'committed' })
    await sweepAll()
    expect(storedKeys()).toEqual(['other', 'small'])
  })

  test('can recreate one of the keys, which survives the deletion', async () => {
    await withOwner(10)
    await run('put "k/200" 1 ttl "session"; delete "session"; put "k/105" 2 ttl keep;')
    await sweepAll()
    expect(storedKeys()).toEqual(['k/105', 'other'])
    expect(leader.view.get('k/105')).toMatchObject({ version: 0 })
  })

  test('cannot recreate the owner, because the new owner would inherit the keys', async () => {
    await withOwner(10)
    expect(await run('delete "session"; put "session" "bob";')).toMatchObject({ code: 'limit_exceeded' })
    await sweepAll()
    expect(storedKeys()).toHaveLength(12)
  })

  test('deletes nothing if it aborts', async () => {
    await withOwner(10)
    expect(await run('delete "session"; abort "no";')).toMatchObject({ type: 'aborted' })
    await sweepAll()
    expect(storedKeys()).toHaveLength(12)
  })
})

test('an owner with few keys is deleted with them in one transaction', async () => {
  await withOwner(3)
  await run('delete "session";')
  expect(storedKeys()).toEqual(['other'])
})
