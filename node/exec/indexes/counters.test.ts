import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { compileModule } from '../../../lang/index.ts'
import { CATALOG_KEY } from '../../../lang/indexes/catalog.ts'
import { definitionOf } from '../../../lang/indexes/definition.ts'
import { Layers } from '../pending/layers.ts'
import {
  addTokens,
  COMMITTED,
  finish,
  keysUnder,
  leader,
  lose,
  run,
  SERVICE,
  step,
  submit,
  useDeclarations,
} from '../testing/indexed-leader.ts'

const DECLARATIONS = `module app;
key task("task", org: string, id: string): {state: string, points: int?};
index byState of task(org, state) count(org, state) sum(points);`
const [BY_STATE = ''] = compileModule(DECLARATIONS).indexes.map(definitionOf)
const ENTRY = `${CATALOG_KEY}/1/sa\0sopen\0task/a/1`
const COUNTER = `${CATALOG_KEY}/1#sa\0sopen\0`
const TOTALS = 'return [byState("a", "open").count, byState("a", "open").sum];'

useDeclarations(DECLARATIONS)

const put = (id: number | string, points: number | bigint = 1, more = '') =>
  `put task("a", "${id}") {state: "open", points: ${points}} ${more};`
const expectTotals = async (...totals: (number | bigint)[]) =>
  expect(await run(TOTALS)).toMatchObject({ value: totals.map(BigInt) })

async function build(): Promise<void> {
  await step('add', BY_STATE)
  await finish('build', BY_STATE)
}

/** Runs a whole pass in steps of `limit`, and calls `between` after each. Returns the number of differences. */
async function compare(
  action: string,
  repairs: boolean,
  limit = 2,
  between = async (_: number): Promise<unknown> => null,
): Promise<number> {
  let steps = 0
  let differences = 0
  for (let after: string | undefined = ''; after !== undefined; steps += 1) {
    expect(steps).toBeLessThan(100)
    const report = await step(action, BY_STATE, { repairs, after, limit })
    differences += report.faults + report.repaired
    after = report.after
    await between(steps)
  }
  return differences
}

async function expire(): Promise<void> {
  leader.executor.expire(0)
  await leader.decree()
}

it('a build counts each record once, whether writes come before or after its position', async () => {
  await run([1, 2, 3, 4, 5].map((id) => put(id)).join(''))
  await step('add', BY_STATE)
  await step('build', BY_STATE, { limit: 2 })
  await run(`delete task("a", "1"); ${put(2, 10)} delete task("a", "3"); ${put(4, 100)} ${put(6, 1000)}`)
  await finish('build', BY_STATE)
  await expectTotals(4, 1111)
})

it.each(['', 'count(tags)'])(
  'a record that prevents the build of an index (%#) can expire or be deleted',
  async (count) => {
    const source = `module m; key k("k", id: string): {tags: [string]}; index a of k(tags); index b of k(tags, id) ${count};`
    const [ready = '', building = ''] = compileModule(source).indexes.map(definitionOf)
    await step('add', ready)
    await finish('build', ready)
    for (const id of [1, 2]) await run(`put "k/${id}" {tags: [str(n) for n in range(1000)]} ttl 1s;`)
    await step('add', building)
    const written = vi.spyOn(Layers.prototype, 'put')
    onTestFinished(() => written.mockRestore())
    expect(await run('delete "k/1";')).toMatchObject(COMMITTED)
    leader.wallClockMs += 1_000
    await expire()
    expect([keysUnder('k/'), written.mock.calls.length]).toEqual([[], 2 * 1_001])
  },
)

