import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { program } from '../../client/index.ts'
import { waitFor } from '../support/wait.ts'
import { accessibilityViolations } from './accessibility.ts'
import { ConsoleFixture } from './stage.ts'

let stage: ConsoleFixture

beforeAll(async () => {
  stage = await ConsoleFixture.open()
}, 120_000)

afterAll(() => stage?.close())

/** Returns a key's value as formatted by Decree's `text` function, which preserves the exact types. */
async function valueAsText(key: string): Promise<unknown> {
  const { value } = await stage.db.run(program`return text(get ${key});`)
  return value
}

describe('the Data page', () => {
  it('preserves the unedited parts of a value', async () => {
    await stage.db.put('owner', 1)
    await stage.db.run(
      program`put "m" {long: 9007199254740993, whole: 1.0, raw: bytes("abc"), name: "Ada"} ttl "owner";`,
    )
    const before = String(await valueAsText('m'))
    const page = await stage.visit('#/data/?key=m')
    const input = page.getByRole('textbox', { name: 'Value' })
    await input.getByText('"Ada"').click()
    await page.keyboard.press('End')
    // Move the cursor left, past the trailing comma and the closing quote.
    for (const key of ['ArrowLeft', 'ArrowLeft']) await page.keyboard.press(key)
    await page.keyboard.type(' Lovelace')
    await page.keyboard.press('Control+s')
    await page.getByText('Saved.').waitFor()
    expect(await valueAsText('m')).toBe(before.replace('Ada', 'Ada Lovelace'))
    expect((await stage.db.run('return owned("owner");')).value).toEqual(['m'])
    await stage.leave(page)
  })

  it('warns with a diff as soon as another client changes the key that is being edited', async () => {
    await stage.db.put('shared', 'title\nold')
    const page = await stage.visit('#/data/?key=shared')
    await page.getByRole('textbox', { name: 'Value' }).fill('title\nmine')
    // Another client changes the value and adds a TTL. The TTL must not appear in the diff, because saving our edit
    // would overwrite only the value.
    await stage.db.put('shared', 'title\ntheirs', { ttlMs: 3_600_000 })
    await page.getByRole('alert').getByText('changed while you were editing').waitFor()
    const diff = page.getByRole('region', { name: 'Differences' })
    expect(await diff.getByRole('deletion').allTextContents()).toEqual(['theirs'])
    expect(await diff.getByRole('insertion').allTextContents()).toEqual(['mine'])
    await page.keyboard.press('Control+s')
    expect(await accessibilityViolations(page)).toEqual([])
    expect(await stage.db.get('shared')).toBe('title\ntheirs')
    await page.getByRole('button', { name: 'Replace their version' }).click()
    await page.getByText('Saved.').waitFor()
    expect(await stage.db.get('shared')).toBe('title\nmine')
    await stage.leave(page)
  })

  it('detects a conflict when saving if the watch has not reported it', async () => {
    await stage.db.put('unwatched', 'old')
    const page = await stage.visit('#/data/?key=unwatched')
    await page.route(/v1\/watch/, (route) => route.abort())
    await page.reload()
    await page.getByRole('textbox', { name: 'Value' }).fill('mine')
    await stage.db.delete('unwatched')
    await page.getByRole('button', { name: 'Save' }).click()
    await page.getByRole('button', { name: 'Leave it deleted' }).click()
    await page.getByText('There is no such key').waitFor()
    expect(await stage.db.get('unwatched')).toBeNull()
    await stage.leave(page)
  })

  it("changes a value's type only on explicit conversion, not when the view is switched", async () => {
    await stage.db.put('digits', '1')
    const page = await stage.visit('#/data/?key=digits')
    await page.getByRole('textbox', { name: 'Value' }).fill('12')
    await page.getByRole('radio', { name: 'Bytes' }).check()
    await page.getByText('31 32').waitFor()
    await page.getByRole('button', { name: 'Save' }).click()
    await page.getByText('Saved.').waitFor()
    expect(await valueAsText('digits')).toBe('"12"')
    await page.getByLabel('Convert to').selectOption('JSON')
    await page.getByText('Saving changes the type from string to int.').waitFor()
    await page.getByRole('button', { name: 'Save' }).click()
    await page.getByText('int, 2 bytes').waitFor()
    expect(await valueAsText('digits')).toBe('12')
    await stage.leave(page)
  })

  it('links an owner and its keys', async () => {
    await stage.db.run('put "lease" 1; for n in range(10, 40) { put ("held/" + str(n)) n ttl "lease"; }')
    const page = await stage.visit('#/data/?key=held/10')
    await page.getByText('Owned by').getByRole('link', { name: 'lease' }).click()
    await page.getByRole('button', { name: 'Show more' }).click()
    await page.getByText('Owns').getByRole('link', { name: 'held/39' }).click()
    await page.getByRole('heading', { name: 'held/39' }).waitFor()
    await stage.leave(page)
  })

  it('keeps a draft across navigation until it is saved or discarded', async () => {
    await stage.db.put('draft/ann', 'old')
    await stage.db.put('draft/ben', 'old')
    const page = await stage.visit('#/data/draft/?key=draft/ann')
    const input = page.getByRole('textbox', { name: 'Value' })
    await input.fill('long work')

    await page.getByRole('treeitem', { name: 'ben' }).click()
    await page.getByRole('heading', { name: 'draft/ben' }).waitFor()
    await input.getByText('old').waitFor()
    await page.getByRole('link', { name: 'Cluster', exact: true }).click()
    await page.getByRole('heading', { name: /nodes are up/ }).waitFor()
    const question = page.waitForEvent('dialog')
    await page.close({ runBeforeUnload: true })
    expect((await question).type()).toBe('beforeunload')
    await (await question).dismiss()

    await page.getByRole('link', { name: 'Data', exact: true }).click()
    // Another client writes the key in the meantime.
    await stage.db.put('draft/ann', 'theirs')
    await page.getByText('Not saved:').getByRole('link', { name: 'draft/ann' }).click()
    await input.getByText('long work').waitFor()
    await page.getByRole('region', { name: 'Differences' }).getByText('theirs').waitFor()
    await page.getByRole('button', { name: 'Replace their version' }).click()
    await page.getByText('Saved.').waitFor()
    expect(await stage.db.get('draft/ann')).toBe('long work')
    // All changes are saved, so the page must close without asking for confirmation.
    await Promise.all([page.waitForEvent('close'), page.close({ runBeforeUnload: true })])
    await stage.leave(page)
  })

  it('treats a new value as a string unless it is JSON, and keeps the input if the dialog is closed', async () => {
    const page = await stage.visit('#/data/')
    const dialog = page.getByRole('dialog')
    for (const [key, text, value] of [
      ['greeting', 'hello', 'hello'],
      ['count', '12', 12],
    ] as const) {
      await page.getByRole('button', { name: 'New key' }).click()
      await dialog.getByRole('textbox', { name: 'Key' }).fill(key)
      await dialog.getByRole('textbox', { name: 'Value' }).pressSequentially(text)
      await page.keyboard.press('Escape')
      await dialog.waitFor({ state: 'hidden' })
      await page.getByRole('button', { name: 'New key' }).click()
      await dialog.getByRole('button', { name: 'Create' }).click()
      await page.getByRole('heading', { name: key }).waitFor()
      expect(await stage.db.get(key)).toBe(value)
    }
    await stage.leave(page)
  })

  it('preserves the expiry when a value is edited, and can change the expiry and undo that change', async () => {
    const leftMs = async () => Number((await stage.db.run(program`return (expires "brief" ?? 0) - now();`)).value)
    await stage.db.run(program`put "brief" "a" ttl 600000;`)
    const page = await stage.visit('#/data/?key=brief')
    const input = page.getByRole('textbox', { name: 'Value' })
    await input.fill('b')
    await page.getByRole('button', { name: 'Save' }).click()
    await page.getByText('Saved.').waitFor()
    expect(await leftMs()).toBeGreaterThan(400_000)
    expect(await leftMs()).toBeLessThanOrEqual(600_000)

    await page.getByLabel('Expires').fill('soon')
    await page.getByText('Enter a duration').waitFor()
    await page.getByLabel('Expires').fill('2h')
    await page.getByLabel('Expires').press('Enter')
    await waitFor('the later expiry', async () => (await leftMs()) > 7_000_000)
    await page.getByRole('button', { name: 'Undo' }).click()
    await page.getByText('Restored.').waitFor()
    expect(await leftMs()).toBeLessThanOrEqual(600_000)
    expect(await stage.db.get('brief')).toBe('b')
    await stage.leave(page)
  })

  it('undoes a deletion with the keyboard, unless the key has since been written', async () => {
    await stage.db.run(program`put "gone" {n: 1.0} ttl 600000;`)
    const page = await stage.visit('#/data/?key=gone')
    await page.getByRole('button', { name: 'Delete' }).press('Enter')
    await page.getByText('Deleted.').waitFor()
    expect(await stage.db.get('gone')).toBeNull()
    expect(await accessibilityViolations(page)).toEqual([])
    // Pressing Enter undoes the deletion, because the undo button has the focus.
    await page.keyboard.press('Enter')
    await page.getByText('Restored.').waitFor()
    expect(await valueAsText('gone')).toBe('{"n":1.0}')
    const { value } = await stage.db.run(program`return expires "gone" - now();`)
    expect(Number(value)).toBeGreaterThan(400_000)

    await page.getByRole('button', { name: 'Delete' }).click()
    await page.getByText('Deleted.').waitFor()
    await stage.db.put('gone', 'theirs')
    await page.getByRole('textbox', { name: 'Value' }).getByText('theirs').waitFor()
    expect(await page.getByRole('button', { name: 'Undo' }).count()).toBe(0)
    expect(await stage.db.get('gone')).toBe('theirs')
    await stage.leave(page)
  })

  it('asks for confirmation before deleting an owner, and allows no undo that affects its keys', async () => {
    await stage.db.run(program`put "boss" 1;`)
    const page = await stage.visit('#/data/?key=boss')
    await page.getByRole('button', { name: 'Delete' }).click()
    await page.getByRole('button', { name: 'Undo' }).click()
    await page.getByText('Restored.').waitFor()
    await stage.db.run(program`put "staff/1" 1 ttl "boss"; put "staff/2" 1 ttl "boss";`)
    await page.getByRole('button', { name: 'Undo' }).click()
    await page.getByText('This key now owns other keys').waitFor()

    await page.getByRole('button', { name: 'Delete' }).click()
    const dialog = page.getByRole('dialog')
    await dialog.getByText('owns 2 other keys').waitFor()
    await dialog.getByText('staff/1, staff/2').waitFor()
    expect(await accessibilityViolations(page)).toEqual([])
    expect(await stage.db.get('staff/1')).toBe(1)
    await dialog.getByRole('button', { name: 'Delete all' }).click()
    await page.getByText('Deleted, with the keys that it owned.').waitFor()
    expect(await page.getByRole('button', { name: 'Undo' }).count()).toBe(0)
    expect(await stage.db.get('staff/1')).toBeNull()
    await stage.leave(page)
  })

  it('shows bytes in hexadecimal, and can download and upload them', async () => {
    await stage.db.put('logo.png', new Uint8Array([0x89, 0x50, 0x4e, 0x47]))
    const page = await stage.visit('#/data/?key=logo.png')
    await page.getByText('89 50 4e 47').waitFor()
    const download = page.waitForEvent('download')
    await page.getByRole('button', { name: 'Download' }).click()
    expect((await download).suggestedFilename()).toBe('logo.png')
    await page
      .getByLabel('Replace with a file')
      .setInputFiles({ name: 'a', mimeType: '', buffer: Buffer.from([1, 255]) })
    await page.getByText('01 ff').waitFor()
    await page.getByRole('button', { name: 'Save' }).click()
    await page.getByText('Saved.').waitFor()
    expect(await stage.db.get('logo.png')).toEqual(new Uint8Array([1, 255]))
    await stage.leave(page)
  })

  it('highlights errors in a value, and stays responsive with 240 KB', async () => {
    const rows = Array.from({ length: 3_000 }, (_, index) => ({ index, title: `number ${index}`, tags: ['a', 'b'] }))
    await stage.db.put('large', rows)
    const page = await stage.visit('#/data/?key=large')
    const input = page.getByRole('textbox', { name: 'Value' })
    await input.getByText('"number 0"').waitFor()
    expect(await page.locator('.cm-line').count()).toBeLessThan(200)
    await input.press('Control+Home')
    await page.keyboard.type(',')
    await page.getByText(/This is not valid JSON.*line 1/).waitFor()
    await page.locator('.cm-lintRange-error').waitFor()
    await page.getByRole('link', { name: 'Cluster', exact: true }).click()
    await page.getByRole('heading', { name: /nodes are up/ }).waitFor()
    await page.getByRole('link', { name: 'Data', exact: true }).click()
    await page.locator('.cm-lintRange-error').waitFor()
    await input.press('Control+Home')
    await page.keyboard.press('Delete')
    await page.getByText('This is not valid JSON').waitFor({ state: 'detached' })
    await page.getByTitle('Fold line', { exact: true }).first().click()
    await input.getByText('"number 0"').waitFor({ state: 'detached' })
    await stage.leave(page)
  })

  it('creates and deletes keys, and escapes HTML in user data', async () => {
    const markup = '<img src=x onerror=alert(1)>'
    const page = await stage.visit('#/data/')
    await page.getByRole('button', { name: 'New key' }).click()
    await page.getByRole('textbox', { name: 'Key' }).fill(markup)
    await page.getByRole('radio', { name: 'Text' }).check()
    await page.getByRole('textbox', { name: 'Value' }).fill(markup)
    await page.getByRole('button', { name: 'Create' }).click()
    await page.getByRole('heading', { name: markup }).waitFor()
    expect(await stage.db.get(markup)).toBe(markup)
    await page.getByRole('button', { name: 'Delete' }).click()
    await page.getByText('Deleted.').waitFor()
    expect(await stage.db.get(markup)).toBeNull()
    await stage.leave(page)
  })

  it('immediately shows keys that other clients change, create or delete', async () => {
    await stage.db.put('team/live/a', 'first')
    const page = await stage.visit('#/data/?folder=team/&key=team/live/a')
    const rows = page.getByRole('treeitem')
    const cells = page.getByRole('cell')
    await cells.getByText('first').waitFor()
    await stage.db.run(program`put "team/live/a" "second"; put "team/live/b" "new"; put "fresh/x" 1;`)
    await page.locator('.changed').getByText('team/').waitFor()
    await rows.filter({ hasText: 'team/' }).getByText('2 keys').waitFor()
    await cells.getByText('second').waitFor()
    await page.getByRole('textbox', { name: 'Value' }).getByText('second').waitFor()
    await cells.getByText('new').waitFor()
    await rows.getByText('fresh/').waitFor()
    await stage.db.run(program`delete "team/live/b"; delete "fresh/x";`)
    await cells.getByText('new').waitFor({ state: 'detached' })
    await rows.getByText('fresh/').waitFor({ state: 'detached' })
    await stage.leave(page)
  })

  it('shows a folder as a table, with an exact count, pagination and a filter over all values', async () => {
    await stage.db.run(`for n in range(1000, 2200) { put ("sale/" + str(n)) {n: n, state: "paid"}; }
      put "sale/eu/1" {n: 9007199254740993, state: "Open"} ttl 1h;
      put "sale/eu/2" {note: "open the box", state: "paid"};`)
    const page = await stage.visit('#/data/')
    await page.getByRole('treeitem', { name: 'sale/ 1,202 keys' }).click()
    const cellsOf = async (key: string) => {
      const row = page.getByRole('row').filter({ has: page.getByRole('link', { name: key, exact: true }) })
      await row.waitFor()
      return row.getByRole('cell').allTextContents()
    }
    expect(await cellsOf('1000')).toEqual(['1000', 'paid', '25 bytes', 'never'])
    expect(await page.getByRole('columnheader').allTextContents()).toEqual(['Key', 'n', 'state', 'Size', 'Expires'])
    await page.getByRole('button', { name: 'Next' }).click()
    await page.getByText('Rows 51–100').waitFor()
    expect(await page.getByRole('rowheader').first().textContent()).toBe('1050')

    await page.getByLabel('Filter rows').fill('OPEN')
    await page.getByText('Rows 1–2').waitFor()
    await page.getByLabel('Filter rows').fill('state')
    await page.getByText('No value matches').waitFor()
    await page.getByLabel('Filter rows').fill('state: paid n: 1000')
    await page.getByText('was read as one condition').waitFor()
    await page.getByLabel('Filter rows').fill('state: open')
    await page.reload()
    await page.getByText('Rows 1–1').waitFor()
    expect(await cellsOf('eu/1')).toEqual(['9007199254740993', 'Open', '37 bytes', expect.stringMatching(/^\d{4}-/)])
    await page.getByRole('cell', { name: 'Open' }).click()
    await page.getByRole('heading', { name: 'sale/eu/1' }).waitFor()
    expect(await accessibilityViolations(page)).toEqual([])
    await stage.leave(page)
  })

  it('lists values of any type and size in a table', async () => {
    const values = [new Uint8Array(3), new Uint8Array(2_000_000), 'text', [1, 2]]
    for (const [index, value] of values.entries()) await stage.db.put(`various/${index}`, value)
    const page = await stage.visit('#/data/?folder=various/')
    await page.getByText('Rows 1–4').waitFor()
    const cells = await page.locator('td:first-of-type').allTextContents()
    expect(cells).toEqual(['bytes', 'too large to preview or filter', 'text', '[1, 2]'])
    await stage.leave(page)
  })

  it('finds keys by substring, lists folders first, and supports keyboard navigation', async () => {
    for (const key of ['team/Petruska', 'team/rus', 'team/rus/notes', 'plans/rus-2']) await stage.db.put(key, 1)
    const page = await stage.visit('#/data/')
    await page.getByLabel('Find keys').focus()
    await page.keyboard.type('RUS')
    const rows = page.getByRole('treeitem')
    await rows.getByText('team/Petruska').waitFor()
    const names = await rows.locator('.key').allTextContents()
    expect(names).toEqual(['team/rus/', 'team/rus', 'plans/rus-2', 'team/Petruska'])
    expect(await rows.locator('mark').allTextContents()).toEqual(['rus', 'rus', 'rus', 'rus'])
    await page.keyboard.press('ArrowDown')
    await page.keyboard.press('ArrowDown')
    await page.keyboard.press('Enter')
    await page.getByRole('heading', { name: 'team/rus', exact: true }).waitFor()
    await page.getByLabel('Find keys').fill('nobody has this')
    await page.getByText('No key contains “nobody has this”').waitFor()
    expect(await accessibilityViolations(page)).toEqual([])
    await stage.leave(page)
  })

  it('loads a large folder in pages, renders only the visible rows, and supports keyboard navigation', async () => {
    const keys = Array.from({ length: 2_000 }, (_, index) => `many/${String(index).padStart(4, '0')}`)
    await stage.db.run(program`for key in ${keys} { put key 1; }`)
    const page = await stage.visit('#/data/many/')
    const tree = page.getByRole('tree', { name: 'Keys' })
    await tree.getByRole('treeitem', { name: '0000' }).waitFor()
    await tree.focus()
    // Each press of End jumps to the last loaded key, which triggers loading the next page of keys.
    await waitFor('the last key', async () => {
      await page.keyboard.press('End')
      return tree.getByRole('treeitem', { name: '1999' }).isVisible()
    })
    // The console also searches for other keys that contain `many/`. Wait for that search to finish.
    await tree.getByText('Searching').waitFor({ state: 'detached' })
    expect(await tree.getByRole('treeitem').count()).toBeLessThan(100)
    await page.keyboard.press('End')
    await page.keyboard.press('Enter')
    await page.getByRole('heading', { name: 'many/1999' }).waitFor()
    await stage.leave(page)
  })

  it('causes no errors in the browser', () => {
    expect(stage.errors).toEqual([])
  })
})
