import { beforeEach, describe, expect, it, vi } from 'vitest'
import { ForwardFrame } from '../../proto/gen/decree/v1/peer.ts'
import type { ExecutorOptions } from '../exec/options.ts'
import type { Response } from '../exec/requests.ts'
import { createTestLeader, type TestLeader } from '../exec/testing/lead.ts'
import { decodeForwarded, encodeForwarded } from '../forward/codec.ts'
import { ETCD_LIMITS } from './etcd.ts'
import { type Caller, callerOf, callerWith, managingLeases } from './index.ts'

const LEASE = '"etcd/lease/0000000000000001"'
const GRANT = `put ${LEASE} 60 ttl 60s;`
const REVOKE = `delete ${LEASE};`
const COMMITTED = { type: 'committed' }
const DENIED = { type: 'failed', code: 'not_allowed' }
const TOO_LARGE = { type: 'failed', code: 'limit_exceeded', outcome: 'none' }

let leader: TestLeader
let requests = 0

/** Submits the request as if from a follower, so that forwarding is tested too. */
async function run(caller: Caller, text: string, managesLeases = false): Promise<Response | undefined> {
  const responses: Response[] = []
  const kind = { type: 'program', text, parameters: new Map() } as const
  const request = {
    session: `x${++requests}`,
    number: 1,
    acked: 0,
    deadlineMs: 1_000,
    caller: managesLeases ? managingLeases(caller) : caller,
    kind,
  }
  for (const forwarded of ForwardFrame.decode(encodeForwarded(1, request, 0, null)).requests) {
    leader.executor.submit(decodeForwarded(forwarded, 0), (response) => responses.push(response), 0)
  }
  await leader.decree()
  return responses[0]
}

const library = (token: string) => callerWith(token)
const etcd = (token: string) => callerWith(token, true)

function useLeader(options: Partial<ExecutorOptions>): void {
  beforeEach(async () => {
    leader = await createTestLeader(options)
    return () => leader.close()
  })
}

it('no header marks a call as coming from the etcd port', () => {
  expect(callerOf({ get: () => ['true'] }).isEtcd).toBeUndefined()
})

