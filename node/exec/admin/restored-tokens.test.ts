import { beforeEach, expect, it } from 'vitest'
import type { Value } from '../../../lang/index.ts'
import { ACCESS_KEY, type Caller, callerWith, type Token, Tokens } from '../../access/index.ts'
import { encodePatch } from '../../store/index.ts'
import type { Response } from '../requests.ts'
import { LoneCluster } from '../testing/lone-cluster.ts'

const OLD = callerWith('of the backup')
const NEW = callerWith('of the new cluster')
const NOBODY = callerWith('')

const admin = ({ hash }: Caller): Token => ({
  name: 'ops',
  hash,
  read: [],
  write: [],
  isAdmin: true,
  expiresMs: null,
  createdMs: 1,
})

/** The entries of the test backup. They must be in key order, and `ACCESS_KEY` sorts first. */
const ENTRIES: readonly (readonly [string, Value])[] = [
  [ACCESS_KEY, new Tokens([admin(OLD)]).encode()],
  ['a', 'A'],
  ['b', 'B'],
]

let cluster: LoneCluster

beforeEach(() => {
  cluster = new LoneCluster().lead()
})

function responded(ask: (respond: (response: Response) => void) => void): Response | undefined {
  const responses: Response[] = []
  ask((response) => void responses.push(response))
  if (cluster.executor.hasBatch) cluster.decree()
  else cluster.confirm()
  expect(responses).toHaveLength(1)
  return responses[0]
}

function restore(from: number, to: number): Response | undefined {
  const entries = new Map(ENTRIES.slice(from, to).map(([key, value]) => [key, { revision: 5, version: 0, value }]))
  const patch = encodePatch({ revision: 9, timeMs: 1, entries, sessions: new Map() })
  const chunk = { backup: 'one', entries: ENTRIES.length, from, patch }
  return responded((respond) => cluster.executor.administer({ type: 'restore', chunk }, respond, cluster.nowMs))
}

function get(caller: Caller): Response | undefined {
  const { responses } = cluster.run('r1', 1, 'get a', { caller })
  cluster.confirm()
  return responses[0]
}

function add(caller: Caller): Response | undefined {
  const request = { type: 'add', token: admin(caller) } as const
  return responded((respond) =>
    cluster.executor.administer({ type: 'tokens', request, caller }, respond, cluster.nowMs),
  )
}

it("a backup's tokens take effect only when the restore is complete", () => {
  expect(restore(0, 2)).toMatchObject({ value: 2n })
  expect(get(NOBODY)).toMatchObject({ code: 'overloaded' })
  expect(restore(2, 3)).toMatchObject({ value: 3n })
  expect(get(NOBODY)).toMatchObject({ code: 'not_allowed' })
  expect(get(OLD)).toMatchObject({ type: 'committed', reads: new Map([['a', 'A']]) })
  cluster.reelect(true)
  expect(get(NOBODY)).toMatchObject({ code: 'not_allowed' })
  expect([...cluster.view.scan('', '')].map(([key]) => key)).toEqual([ACCESS_KEY, 'a', 'b'])
})

it("a backup's tokens do not replace the cluster's existing tokens", () => {
  expect(add(NEW)).toMatchObject({ type: 'committed' })
  restore(0, 3)
  expect(get(NEW)).toMatchObject({ type: 'committed' })
  expect(get(OLD)).toMatchObject({ code: 'not_allowed' })
})

it('an undone restore leaves no tokens', () => {
  restore(0, 2)
  responded((respond) => cluster.executor.administer({ type: 'undoRestore' }, respond, cluster.nowMs))
  expect([...cluster.view.scan('', '')]).toEqual([])
  expect(get(NOBODY)).toMatchObject({ type: 'committed' })
})

it("a read with a new token waits until the token's decree is chosen", () => {
  cluster.areSyncsCostly = true
  const request = { type: 'add', token: admin(NEW) } as const
  cluster.executor.administer({ type: 'tokens', request, caller: NOBODY }, () => undefined, cluster.nowMs)
  cluster.propose()
  const { responses } = cluster.run('r1', 1, 'get a', { caller: NEW })
  cluster.confirm()
  expect(responses).toEqual([])
  cluster.choose()
  expect(responses).toMatchObject([{ type: 'committed' }])
})
