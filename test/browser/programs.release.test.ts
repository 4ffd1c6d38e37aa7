import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { waitFor } from '../support/wait.ts'
import { accessibilityViolations } from './accessibility.ts'
import { ConsoleFixture } from './stage.ts'

let stage: ConsoleFixture

beforeAll(async () => {
  stage = await ConsoleFixture.open()
}, 180_000)

afterAll(async () => {
  await stage?.close()
})

/** Opens the page and types a program, as a user would. */
async function openWithProgram(program: string): Promise<Page> {
  const page = await stage.visit('#/programs/')
  await page.getByRole('textbox', { name: 'Program' }).click()
  await page.keyboard.insertText(program)
  return page
}

it('runs a program with parameters, and shows 64-bit integers without losing precision', async () => {
  await stage.db.put('browser/<b>bold</b>', -9223372036854775808n)
  const page = await openWithProgram('put $key $value;\nreturn get $key;')
  await page.getByLabel('$key').fill('browser/<b>bold</b>')
  await page.getByLabel('$value').fill('9223372036854775807')
  await page.getByText('int', { exact: true }).waitFor()
  await page.getByRole('textbox', { name: 'Program' }).press('Control+Enter')
  const result = page.getByRole('region', { name: 'Result' })
  await result.getByText('Committed').waitFor()
  const text = await result.textContent()
  for (const shown of ['9223372036854775807', 'browser/<b>bold</b>', '-9223372036854775808'])
    expect(text).toContain(shown)
  expect(await stage.db.get('browser/<b>bold</b>')).toBe(9223372036854775807n)
})

it('marks a result as coming from an earlier program, and links keys to their values', async () => {
  await stage.db.put('links/a', 'the value')
  const page = await openWithProgram('return scan "links/";')
  await page.getByRole('textbox', { name: 'Program' }).press('Control+Enter')
  const result = page.getByRole('region', { name: 'Result' })
  await result.getByRole('link', { name: 'links/a' }).waitFor()
  await page.keyboard.type(' // later')
  await result.getByText('Result of an earlier program').waitFor()
  // Use the keyboard, because the layout shifts shortly after an edit and a click could miss the button.
  await result.getByRole('button', { name: 'Open it again' }).press('Enter')
  await result.getByText('Result of an earlier program').waitFor({ state: 'detached' })
  await result.getByRole('link', { name: 'links/a' }).press('Enter')
  await page.getByRole('textbox', { name: 'Value' }).getByText('the value').waitFor()
})

it('shows the writes of a dry run as a diff, without committing', async () => {
  await stage.db.put('tried', 'old')
  const page = await openWithProgram('put "tried" "new";')
  await page.getByRole('button', { name: 'Dry run' }).press('Enter')
  const diff = page.getByRole('region', { name: 'Changes to tried' })
  expect(await diff.locator('del').textContent()).toContain('old')
  expect(await diff.locator('ins').textContent()).toContain('new')
  expect(await stage.db.get('tried')).toBe('old')
})

it('shows the line at which a dry run aborted', async () => {
  const page = await openWithProgram('abort 1;')
  await page.getByRole('button', { name: 'Dry run' }).press('Enter')
  await page.getByText('Aborted at line 1: nothing was written').waitFor()
})

it.each(['return 1;', 'return 1 / len([]);'])('shows the log of a program that ends with %s', async (ending) => {
  const page = await openWithProgram(`log("sum", 1 + 2); ${ending}`)
  await page.getByRole('button', { name: 'Dry run' }).press('Enter')
  await page.getByRole('region', { name: 'Result' }).getByText('line 1: sum 3').waitFor()
})

it('explains a program as it is typed, and highlights errors', async () => {
  const page = await openWithProgram('put "a" get "b";')
  await page.getByText('can write').waitFor()
  await page.keyboard.type('\nx = lenn("a");')
  await page.getByText(/^Line 2: .*lenn/).waitFor()
  expect(await page.locator('.cm-lintRange-error').textContent()).toBe('lenn')
})

it('explains and runs a module, with a field for each parameter', async () => {
  const page = await openWithProgram(
    'module m; export program hash(word: string) { return $"{word}: {sha256(word)}"; }',
  )
  await page.getByRole('definition').getByText('hash(word: string)').waitFor()
  await page.getByLabel('word', { exact: true }).fill('abc')
  await page.getByRole('textbox', { name: 'Program' }).press('Control+Enter')
  await page.getByRole('region', { name: 'Result' }).getByText('abc: ba7816bf').first().waitFor()
})

it.each([
  ['warning', 'export program f(a: int, b: int) { put "k" a ttl now() + b; }', 'a ttl is a duration', 'b'],
  [
    'error',
    'type T = {"x-y": int}; export program f(a: "x" | "y", b: T): T { return a; }',
    'the result must be',
    'b.x-y',
  ],
])('marks a mistake in a module with the severity %s', async (severity, text, message, input) => {
  const page = await openWithProgram(`module m; ${text}`)
  await page.locator(`.cm-lintRange-${severity}`).waitFor()
  await page.getByText(message).waitFor()
  await page.getByLabel(input, { exact: true }).waitFor()
})

