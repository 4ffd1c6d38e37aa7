import { expect, it, onTestFinished } from 'vitest'
import type { StoredModule } from '../../../proto/gen/decree/v1/store.ts'
import type { ModuleRequest } from '../../../proto/wire/modules.ts'
import type { ExecutorOptions } from '../options.ts'
import { createTestLeader } from '../testing/lead.ts'
import { storedModule } from '../testing/stored-module.ts'

/** The programs are nested so deeply that they need the parser thread. */
function moduleOf(result: number, name = 'app', programs = ['a', 'b', 'c']): StoredModule {
  const body = `{ return ${'('.repeat(13)}${result}${')'.repeat(13)}; }`
  return storedModule(`module ${name};${programs.map((each) => `\nexport program ${each}() ${body}`).join('')}`)
}

async function start(options: Partial<ExecutorOptions> = {}) {
  const leader = await createTestLeader(options)
  onTestFinished(leader.close)
  const { executor, jobs } = leader
  let nowMs = 0
  const tick = () => {
    nowMs += 200
    leader.view.mergePending?.({ isSpent: false, charge: () => false })
    executor.warmUp(nowMs)
  }
  const manage = (request: ModuleRequest) => {
    executor.administer({ type: 'modules', request, caller: undefined }, () => undefined, 0)
    return leader.decree()
  }
  return {
    leader,
    warm: executor.warm,
    tick,
    manage,
    deploy: (module: StoredModule, ifPrepared = false) => manage({ type: 'deploy', module, ifPrepared }),
    /** Returns the number of parse jobs. */
    pass(ticks = 4): number {
      let count = 0
      for (let n = 0; n < ticks; n += 1) for (tick(); jobs.length > 0; count += 1) leader.parse()
      return count
    },
    async run(text: string) {
      const responses = leader.submit(text)
      await leader.decree()
      return responses
    },
  }
}

it('a follower prepares the stored programs, for calls by name and by text', async () => {
  const { leader, warm, deploy, tick, pass, run } = await start()
  await deploy(moduleOf(1))
  leader.executor.deposed(null)
  tick()
  expect(warm).toMatchObject({ isCold: true, isPreparing: true })
  expect(pass()).toBe(3)
  expect(warm).toMatchObject({ isCold: false, isPreparing: false })
  leader.reelect()
  expect(await run('call app.a')).toMatchObject([{ value: 1n }])
  expect(await run(moduleOf(1).programs[1]!.text)).toMatchObject([{ value: 1n }])
  expect(leader.executor.programs).toMatchObject({ misses: 0, shapes: 0 })
})

it('a call waits for at most one background job', async () => {
  const { leader, deploy, tick } = await start()
  await deploy(moduleOf(1))
  tick()
  const responses = leader.submit('call app.c')
  for (let n = 0; n < 2; n += 1) {
    tick()
    expect(leader.jobs).toHaveLength(1)
    leader.parse()
  }
  await leader.decree()
  expect(responses).toMatchObject([{ value: 1n }])
})

it('the old version runs until the new one is prepared, and is then released', async () => {
  const { warm, deploy, pass, run } = await start()
  await deploy(moduleOf(1))
  pass()
  const { bytes } = warm
  await deploy(moduleOf(2), true)
  expect(pass()).toBe(3)
  expect(await run('call app.a')).toMatchObject([{ value: 1n }])
  await deploy(moduleOf(2), true)
  expect(await run('call app.a')).toMatchObject([{ value: 2n }])
  expect(pass(20)).toBe(0)
  expect(warm).toMatchObject({ bytes, isPreparing: false })
})

it('programs that have only moved are not parsed again, and removed ones are released', async () => {
  const { warm, deploy, pass } = await start()
  await deploy(moduleOf(1))
  pass()
  const next = moduleOf(1, 'app', ['b', 'c'])
  await deploy(next)
  expect(pass()).toBe(0)
  expect(warm.get(next.programs[0]!.text)).toBeDefined()
  expect(warm.get(moduleOf(1).programs[0]!.text)).toBeUndefined()
})

it('an abandoned deployment is released, even during a parse job', async () => {
  const { leader, warm, deploy, tick, pass } = await start()
  await deploy(moduleOf(1), true)
  tick()
  leader.parse()
  for (let n = 0; n < 20; n += 1) tick()
  expect(pass()).toBe(1)
  expect(warm).toMatchObject({ bytes: 0, isPreparing: false })
})

it('preparation stops at the memory limit, and resumes when a module is removed', async () => {
  const { warm, deploy, manage, pass } = await start({ storedCacheBytes: 1 })
  await deploy(moduleOf(1))
  await deploy(moduleOf(1, 'other'))
  expect(pass(10)).toBe(1)
  expect(warm.isPreparing).toBe(false)
  await manage({ type: 'remove', name: 'app' })
  expect(pass(10)).toBe(1)
})

it('an invalid program and a dead parser do not stop the preparation', async () => {
  const { leader, warm, deploy, tick, pass, run } = await start()
  const module = moduleOf(1)
  await deploy({ ...module, programs: module.programs.with(1, { name: 'b', canWrite: false, text: '"' }) })
  tick()
  leader.jobs.pop()
  leader.executor.parsed(null, 0)
  expect(pass()).toBe(1)
  expect(warm.isPreparing).toBe(false)
  expect(await run('call app.c')).toMatchObject([{ value: 1n }])
})

it('drops an abandoned deployment even while a stored module cannot be read', async () => {
  const { leader, warm, deploy, pass } = await start()
  await deploy(moduleOf(1))
  warm.stage(moduleOf(2, 'abandoned'), 0)
  const load = warm.load.bind(warm)
  warm.load = (name) => load(name, null)
  pass()
  expect(warm.bytes).toBeGreaterThan(0)
  pass(20)
  expect([warm.bytes, leader.jobs.length]).toEqual([0, 0])
})
