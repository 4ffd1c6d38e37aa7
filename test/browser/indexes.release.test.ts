import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { key } from '../../client/index.ts'
import { accessibilityViolations } from './accessibility.ts'
import { ConsoleFixture } from './stage.ts'
import { ACME, GLOBEX, loadIssues, sampleIssue, TRACKER } from './tracker.ts'

const INDEXED = `${TRACKER}
type Plan = "free" | "paid";
key user("user", plan: Plan, id: int): {"e-mail": string, isActive: bool};

index byStatus of issue(org, status, createdAt);
index byLabel of issue(labels, number);
index byActivity of user(isActive);
unique index byEmail of user("e-mail");
`
const BY_STATUS = 'tracker.byStatus(org, status, createdAt)'
const POLL = { timeout: 30_000 }

let stage: ConsoleFixture

beforeAll(async () => {
  stage = await ConsoleFixture.open()
  await loadIssues(stage.db)
  await stage.db.run(
    'for id in range(1001) { put key("user", "free", id) {"e-mail": str(id) + "@example.org", isActive: true}; }',
  )
  await administer(stage.cluster.addresses).modules.deploy(INDEXED)
}, 120_000)

afterAll(() => stage?.close())

async function browse(folder: string, index: string): Promise<Page> {
  const page = await stage.visit(`#/data/?folder=${folder}`)
  await page.getByLabel('Index').selectOption(index)
  return page
}

/** Waits until the last parts of the listed keys are these numbers. */
function expectRows(page: Page, numbers: readonly number[]): Promise<void> {
  return expect.poll(() => page.getByRole('rowheader').allTextContents(), POLL).toEqual(numbers.map(String))
}

describe('browsing by an index', () => {
  it('narrows by leading values, reverses, pages, and follows changes', async () => {
    const all = Array.from({ length: 70 }, (_, at) => at + 1)
    const withStatus = (status: string) => all.filter((number) => sampleIssue(number).status === status)
    const sorted = ['closed', 'open', 'started'].flatMap(withStatus)
    const page = await browse('issue/', BY_STATUS)
    await page.getByLabel('org').fill(GLOBEX)
    await expectRows(page, sorted.slice(0, 50))
    await page.getByRole('button', { name: 'Next' }).click()
    await expectRows(page, sorted.slice(50))
    expect(await page.getByRole('button', { name: 'Next' }).isDisabled()).toBe(true)

    await page.getByLabel('status').selectOption('closed')
    await page.getByLabel('Reverse').check()
    await expectRows(page, withStatus('closed').reverse())
    expect(await accessibilityViolations(page)).toEqual([])
    await stage.db.put(key('issue', GLOBEX, 70), { status: 'closed', createdAt: sampleIssue(70).createdAt })
    await expectRows(page, [70, ...withStatus('closed').reverse()])

    await page.getByLabel('createdAt').fill('yesterday')
    await page.getByRole('alert').getByText('yesterday').waitFor()
    await stage.leave(page)
  })

  it('takes the leading values from a subfolder, and offers only the indexes that stay within it', async () => {
    const page = await browse(`issue/${ACME}/`, BY_STATUS)
    await expectRows(page, [1, 5, 3, 4, 7, 8, 2, 6])
    expect(await page.getByLabel('Index').getByRole('option').allTextContents()).toEqual([
      'none (key order)',
      BY_STATUS,
    ])
    await stage.leave(page)
  })

  it('lists a record once for each element of a list', async () => {
    await stage.db.put(key('issue', 'new', 500), { ...sampleIssue(1), labels: ['a', 'ab'] })
    const page = await browse('issue/', 'tracker.byLabel(labels, number)')
    const firstTwo = async () => (await page.getByRole('rowheader').allTextContents()).slice(0, 2)
    await expect.poll(firstTwo, POLL).toEqual(['500', '500'])
    await page.getByLabel('labels').fill('ab')
    await expectRows(page, [500])
    await stage.leave(page)
  })

  it('stops after 1,000 rows, and says how to reach the others', async () => {
    const page = await browse('user/', 'tracker.byActivity(isActive)')
    await page.getByLabel('isActive').selectOption('true')
    for (let first = 1; first < 951; first += 50) {
      await page.getByText(`Rows ${first}–`).waitFor()
      await page.getByRole('button', { name: 'Next' }).click()
    }
    await page.getByText('Rows 951–1,000. To see other rows').waitFor()
    expect(await page.getByRole('button', { name: 'Next' }).isDisabled()).toBe(true)
    await stage.leave(page)
  })

  it('shows the error if an edit would create a duplicate', async () => {
    const page = await browse('user/', 'tracker.byEmail("e-mail")')
    await page.getByLabel('e-mail').fill('7@example.org')
    await expectRows(page, [7])
    await page.getByRole('link', { name: '7', exact: true }).click()
    await page.getByRole('textbox', { name: 'Value' }).fill('{"e-mail": "8@example.org", "isActive": true}')
    await page.getByRole('button', { name: 'Save' }).click()
    await page
      .getByRole('alert')
      .getByText(/in the unique index tracker\.byEmail$/)
      .waitFor()
    expect(await stage.db.get(key('user', 'free', 7))).toMatchObject({ 'e-mail': '7@example.org' })
    await stage.leave(page)
  })

  it('causes no errors in the browser', () => {
    expect(stage.errors).toEqual([])
  })
})