describe('permissions of calls from the etcd port', () => {
  useLeader({ programOwnedMax: 3 })

  beforeEach(async () => {
    const tokens = {
      ops: [[], []],
      a: [['a/'], ['a/']],
      b: [
        ['b/', 'etcd/'],
        ['b/', 'etcd/'],
      ],
      reader: [['a/'], []],
    }
    for (const [name, [read = [], write = []]] of Object.entries({ ...tokens, both: [['a/'], ['a/', 'b/']] })) {
      const token = { name, hash: library(name).hash, read, write, isAdmin: name === 'ops', expiresMs: null }
      leader.executor.administer(
        { type: 'tokens', request: { type: 'add', token }, caller: undefined },
        () => undefined,
        0,
      )
      await leader.decree()
    }
    expect(await run(etcd('a'), GRANT, true)).toMatchObject(COMMITTED)
    expect(await run(etcd('a'), `put "a/1" 1 ttl ${LEASE};`)).toMatchObject(COMMITTED)
  })

  it('reveal which lease a key is attached to', async () => {
    const text = `return entry("a/1").owner == ${LEASE};`
    expect(await run(etcd('reader'), text)).toMatchObject({ value: true })
    expect(await run(library('reader'), text)).toMatchObject({ value: false })
  })

  it('are not available to the library, even if its program claims to manage leases', async () => {
    for (const text of [GRANT, REVOKE, `get ${LEASE};`, `put "a/2" 1 ttl ${LEASE};`, 'return scan "etcd/lease/";']) {
      expect(await run(library('a'), text, true), text).toMatchObject(DENIED)
    }
  })

  it('restrict lease writes to lease-management programs and to well-formed lease keys', async () => {
    expect(await run(etcd('a'), GRANT)).toMatchObject(DENIED)
    expect(await run(etcd('a'), REVOKE)).toMatchObject(DENIED)
    expect(await run(etcd('a'), 'put "etcd/lease/x" 1;', true)).toMatchObject(DENIED)
  })

  it('let a read-only token list leases, but not change them', async () => {
    expect(await run(etcd('reader'), 'return len(scan "etcd/lease/");', true)).toMatchObject({ value: 1n })
    expect(await run(etcd('reader'), GRANT, true)).toMatchObject(DENIED)
  })

  it('depend on the keys attached to a lease, even for a token that may write the lease itself', async () => {
    for (const text of [GRANT, REVOKE, `put "b/1" 1 ttl ${LEASE};`, `return owned(${LEASE});`]) {
      expect(await run(etcd('b'), text, true), text).toMatchObject(DENIED)
    }
    expect(await run(etcd('b'), REVOKE)).toMatchObject(DENIED)
    await run(etcd('a'), 'put "a/1" 2;')
    expect(await run(etcd('b'), GRANT, true)).toMatchObject(COMMITTED)
    expect(await run(etcd('b'), REVOKE, true)).toMatchObject(COMMITTED)
  })

  it('cover every key of a lease that is too large for one transaction', async () => {
    await run(etcd('both'), `for n in range(200) { put ("a/" + text(n)) 1 ttl ${LEASE}; } put "b/1" 1 ttl ${LEASE};`)
    expect(await run(etcd('a'), REVOKE, true)).toMatchObject(DENIED)
    expect(await run(etcd('both'), `return owned(${LEASE}, "", 1);`)).toMatchObject(DENIED)
    expect(await run(etcd('both'), REVOKE, true)).toMatchObject(COMMITTED)
  })

  it.each(['0', 'a', 'c'])('cover the key %s that was attached earlier in the same batch', async (key) => {
    leader.submit(`put "a/0" 1 ttl ${LEASE}; put "${key}" 1 ttl ${LEASE}; put "a/2" 1 ttl ${LEASE};`)
    expect(await run(etcd('a'), REVOKE, true)).toMatchObject(DENIED)
  })

  it('ignore a key that was detached earlier in the same batch', async () => {
    leader.submit('delete "a/1";')
    expect(await run(etcd('b'), REVOKE, true)).toMatchObject(COMMITTED)
  })
})

describe('limits on calls from the etcd port', () => {
  useLeader({ batchBytesMax: 3.55 * 1024 * 1024 })
  beforeEach(() => {
    const lowered = vi.spyOn(ETCD_LIMITS, 'writesMax', 'get').mockReturnValue(6_000)
    return () => lowered.mockRestore()
  })

  /** Grants the test lease and attaches `count` keys with the given prefix to it. */
  async function fill(count: number, prefix = 'k/'): Promise<void> {
    await run(library(''), GRANT)
    for (let from = 0; from < count; from += 500) {
      const text = `for n in range(500) { put ("${prefix}" + text(${from} + n)) 1 ttl ${LEASE}; }`
      expect(await run(library(''), text)).toMatchObject(COMMITTED)
    }
  }

  const COUNT_AND_DELETE = 'count = len(scan "k/"); delete scan "k/"; return count;'
  const remaining = () => [...leader.view.scan('k/', '')].length

  it('allow counting and deleting a range that is too large for the library', async () => {
    await fill(6_000)
    expect(await run(library(''), COUNT_AND_DELETE, true)).toMatchObject(TOO_LARGE)
    expect(await run(etcd(''), COUNT_AND_DELETE)).toMatchObject({ value: 6_000n })
    expect(remaining()).toBe(0)
  })

  it('allow a large lease to be revoked in one transaction', async () => {
    await fill(5_500)
    expect(await run(etcd(''), REVOKE)).toMatchObject(COMMITTED)
    expect(remaining()).toBe(0)
  })

  it.each([
    ['too many keys', 6_500, 'k/'],
    ['keys that only just exceed a decree', 5_500, `k/${'x'.repeat(620)}`],
  ])('reject deleting a range with %s, but allow revoking their lease', async (_, count, prefix) => {
    await fill(count, prefix)
    expect(await run(etcd(''), COUNT_AND_DELETE)).toMatchObject(TOO_LARGE)
    expect(remaining()).toBe(count)
    expect(await run(etcd(''), REVOKE)).toMatchObject(COMMITTED)
  })
})