it('highlights the location of a runtime error', async () => {
  const page = await openWithProgram('x = "a";\nreturn x * 2;')
  await page.getByText('only reads').waitFor()
  await page.getByRole('button', { name: 'Run', exact: true }).click()
  await page.getByRole('alert').waitFor()
  await page.locator('.cm-lintRange-error').waitFor()
})

it('autocompletes keys and functions', async () => {
  await stage.db.put('fruit/apple', 1)
  const page = await openWithProgram('')
  const choice = page.getByRole('listbox')
  await page.keyboard.type('get "fru')
  await choice.getByText('"fruit/"').click()
  await choice.getByText('"fruit/apple"').click()
  await page.keyboard.type(';\nx = slic')
  await choice.getByText('(x, from, to?)').click()
  await page.keyboard.type('"abc", 1);')
  await page.getByText('only reads').waitFor()
  expect(await page.locator('.cm-line').allTextContents()).toEqual(['get "fruit/apple";', 'x = slice("abc", 1);'])
})

it('keeps programs but no parameters in the history, which can be searched and cleared', async () => {
  const page = await openWithProgram('put "secret" $secret;')
  await page.getByLabel('$secret').fill('hunter2')
  await page.getByLabel('$secret').press('Enter')
  await page.getByText('Committed').waitFor()
  expect(await page.evaluate('JSON.stringify({ ...localStorage, ...sessionStorage })')).not.toContain('hunter2')
  const past = page.getByRole('button', { name: 'put "secret"' })
  await past.waitFor()
  await page.getByLabel('Search the history').fill('other')
  await page.getByText('No program matches the search').waitFor()
  await page.getByLabel('Search the history').fill('SECRET')
  await past.waitFor()
  await page.getByRole('button', { name: 'Clear the history' }).click()
  await waitFor('an empty history', async () => (await past.count()) === 0)
})

it('runs a recipe using only the keyboard, on a small screen, with no accessibility violations', async () => {
  const page = await stage.visit('#/programs/', { viewport: { width: 375, height: 700 }, colorScheme: 'dark' })
  await page.getByRole('button', { name: 'increment' }).press('Enter')
  await page.keyboard.press('Tab')
  // Tab moves the focus from the editor to the first parameter.
  await page.keyboard.press('Tab')
  expect(await page.evaluate('document.activeElement.value')).toBe('visits')
  await page.keyboard.press('Enter')
  await page.getByText('Committed').waitFor()
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(375)
  expect(await accessibilityViolations(page)).toEqual([])
})

it('causes no errors in the browser', () => {
  expect(stage.errors).toEqual([])
})

it('uses and completes the keys of a selected module', async () => {
  await administer(stage.cluster.addresses).modules.deploy(
    'module crm; key customer("customer", id: string): string; export program f() {}',
  )
  await stage.db.put('customer/a', 'Ann Lee')
  const page = await openWithProgram('get customer($id)')
  await page.getByText('there is no function customer').waitFor()
  const advice = page.getByText('If a module declares customer, select it here.')
  await advice.waitFor()
  await page.getByLabel('Module').selectOption('crm')
  await page.getByText('only reads').waitFor()
  expect(await advice.count()).toBe(0)
  await page.getByLabel('$id').fill('a')
  await page.getByLabel('$id').press('Enter')
  const result = page.getByRole('region', { name: 'Result' })
  await result.getByText('Ann Lee').waitFor()
  await page.getByLabel('$id').fill('1')
  await page.getByLabel('$id').press('Enter')
  await result.getByText(/\(line 1, column (5|14)\)/).waitFor()
  expect(await accessibilityViolations(page)).toEqual([])
  await page.getByRole('textbox', { name: 'Program' }).fill('')
  await page.keyboard.type('get cus')
  await page.getByRole('option', { name: 'customer' }).waitFor()
})

it('runs a write with a type error only if the report is suppressed', async () => {
  await administer(stage.cluster.addresses).modules.deploy(
    'module shop; key order("order", id: string): {paidAt: int?}; export program f() {}',
  )
  await stage.db.put('order/a', { paidAt: 1 })
  const typo = 'if get order("a")?.paid_at == null { delete order("a"); } return date(0, "Europe/Berlin");'
  const page = await openWithProgram(typo)
  await page.getByLabel('Module').selectOption('shop')
  await page.getByText(/Line 1: .*paid_at/).waitFor()
  const editor = page.getByRole('textbox', { name: 'Program' })
  const result = page.getByRole('region', { name: 'Result' })
  await editor.press('Control+Enter')
  await result.getByText('the program was not run').waitFor()
  expect(await stage.db.get('order/a')).toEqual({ paidAt: 1 })
  await editor.fill(`${typo} // decree-ignore(unknown-field)`)
  await editor.press('Control+Enter')
  await result.getByText('Committed').waitFor()
  expect(await stage.db.get('order/a')).toBeNull()
})
