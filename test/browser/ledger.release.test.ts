// Operates the example ledger through a proxy, with TLS on both sides of it. Each test continues the previous one.
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer, type Server } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import type { Database } from '../../client/index.ts'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { exampleFile } from '../docs/blocks.ts'
import { TestAuthority } from '../support/certificates.ts'
import type { ProcessCluster } from '../support/cluster.ts'
import { startHttpCluster } from '../support/http-cluster.ts'
import { connect, PATIENT } from '../support/patience.ts'
import { accessibilityViolations } from './accessibility.ts'
import { Chromium } from './chromium.ts'
import { forwardTo } from './proxy.ts'

const directory = mkdtempSync(join(tmpdir(), 'decree-console-'))
let cluster: ProcessCluster
let proxy: Server
let browser: Chromium
let page: Page
let admin: ReturnType<typeof administer>
let db: Database
let connectWith: (token: string) => Promise<Database>
let secret: string

beforeAll(async () => {
  const address = await freeAddress()
  const authority = await TestAuthority.create(directory, 'ca')
  const started = await startHttpCluster(3, async (hosts) => {
    const { ca, cert, key } = await authority.certify('node', { type: 'node', hosts: [...hosts, hostOf(address)] })
    const files = { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) }
    proxy = createServer({ cert: files.cert, key: files.key })
    return [
      '--tls-ca',
      ca,
      '--tls-cert',
      cert,
      '--tls-key',
      key,
      '--tls-clients',
      'token',
      '--http-origin',
      `https://${address}`,
    ]
  })
  cluster = started.cluster
  const tls = { ca: authority.ca }
  proxy.on('request', forwardTo(`https://${started.http[0]}`, false, readFileSync(tls.ca)))
  await once(proxy.listen(portOf(address), hostOf(address)), 'listening')
  const servers = cluster.addresses
  const first = { servers, tls: await authority.certify('client', { type: 'client', name: 'client' }) }
  secret = (await administer(first).tokens.add({ name: 'ops', admin: true }, PATIENT)).secret
  admin = administer({ servers, tls, token: secret })
  connectWith = (token) => connect({ servers, tls, token })
  db = await connectWith(secret)
  await admin.modules.deploy(exampleFile('ledger/ledger.decree'), PATIENT)
  browser = await Chromium.start()
  page = await browser.visit(`https://${address}/decree/#/programs/`, { ignoreHTTPSErrors: true })
  await signIn(secret)
}, 180_000)

afterAll(async () => {
  await browser?.close()
  proxy?.close().closeAllConnections()
  await db?.close()
  await cluster?.stop()
  rmSync(directory, { recursive: true })
})

async function signIn(token: string): Promise<void> {
  await page.getByLabel('Secret').fill(token)
  await page.keyboard.press('Enter')
}

const button = (name: string) => page.getByRole('button', { name, exact: true })
const open = (place: string) => page.evaluate(`location.hash = ${JSON.stringify(place)}`)
const inResult = (text: string) => page.getByRole('region', { name: 'Result' }).getByText(text).first().waitFor()

async function replaceText(name: string, text: string): Promise<void> {
  await page.getByRole('textbox', { name, exact: true }).press('Control+A')
  await page.keyboard.insertText(text)
}

it('calls a deployed program from a form, and sends no call that must fail', async () => {
  await button('openAccount').click()
  await page.getByLabel('id', { exact: true }).fill('1001')
  await page.getByLabel('terms.currency').fill('EUR')
  await button('Run').click()
  await inResult('Enter terms.overdraft, terms.feeRate')
  await page.getByLabel('terms.overdraft').fill('ten')
  await page.getByLabel('terms.feeRate').fill('0')
  await button('Run').click()
  await inResult('terms.overdraft must be int, not string')
  await page.getByLabel('terms.overdraft').fill('10')
  await button('Dry run').click()
  await inResult('account/1001')
  expect(await db.get('account/1001')).toBeNull()
  expect(await accessibilityViolations(page)).toEqual([])
  await button('Run').click()
  await inResult('Committed')
  expect(await db.get('account/1001')).toMatchObject({ currency: 'EUR', overdraft: 10 })
  expect((await admin.doctor()).findings.map(({ code }) => code)).not.toContain('program-failing')
})

it('takes arguments from the text, and reports an unknown program', async () => {
  await replaceText('Program', 'call ledger.openAcount')
  await page.getByText('The module ledger exports no program openAcount').waitFor()
  await replaceText(
    'Program',
    'call ledger.openAccount id=1002 terms={"currency": "USD", "overdraft": 0, "feeRate": 0}',
  )
  await page.keyboard.press('Control+Enter')
  await expect.poll(() => db.get('account/1002')).toMatchObject({ currency: 'USD' })
})