describe('a counter', () => {
  beforeEach(async () => {
    await build()
    await run([1, 2, 3, 4, 5].map((id) => put(id, id)).join(''))
  })

  it('is reported as repaired to a retry of the repair', async () => {
    lose(COUNTER)
    const repair = async (requestId: number) =>
      (await step('compareCounters', BY_STATE, { repairs: true, requestId })).repaired
    expect([await repair(1), await repair(1), await repair(2)]).toEqual([1, 1, 0])
  })

  it('survives the retry of an earlier removal', async () => {
    const first = await step('remove', BY_STATE, { requestId: 1 })
    await finish('remove', BY_STATE)
    await build()
    expect(await step('remove', BY_STATE, { requestId: 1 })).toEqual(first)
    await expectTotals(5, 15)
  })

  it('is deleted with the last record of its group, or with its index', async () => {
    await run('delete scan byState("a");')
    expect(keysUnder(`${CATALOG_KEY}/`)).toEqual([])
    await run(put(1))
    await finish('remove', BY_STATE)
    expect(keysUnder(CATALOG_KEY)).toEqual([])
  })

  it('can overflow through a deletion, which fails only the reads of the sum', async () => {
    const most = 2n ** 63n - 1n
    await run(put('high', most) + put('low', -15))
    await expectTotals(7, most)
    expect(await run('delete task("a", "low"); return byState("a", "open").count;')).toMatchObject({ value: 6n })
    for (const read of [TOTALS, 'return scan byState() groups limit 9;'])
      expect(await run(read)).toMatchObject({ code: 'overflow' })
    await run('delete task("a", "high");')
    await expectTotals(5, 15)
  })

  it.each([
    ['entry', ENTRY],
    ['counter', COUNTER],
    ['record', 'task/a/1'],
  ])('permits writes after its %s was lost, and is rebuilt while they continue', async (what, lost) => {
    lose(lost)
    expect(await run('delete task("a", "1");')).toMatchObject(COMMITTED)
    if (what === 'record') await expectTotals(5, 15)
    else
      expect(await run(TOTALS)).toMatchObject({ code: 'unknown_index', message: expect.stringContaining('--rebuild') })
    const outdated = await compare('compareEntries', true)
    const writes = [`${put(0, 100)} ${put(3, 30)} delete task("a", "2");`, put(9, 1000)]
    expect(outdated + (await compare('compareCounters', true, 2, (n) => run(writes[n] ?? '')))).toBe(1)
    await expectTotals(5, 1139)
    expect(leader.view.get(COUNTER)?.value).toBe('5 1139')
  })

  it.each([1, 2, 3, 100])('is compared with groups of all sizes in steps of %i', async (limit) => {
    await run('for g in range(4) { for n in range(g + 1) { put task($"g{g}", str(n)) {state: "x", points: n}; } }')
    expect(await compare('compareCounters', false, limit)).toBe(0)
    for (const group of [0, 3]) {
      lose(`${CATALOG_KEY}/1#sg${group}\0sx\0`)
      await run(`delete task("g${group}", "0");`)
    }
    for (const repairs of [false, true]) expect(await compare('compareCounters', repairs, limit)).toBe(2)
    expect(await run('return [t.count for _, t in scan byState() groups limit 9];')).toMatchObject({
      value: [5n, 2n, 3n, 3n],
    })
  })

  it('can be compared by two clients at the same time', async () => {
    let positions = ['', '']
    for (let rounds = 0; positions.length > 0; rounds += 1) {
      expect(rounds).toBeLessThan(20)
      const reports = []
      for (const after of positions) reports.push(await step('compareCounters', BY_STATE, { after, limit: 1 }))
      expect(reports.filter(({ faults }) => faults > 0)).toEqual([])
      positions = reports.flatMap(({ after }) => after ?? [])
    }
  })

  it('of a lost catalog is removed before its id is used again', async () => {
    lose(CATALOG_KEY)
    leader.reelect()
    await run('delete task("a", "1");')
    for (const _ of ['first attempt', 'retry']) expect(await step('add', BY_STATE)).toMatchObject({ faults: 1 })
    await finish('remove', BY_STATE)
    await build()
    await expectTotals(4, 14)
  })

  it('includes an overdue record until a read deletes it, which columns does', async () => {
    await run(put(0, 100, 'ttl 1000'))
    leader.wallClockMs += 2_000
    await expectTotals(6, 115)
    const first = 'return [byState("a", "open").count, (scan byState("a") columns limit 1)[0][1].id];'
    expect(await run(first)).toMatchObject({ value: [5n, '1'] })
  })

  it('subtracts an indexed owner of 10,000 records once, and shows no partial count', async () => {
    for (let group = 0; group < 20; group += 1)
      await run(`for n in range(500) { put task("b", $"${group} {n}") {state: "open"} ttl task("a", "1"); }`)
    const count = 'return byState("b", "open").count;'
    expect(await run(count)).toMatchObject({ value: 10_000n })
    expect(await run(`delete task("a", "1"); ${count}`)).toMatchObject({
      message: expect.stringContaining('use two transactions'),
    })
    expect(await run(`delete task("a", "1"); ${TOTALS}`)).toMatchObject({ value: [4n, 14n] })
    const responses: unknown[] = []
    submit(count, (response) => responses.push(response))
    expect(await run('return byState("c", "open").count;')).toMatchObject({ value: 0n })
    expect(responses).toEqual([])
    for (let decrees = 0; responses.length === 0 && decrees < 50; decrees += 1) await expire()
    expect(responses).toMatchObject([{ value: 0n }])
    await expectTotals(4, 14)
  })

  it('needs the same access as a scan', async () => {
    await addTokens({ read: ['task/a/'] })
    expect(await run(TOTALS, SERVICE)).toMatchObject({ value: [5n, 15n] })
    for (const read of [
      'byState("b", "open").count',
      'scan byState() groups limit 1',
      'scan byState("b") columns limit 1',
    ])
      expect(await run(`return ${read};`, SERVICE), read).toMatchObject({ code: 'not_allowed' })
  })

  it('costs a token without read access the same whatever it contains, and permits deletions while storage is full', async () => {
    await addTokens({ write: ['task/'] })
    // The error names the cost at which the limit was exceeded.
    const exceed = (org: string) => run(`for n in range(5000) { put task("${org}", "x") {state: "open"}; }`, SERVICE)
    const inEmptyGroup = await exceed('b')
    expect(inEmptyGroup).toMatchObject({ subject: 'costMax' })
    expect(await exceed('a')).toEqual(inEmptyGroup)
    leader.executor.shortage = 'the disk is full'
    expect(await run('delete task("a", "1");', SERVICE)).toMatchObject(COMMITTED)
    await expectTotals(4, 14)
  })
})
