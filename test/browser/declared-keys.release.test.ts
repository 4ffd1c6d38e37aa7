import type { Locator, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { key } from '../../client/index.ts'
import { accessibilityViolations } from './accessibility.ts'
import { ConsoleFixture } from './stage.ts'
import { ACME, GLOBEX, loadIssues, START_MS, sampleIssue, TRACKER } from './tracker.ts'

const FIELDS = ['title', 'status', 'assignee', 'createdAt', 'labels', 'attachmentBytes', 'body']
const POLL = { timeout: 30_000 }

let stage: ConsoleFixture

beforeAll(async () => {
  stage = await ConsoleFixture.open()
  await loadIssues(stage.db)
  await modules().deploy(TRACKER)
}, 120_000)

afterAll(() => stage?.close())

const modules = () => administer(stage.cluster.addresses).modules
const visit = (folder: string) => stage.visit(`#/data/?folder=${folder}`, { timezoneId: 'Asia/Tokyo' })
const tableIn = (page: Page, name = 'tracker.issue') => page.getByRole('table', { name })
const headings = (table: Locator) => () => table.getByRole('columnheader').allTextContents()
/** The cells of a row. The first row after the headings is 1. */
const cells = (table: Locator, row: number) => () => table.getByRole('row').nth(row).locator('th, td').allTextContents()

describe('the table of a folder with declared keys', () => {
  it('shows parts as columns and fields in the declared order, on every page and after changes', async () => {
    const page = await visit('issue/')
    const table = tableIn(page)
    await expect.poll(headings(table), POLL).toEqual(['org', 'number', ...FIELDS, 'Size', 'Expires'])
    expect((await cells(table, 2)()).slice(0, 4)).toEqual(['3f2a9c1e…', '2', 'Add a dark theme', 'started'])
    expect(await accessibilityViolations(page)).toEqual([])
    await page.getByRole('button', { name: 'Next' }).click()
    await page.getByText('Rows 51–78').waitFor()
    await stage.db.put(key('issue', GLOBEX, 43), { ...sampleIssue(43), title: 'Renamed' })
    await table.getByRole('row', { name: 'b81c04d7… 43 Renamed' }).waitFor()
    await stage.leave(page)
  })

  it('shows a key part and an equal field as one column, until they differ', async () => {
    await modules().deploy(
      'module club; export program none() {} key member("member", id: int): {id: int, name: string};',
    )
    await stage.db.put(key('member', 1), { id: 1, name: 'Ada' })
    const page = await visit('member/')
    const table = tableIn(page, 'club.member')
    await expect.poll(headings(table), POLL).toEqual(['id', 'name', 'Size', 'Expires'])
    await stage.db.put(key('member', 1), { id: 2, name: 'Ada' })
    await expect.poll(headings(table), POLL).toEqual(['id', 'id', 'name', 'Size', 'Expires'])
    await stage.leave(page)
  })

  it('shows timestamps as local times, and keeps the exact numbers reachable', async () => {
    await stage.db.put(key('reminder', START_MS, 'ada'), { text: 'Call back' })
    const page = await visit(`issue/${ACME}/`)
    const time = tableIn(page).getByRole('cell', { name: '2026-03-03 07:05:11' })
    expect(await time.getAttribute('title')).toBe('1772489111000')
    expect(await cells(tableIn(page), 1)()).toContain('1772442000')
    await tableIn(page).getByRole('link', { name: '1', exact: true }).press('Enter')
    await page.getByRole('heading', { name: key('issue', ACME, 1) }).waitFor()
    await page.getByRole('textbox', { name: 'Value' }).getByText('1772489111000').waitFor()
    await page.getByRole('treeitem', { name: 'reminder/' }).click()
    await tableIn(page, 'tracker.reminder').getByRole('row', { name: '2026-03-02 18:00:00 ada Call back' }).waitFor()
    await stage.leave(page)
  })

  it('hides columns by keyboard, and remembers them in subfolders and after a reload', async () => {
    const page = await visit('issue/')
    await tableIn(page).waitFor()
    const button = page.getByRole('button', { name: 'Columns' })
    await button.press('Enter')
    await page.locator('dialog input:focus').waitFor()
    // The first two checkboxes are `org` and `title`.
    for (const name of ['Space', 'Tab', 'Space']) await page.keyboard.press(name)
    await page.getByText('2 columns hidden').waitFor()
    expect(await accessibilityViolations(page)).toEqual([])
    await page.keyboard.press('Escape')
    await button.and(page.locator(':focus')).waitFor()
    expect(await headings(tableIn(page))()).toEqual(['number', ...FIELDS.slice(1), 'Size', 'Expires'])

    await page.goto(`${page.url()}${ACME}/`)
    await page.reload()
    await tableIn(page).waitFor()
    await page.getByText('1 column hidden').waitFor()
    await button.click()
    await page.getByRole('checkbox', { name: 'title' }).check()
    await expect.poll(headings(tableIn(page)), POLL).toEqual(['number', ...FIELDS, 'Size', 'Expires'])
    await stage.leave(page)
  })

  it('separates the layouts under one prefix, and shows records that do not fit', async () => {
    await stage.db.put(key('issue', 'old', 1), { title: 'Old', state: 2 })
    await stage.db.put(key('issue', 'old', 1, 'comment', 5), { text: 'Same here', author: 'ada', at: 0 })
    await stage.db.put(key('issue', 'old', 2), 'moved')
    await stage.db.put('issue/old/2', 'imported')
    const page = await visit('issue/old/')
    const table = tableIn(page)
    await expect.poll(headings(table), POLL).toEqual(['number', ...FIELDS, 'state', 'Size', 'Expires'])
    expect((await cells(table, 1)()).slice(0, -2).join()).toBe('1,Old,missing,,missing,missing,missing,missing,2')
    expect((await cells(table, 2)()).slice(0, -2)).toEqual(['2', 'not a record: moved'])
    await tableIn(page, 'tracker.comment').getByRole('row', { name: '1 5 Same here ada 0' }).waitFor()
    await tableIn(page, 'Undeclared keys').getByRole('row', { name: '"2" imported' }).waitFor()
    expect(await accessibilityViolations(page)).toEqual([])
    await stage.leave(page)
  })

  it('lists all keys in one table, in key order', async () => {
    await stage.db.put('about', 'undeclared')
    const page = await visit('issue/')
    await tableIn(page).waitFor()
    await page.evaluate("location.hash = '#/data/?folder='")
    await page.getByRole('heading', { name: 'All keys' }).waitFor()
    await expect.poll(headings(page.getByRole('table')), POLL).toEqual(['Key', 'Value', 'Size', 'Expires'])
    expect((await cells(tableIn(page, 'Entries'), 1)())[0]).toBe('about')
    await stage.leave(page)
  })

  it('shows numbers without padding in the tree and in search results', async () => {
    const page = await visit('')
    for (const name of ['issue/', ACME]) await page.getByRole('treeitem', { name }).locator('.expander').click()
    await page.getByRole('treeitem', { name: '8', exact: true }).waitFor()
    await page.getByLabel('Find keys').fill('0070')
    await page.getByRole('treeitem', { name: 'issue/b81c04d7…/70' }).waitFor()
    await stage.leave(page)
  })

  it('opens a record by the parts of its key, and lists records by leading parts', async () => {
    const page = await visit('')
    const search = page.getByLabel('Find keys')
    await search.fill(`issue("${ACME}", two)`)
    await page.getByText('The parts do not fit tracker.issue(').waitFor()
    await search.fill(`issue("${ACME}", 2)`)
    await page.getByRole('link', { name: `Open issue/${ACME}/2` }).waitFor()
    expect(await accessibilityViolations(page)).toEqual([])
    await search.press('Enter')
    await page.getByRole('textbox', { name: 'Value' }).getByText('Add a dark theme').waitFor()
    await search.fill(`issue(${GLOBEX})`)
    await page.getByRole('link', { name: `List issue/${GLOBEX}/` }).click()
    await page.getByRole('heading', { name: `issue/${GLOBEX}/` }).waitFor()
    await tableIn(page).waitFor()
    await stage.leave(page)
  })

  it('follows deployments, and prefers the fullest of several declarations', async () => {
    const deploy = (name: string, fields: string) =>
      modules().deploy(
        `module ${name}; key note("note", id: int): {${fields}}; export program one(): int { return 1; }`,
        {
          force: true,
        },
      )
    await stage.db.put(key('note', 7), { a: 1, b: 2 })
    const page = await visit('note/')
    const expectHeadings = (...names: string[]) =>
      expect.poll(headings(page.getByRole('table')), POLL).toEqual([...names, 'Size', 'Expires'])
    await expectHeadings('Key', 'a', 'b')
    await deploy('brief', 'a: int')
    await deploy('notes', 'b: int, a: int')
    await expectHeadings('id', 'b', 'a')
    await deploy('notes', 'c: int?, a: int, b: int')
    await expectHeadings('id', 'c', 'a', 'b')
    await modules().remove('notes')
    await tableIn(page, 'brief.note').waitFor()
    await stage.leave(page)
  })

  // This test turns on access control, so no test after it can use `stage.db`.
  it('falls back to short keys if the access token may not read modules', async () => {
    const admin = await visit('')
    const addToken = async (data: object, headers = {}) => {
      const response = await admin.request.post(new URL('/v1/tokens', admin.url()).href, { data, headers })
      return ((await response.json()) as { readonly secret: string }).secret
    }
    const root = await addToken({ name: 'root', admin: true, read: [''] })
    const secret = await addToken({ name: 'support', read: ['issue/'] }, { authorization: `Bearer ${root}` })
    await stage.leave(admin)

    const page = await visit('issue/')
    const denied = page.waitForResponse(
      (response) => response.url().endsWith('/v1/modules') && response.status() === 403,
    )
    await page.getByLabel('Secret').fill(secret)
    await page.keyboard.press('Enter')
    await denied
    await tableIn(page, 'Entries').getByRole('row', { name: '3f2a9c1e…/2 Add a dark theme started' }).waitFor()
    expect(await page.getByRole('alert').count()).toBe(0)
    await page.getByLabel('Find keys').fill(`issue("${ACME}", 2)`)
    await page.getByText('No declaration of issue is available').waitFor()
    await page.getByLabel('Find keys').press('Enter')
    await page.getByRole('heading', { name: key('issue', ACME, 2) }).waitFor()
    await page.getByText('Add a dark theme').waitFor()
    await stage.leave(page)
  })

  it('causes no errors in the browser', () => {
    expect(stage.errors).toEqual([])
  })
})