it('keeps the selected module after a reload', async () => {
  await page.getByLabel('Module', { exact: true }).selectOption('ledger')
  await page.reload()
  await replaceText('Program', 'get account("1002")')
  await expect.poll(() => page.getByLabel('Module', { exact: true }).inputValue()).toBe('ledger')
})

it('saves a record that the module cannot read only if the user insists', async () => {
  await open('#/data/?key=account/1002')
  await replaceText('Value', '{"balance":"12","currency":"EUR"}')
  await button('Save').click()
  await page.getByText('ledger.account would fail: the value.balance must be int, not string').waitFor()
  expect(await db.get('account/1002')).toMatchObject({ balance: 0 })
  await button('Save anyway').click()
  await page.getByText('Saved.', { exact: false }).waitFor()
  expect(await db.get('account/1002')).toEqual({ balance: '12', currency: 'EUR' })
})

it('does not call an edit saved that has failed', async () => {
  await replaceText('Value', '{"balance":13}')
  await page.context().setOffline(true)
  await button('Save').click()
  await page.getByRole('region', { name: 'Key account/1002' }).locator('form').getByText('not responding').waitFor()
  expect(await page.getByText(/^Saved\./).count()).toBe(0)
  await page.context().setOffline(false)
  await button('Discard').click()
})

it('follows a new prefix in the URL of the Watch page', async () => {
  await open('#/watch/account/')
  await page.getByText('Watching').waitFor()
  await open('#/watch/rate/')
  await expect.poll(() => page.getByLabel('Key prefix').inputValue()).toBe('rate/')
  await expect
    .poll(() => db.put('rate/EUR/USD', 1).then(() => page.getByText('rate/EUR/USD').count()))
    .toBeGreaterThan(0)
})

it('questions a prefix with a space, and shows one that is intended', async () => {
  await open('#/admin/')
  await button('New token').click()
  await page.getByRole('textbox', { name: 'Name' }).fill('shop')
  await page.getByLabel('Can read').fill('customer/ ')
  await button('Add').click()
  await page.getByText('The prefix "customer/ " begins or ends with a space').waitFor()
  await page.getByLabel('Can read').fill('"customer/ "')
  await button('Add').click()
  await button('I have it').click()
  await page.getByRole('row', { name: /^shop "customer\/ "/ }).waitFor()
})

it('shows that a token has expired without a reload, and extends it', async () => {
  const added = await admin.tokens.add({ name: 'job', call: ['ledger.*'], expires: new Date(Date.now() + 3_000) })
  await page.getByRole('row', { name: /^job expired/ }).waitFor()
  await button('Extend job').click()
  await button('Extend').click()
  await page.getByRole('row', { name: /^job nothing/ }).waitFor()
  await using job = await connectWith(added.secret)
  for (let call = 0; call < 3; call += 1) await job.call('ledger.balance', { id: '1001' })
})

it('lists a caller that has finished', async () => {
  await open('#/cluster/')
  await page.getByRole('row', { name: /^job .* 0 0 0 0 0 just now$/ }).waitFor()
})

it('marks its own token, asks before suspending it, and then gives that reason', async () => {
  const other = await admin.tokens.add({ name: 'second', admin: true })
  await open('#/admin/')
  await page.getByRole('row', { name: /^ops your token/ }).waitFor()
  await button('Suspend ops').click()
  await page.getByText('You are signed in with this token').waitFor()
  await button('Suspend').click()
  await page.getByText('You have suspended ops').waitFor()
  await button('Cancel').click()
  await page.getByRole('status').getByText('no valid token').waitFor()
  expect(await page.getByRole('row', { name: /^ops/ }).count()).toBe(0)
  await button('Enter an access token').first().click()
  await signIn(other.secret)
  await button('Resume ops').click()
  await button('Suspend ops').waitFor()
})

it('signs out', async () => {
  await button('Sign out').click()
  await page.getByText('This cluster requires an access token').waitFor()
  expect(await page.evaluate('sessionStorage.getItem("decree-token")')).toBeNull()
  await signIn(secret)
})

it("recognizes the proxy's error for a stopped node, and causes no errors in the browser", async () => {
  const [first = ''] = cluster.addresses
  await page.getByRole('status').getByText('nodes up').waitFor()
  await cluster.kill(first)
  await page.getByText(`node, ${first}, is not responding`).waitFor()
  expect(browser.errors).toEqual([])
})
