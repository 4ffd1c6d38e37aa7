import { afterAll, beforeAll, expect, it } from 'vitest'
import { ConsoleFixture } from './stage.ts'

/** A generous limit for the load time. On an idle machine, loading takes a fraction of a second. */
const LOAD_MS_MAX = 15_000
const VISITS = 5

let stage: ConsoleFixture

beforeAll(async () => {
  stage = await ConsoleFixture.open()
}, 120_000)

afterAll(() => stage?.close())

it('loads quickly with an empty cache', async () => {
  await stage.db.put('user/ada', 1)
  const times: number[] = []
  for (let visit = 0; visit < VISITS; visit += 1) {
    const page = await stage.visit('#/data/')
    await page.getByRole('treeitem', { name: 'user/' }).waitFor()
    // In the page, `performance.now()` counts from the start of navigation, so it equals the load time.
    times.push(await page.evaluate(() => performance.now()))
    await stage.leave(page)
  }
  const median = times.sort((a, b) => a - b)[Math.floor(VISITS / 2)] ?? Number.NaN
  process.stdout.write(`The Data page shows the keys ${Math.round(median)} ms after navigation, with an empty cache.\n`)
  expect(median).toBeLessThan(LOAD_MS_MAX)
})
