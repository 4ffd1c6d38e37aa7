// A leader that works for too long without calling `keepAlive` is replaced. These tests count work instead of time.

import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { limits, type Value } from '../../../lang/index.ts'
import { Frame } from '../../../lang/runtime/frame.ts'
import { RowsQuery, StoredModule } from '../../../proto/gen/decree/v1/store.ts'
import { TimeBudget } from '../../../proto/util/time-budget.ts'
import { moduleIn } from '../../../proto/wire/modules.ts'
import { ETCD_LIMITS } from '../../access/etcd.ts'
import { type Caller, callerWith } from '../../access/index.ts'
import { PageReader } from '../../history/index.ts'
import { encodePatch } from '../../store/index.ts'
import type { AdminRequest } from '../admin/administer.ts'
import { DEFAULT_EXECUTOR_OPTIONS } from '../options.ts'
import { Layers } from '../pending/layers.ts'
import { WarmPrograms } from '../programs/warm-programs.ts'
import type { Request, Response } from '../requests.ts'
import { createTestLeader, type TestLeader } from '../testing/lead.ts'
import { deploymentOf, storedModule } from '../testing/stored-module.ts'

/** The cost units, or the written keys, that take a few milliseconds. */
const GAP_MAX = 5_000
const ETCD: Caller = { ...callerWith(''), isEtcd: true, limits: ETCD_LIMITS }
const COMMITTED = [{ type: 'committed' }]

let leader: TestLeader
let sessions = 0
/** The work between consecutive calls of `keepAlive`. */
let gaps: number[]

beforeEach(async () => {
  leader = await createTestLeader()
  gaps = [0]
  leader.keepAlive = () => void gaps.push(0)
  return leader.close
})

function addWork(amount = 1): void {
  gaps[gaps.length - 1]! += amount
}

/** Counts each call of a method as work. */
function meter<Owner extends object>(owner: Owner, name: keyof Owner & string, workOf = (_: unknown) => 1): void {
  const methods = owner as Record<string, (...args: unknown[]) => unknown>
  const original = methods[name]!
  // A spy would record hundreds of thousands of calls.
  methods[name] = function (...args) {
    addWork(workOf(args[0]))
    return original.apply(this, args)
  }
  onTestFinished(() => {
    methods[name] = original
  })
}

/** Returns the work that was metered so far, and starts over. */
function takeWork() {
  const taken = gaps.splice(0, gaps.length, 0)
  return { total: taken.reduce((sum, gap) => sum + gap), longestGap: Math.max(...taken) }
}

function submit(kind: Request['kind'], caller?: Caller): readonly Response[] {
  const responses: Response[] = []
  const request = { session: `lown${++sessions}`, number: 1, acked: 0, deadlineMs: 1_000, kind, caller }
  leader.executor.submit(request, (response) => responses.push(response), 0)
  return responses
}

function administer(request: AdminRequest): Promise<readonly Response[]> {
  const responses: Response[] = []
  leader.executor.administer(request, (response) => responses.push(response), 0)
  return decided(responses)
}

async function decided(responses: readonly Response[]): Promise<readonly Response[]> {
  await leader.decree()
  return responses
}

const deployment = (module: StoredModule) =>
  ({
    type: 'modules',
    request: { type: 'deploy', ...deploymentOf(module) },
    caller: undefined,
  }) as const
const parameters = new Map<string, Value>()

describe('a program that runs until its cost limit keeps the leader alive', () => {
  const LOOP = 'for i in range(1000) { for j in range(1000) { x = j; } }'
  const SPIN = storedModule(`module m; export program spin() { ${LOOP} }`)

  it.each<[string, Request['kind'], Caller?]>([
    ['as text', { type: 'program', text: LOOP, parameters }],
    ['as a dry run', { type: 'program', text: LOOP, parameters, isDryRun: true }],
    ['as a stored program', { type: 'call', module: 'm', name: 'm.spin', parameters, mode: 'readonly' }],
    ['from the etcd port', { type: 'program', text: LOOP, parameters }, ETCD],
  ])('%s', async (_, kind, caller) => {
    expect(await administer(deployment(SPIN))).toMatchObject(COMMITTED)
    meter(Frame.prototype, 'charge', Number)
    expect(await decided(submit(kind, caller))).toHaveLength(1)
    const { total, longestGap } = takeWork()
    expect(total).toBeGreaterThan(caller?.limits?.costMax ?? limits.costMax)
    expect(longestGap).toBeLessThan(GAP_MAX)
  })
})

