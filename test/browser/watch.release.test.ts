import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { accessibilityViolations } from './accessibility.ts'
import { ConsoleFixture } from './stage.ts'

let stage: ConsoleFixture

beforeAll(async () => {
  stage = await ConsoleFixture.open()
}, 180_000)

afterAll(async () => {
  await stage?.close()
})

/** Opens the Watch page for a key prefix, and waits until the watch has started. */
async function watch(prefix: string, address?: string): Promise<Page> {
  const page = await stage.visit(`#/watch/${prefix}`, {}, address)
  await page.getByText(`Watching ${prefix}`).waitFor()
  return page
}

it('shows changes as they happen, and escapes HTML', async () => {
  const page = await watch('live/')
  await stage.db.put('other', 1)
  await stage.db.put('live/a', '<img src=x onerror=alert(1)>')
  await page.getByText('"<img src=x onerror=alert(1)>"').first().waitFor()
  await stage.db.put('live/a', 9223372036854775807n)
  await page.getByText('9223372036854775807').waitFor()
  await stage.db.delete('live/a')
  await page.getByText('deleted').waitFor()
  // Each of the three changes gets its own row. The row for the second put shows both the old and the new value.
  const rows = page.getByRole('row', { name: /live\/a/ })
  expect(await rows.count()).toBe(3)
  expect(await rows.nth(1).textContent()).toContain('before: "<img src=x onerror=alert(1)>" 9223372036854775807')
  const download = page.waitForEvent('download')
  await page.getByRole('button', { name: 'Save' }).click()
  expect((await download).suggestedFilename()).toBe('changes.jsonl')
  await page.getByLabel('Filter the changes').fill('IMG')
  await page.getByText('deleted').waitFor({ state: 'detached' })
  expect(await rows.count()).toBe(1)
  expect(await page.getByText('other').count()).toBe(0)
  expect(await accessibilityViolations(page)).toEqual([])
})

it('begins with all entries if asked to', async () => {
  await stage.db.put('all/a', 1)
  await stage.db.put('all/b', 2)
  const page = await stage.visit('#/watch/')
  await page.getByText('No watch is running').waitFor()
  await page.getByLabel(/Key prefix/).fill('all/')
  await page.getByLabel('Begin with all entries').check()
  await page.getByLabel(/Key prefix/).press('Enter')
  await page.getByText(/^All entries at revision \d+: 2$/).waitFor()
  await page.getByText('all/b').waitFor()
})

it('shows the missed changes when resumed after a pause', async () => {
  const page = await watch('pause/')
  await page.getByRole('button', { name: 'Pause' }).click()
  await stage.db.put('pause/a', 'missed')
  await page.getByText(/^Paused/).waitFor()
  expect(await page.getByText('"missed"').count()).toBe(0)
  await page.getByRole('button', { name: 'Continue' }).click()
  await page.getByText('"missed"').waitFor()
  await page.getByRole('button', { name: 'Clear' }).click()
  await page.getByText('No changes yet').waitFor()
})

it('continues when the user returns from another page', async () => {
  const page = await watch('away/')
  await page.getByRole('link', { name: 'Programs' }).click()
  await page.getByRole('textbox', { name: 'Program' }).waitFor()
  await stage.db.put('away/a', 'meanwhile')
  await page.goBack()
  await page.getByText('"meanwhile"').waitFor()
})

it('resumes where it left off when its node restarts, and reports the interruption', async () => {
  const [address = ''] = stage.cluster.addresses
  const page = await watch('gap/', address)
  await stage.db.put('gap/a', 'before')
  await page.getByText('"before"').waitFor()
  await stage.cluster.kill(address)
  await page.getByText(/Reconnecting/).waitFor()
  await stage.db.put('gap/a', 'between')
  stage.cluster.start(address)
  await page.getByText('"between"').waitFor()
  await page.getByText(/The connection was interrupted/).waitFor()
})

it("works in several windows despite the browser's connection limit", async () => {
  const first = await watch('windows/')
  const others: Page[] = []
  // Open three more windows. Each window uses two event streams, so eight streams now compete for the six connections
  // that the browser allows per host.
  for (let opened = 0; opened < 3; opened += 1) {
    const page = await first.context().newPage()
    await page.goto(first.url())
    await page.getByText('Watching windows/').waitFor()
    others.push(page)
  }
  await stage.db.put('windows/a', 'for all')
  await Promise.all([first, ...others].map((page) => page.getByText('"for all"').waitFor()))
  await stage.leave(first)
})

it('closes its streams while hidden, and catches up when visible again', async () => {
  const page = await watch('hidden/')
  const setHidden = (isHidden: boolean) =>
    page.evaluate(`
      Object.defineProperty(document, 'hidden', { configurable: true, value: ${isHidden} })
      document.dispatchEvent(new Event('visibilitychange'))
    `)
  const ended = ['v1/watch', 'v1/top'].map((path) =>
    page.waitForEvent('requestfailed', (request) => request.url().includes(path)),
  )
  await setHidden(true)
  await Promise.all(ended)
  await stage.db.put('hidden/a', 'missed')
  await setHidden(false)
  await page.getByText('"missed"').waitFor()
})

it('causes no errors in the browser', () => {
  expect(stage.errors).toEqual([])
})
