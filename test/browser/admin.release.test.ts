import { readFile } from 'node:fs/promises'
import { gunzipSync } from 'node:zlib'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { fileIn } from '../docs/blocks.ts'
import { accessibilityViolations } from './accessibility.ts'
import { ConsoleFixture } from './stage.ts'

let stage: ConsoleFixture

beforeAll(async () => {
  stage = await ConsoleFixture.open()
}, 120_000)

afterAll(() => stage?.close())

describe('the Admin page', () => {
  it('transfers leadership', async () => {
    const page = await stage.visit('#/admin/')
    const button = page.getByRole('button', { name: 'Make leader' }).first()
    const chosen = (await button.getAttribute('aria-label'))?.split(': ')[1]
    await button.click()
    await page.getByText(`${chosen} leads.`).waitFor()
    await stage.leave(page)
  })

  it('downloads a backup', async () => {
    await stage.db.put('saved', 'a value')
    const page = await stage.visit('#/admin/')
    const download = page.waitForEvent('download')
    await page.getByRole('button', { name: 'Download a backup' }).click()
    const file = await (await download).path()
    expect(String(gunzipSync(await readFile(file)))).toContain('a value')
    await stage.leave(page)
  })

  it('shows the stored programs with their signatures and source', async () => {
    const source = fileIn('docs/first-module.md', 'bank.decree')
    const { hash } = await administer(stage.cluster.addresses).modules.deploy(source)
    const page = await stage.visit('#/admin/')
    await page.getByText('deposit, transfer').click()
    await page
      .getByRole('row', { name: 'bank.transfer(from: string, to: string, cents: int): Account Moves money' })
      .waitFor()
    const lines = page.getByRole('list', { name: 'Source of bank' }).locator('li')
    expect(await lines.allTextContents()).toEqual(source.trimEnd().split('\n'))
    await page.getByText(hash).waitFor()
    expect(await accessibilityViolations(page)).toEqual([])
    await stage.leave(page)
  })

  it('creates the first access token, and then requires a token from other visitors', async () => {
    const page = await stage.visit('#/cluster/')
    await page.getByRole('link', { name: 'Admin', exact: true }).click()
    await page.getByRole('button', { name: 'New token' }).click()
    const dialog = page.getByRole('dialog')
    await dialog.getByText('This cannot be undone').waitFor()
    await dialog.getByRole('textbox', { name: 'Name' }).fill('ops')
    expect(await accessibilityViolations(page)).toEqual([])
    await dialog.getByRole('button', { name: 'Add' }).click()
    await page.getByRole('heading', { name: 'The secret of ops' }).waitFor()
    const secret = (await dialog.locator('.secret').textContent()) ?? ''
    // The secret is shown only once, so the dialog must stay open when the user presses Escape or navigates back.
    await page.keyboard.press('Escape')
    await page.keyboard.press('Escape')
    await page.goBack()
    await page.getByRole('heading', { name: /nodes are up/, includeHidden: true }).waitFor()
    await dialog.getByRole('button', { name: 'Copy' }).click()
    await dialog.getByText('Copied.').waitFor()
    await dialog.getByRole('button', { name: 'I have it' }).click()
    await page.getByRole('link', { name: 'Admin', exact: true }).click()
    await page.getByRole('row', { name: /^ops/ }).waitFor()

    await page.getByRole('button', { name: 'New token' }).click()
    await dialog.getByRole('textbox', { name: 'Name' }).fill('checkout')
    await dialog.getByRole('textbox', { name: 'stored programs' }).fill('bank.transfer\nlocks.*\n')
    await dialog.getByRole('button', { name: 'Add' }).click()
    await dialog.getByRole('button', { name: 'I have it' }).click()
    await page.getByRole('row', { name: 'checkout nothing nothing bank.transfer locks.*' }).waitFor()

    const other = await stage.visit('#/data/')
    await other.getByLabel('Secret').fill('wrong')
    await other.keyboard.press('Enter')
    await other.getByText('suspended or revoked').waitFor()
    await other.getByLabel('Secret').press('Control+V')
    expect(await other.getByLabel('Secret').inputValue()).toBe(secret)
    await other.keyboard.press('Enter')
    await other.getByRole('treeitem', { name: 'saved' }).waitFor()

    // For a token restricted to one folder, the tree starts at that folder.
    const request = {
      headers: { authorization: `Bearer ${secret}` },
      data: { name: 'shop', read: ['shop/eu/'], write: ['shop/eu/'] },
    }
    const added = await other.request.post(new URL('/v1/tokens', other.url()).href, request)
    const { secret: shopSecret } = (await added.json()) as { readonly secret: string }
    const shop = await stage.visit('#/data/')
    await shop.getByLabel('Secret').fill(shopSecret)
    await shop.keyboard.press('Enter')
    await shop.getByRole('treeitem', { name: 'shop/eu/' }).waitFor()
    await Promise.all([page, other, shop].map((each) => stage.leave(each)))
  })

  it('causes no errors in the browser', () => {
    expect(stage.errors).toEqual([])
  })
})