describe('the leader is kept alive while it adds keys to a batch', () => {
  const KEYS = Array.from({ length: ETCD_LIMITS.writesMax }, (_, n) => `k${100_000 + n}`)
  const put = (keys: readonly string[]) =>
    submit({ type: 'program', text: 'for k in $keys { put k 0; }', parameters: new Map([['keys', keys]]) }, ETCD)

  beforeEach(() => meter(Layers.prototype, 'put'))

  it('for the largest transaction', async () => {
    expect(await decided(put(KEYS))).toMatchObject(COMMITTED)
    const { total, longestGap } = takeWork()
    expect(total).toBe(KEYS.length)
    expect(longestGap).toBeLessThan(GAP_MAX)
  })

  it('for the largest transaction, if it overwrites a nearly full batch', async () => {
    const { batchRowsMax } = DEFAULT_EXECUTOR_OPTIONS
    put(KEYS.slice(0, batchRowsMax - 10))
    takeWork()
    expect(await decided(put(KEYS))).toMatchObject(COMMITTED)
    const { total, longestGap } = takeWork()
    expect(total).toBe(KEYS.length)
    expect(longestGap).toBeLessThan(GAP_MAX)
  })

  it('for a step that undoes a large restore', async () => {
    const entries = new Map(KEYS.map((key) => [key, { revision: 1, version: 0, value: true }]))
    const patch = encodePatch({ revision: 1, timeMs: 1, entries, sessions: new Map() })
    const chunk = { backup: 'one', entries: KEYS.length + 1, from: 0, patch }
    expect(await administer({ type: 'restore', chunk })).toMatchObject(COMMITTED)
    // Only the client limits the size of a chunk.
    takeWork()
    expect(await administer({ type: 'undoRestore' })).toMatchObject(COMMITTED)
    const { total, longestGap } = takeWork()
    expect(total).toBeGreaterThan(0)
    expect(longestGap).toBeLessThan(GAP_MAX)
  })
})

it('the largest range read is short enough to need no call', async () => {
  const text = 'for i in range(10000) { put str(i) 0; }'
  expect(await decided(submit({ type: 'program', text, parameters }, ETCD))).toMatchObject(COMMITTED)
  const read = vi.spyOn(PageReader.prototype, 'read')
  onTestFinished(() => read.mockRestore())
  const query = { ...RowsQuery.decode(new Uint8Array()), ranges: [{ prefix: '', from: '', to: '' }], limit: 10_000 }
  expect(await decided(submit({ type: 'rows', query }))).toMatchObject(COMMITTED)
  const [page] = read.mock.contexts as PageReader[]
  expect(page?.more).toBe(true)
  expect(page?.entries.length).toBeLessThan(GAP_MAX)
})

// Decoding, hashing, encoding and batching a module of the maximum size each take several milliseconds.
describe('between any two passes over the largest module, the leader is kept alive', () => {
  const small = storedModule('module m; export program p() { return 1; }')
  const LARGEST = { ...small, source: small.source.padEnd(limits.moduleBytesMax) }

  it('during its deployment', async () => {
    const request = deployment({ ...LARGEST })
    // The API has just decoded the request.
    addWork()
    meter(leader.executor, 'takeBatch')
    meter(StoredModule, 'encode', (encoded) => Number((encoded as StoredModule).source === LARGEST.source))
    // The source is first read to be measured and hashed.
    const read = vi
      .fn(() => LARGEST.source)
      .mockImplementationOnce(() => {
        addWork()
        return LARGEST.source
      })
    Object.defineProperty(moduleIn(request.request)!, 'source', { get: read })
    expect(await administer(request)).toMatchObject(COMMITTED)
    expect(takeWork()).toEqual({ total: 4, longestGap: 1 })
  })

  it('while it is prepared in the background', async () => {
    expect(await administer(deployment(LARGEST))).toMatchObject(COMMITTED)
    leader.view.mergePending?.(new TimeBudget(Number.POSITIVE_INFINITY).renew())
    meter(WarmPrograms.prototype, 'load')
    meter(WarmPrograms.prototype, 'advance')
    leader.executor.warmUp(0)
    expect(takeWork()).toEqual({ total: 2, longestGap: 1 })
  })
})
