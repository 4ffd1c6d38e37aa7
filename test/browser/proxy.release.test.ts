import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { ProcessCluster } from '../support/cluster.ts'
import { startHttpCluster } from '../support/http-cluster.ts'
import { Chromium } from './chromium.ts'
import { proxyTo } from './proxy.ts'

let node: ProcessCluster
let browser: Chromium
/** The URL that reaches the node without going through the proxy. */
let url: string

beforeAll(async () => {
  const { cluster, http } = await startHttpCluster(1)
  node = cluster
  url = `http://${http[0]}`
  browser = await Chromium.start()
}, 120_000)

afterAll(async () => {
  await browser?.close()
  await node?.stop()
})

const listEntries = async () =>
  ((await (await fetch(`${url}/v1/kv`)).json()) as { entries: { key: string; value: string }[] }).entries

/** Starts a reverse proxy that serves the console under `/decree/`, and calls `act` with the proxied URL. */
async function behindProxy(options: Parameters<typeof proxyTo>[1], act: (url: string) => Promise<void>): Promise<void> {
  const proxy = proxyTo(url, options).listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  try {
    await act(`http://127.0.0.1:${(proxy.address() as AddressInfo).port}/decree/`)
  } finally {
    proxy.close()
    proxy.closeAllConnections()
  }
}

it('writes and deletes the correct key through a proxy that normalizes paths', async () => {
  const keys = ['old/../config', '//', '..', 'a%2Fb', 'a?b&key=c#d', ' a+b ', 'ü/🎉']
  await behindProxy({}, async (place) => {
    const page = await browser.visit(`${place}#/data/`)
    for (const key of keys) {
      await page.getByRole('button', { name: 'New key' }).click()
      await page.getByRole('textbox', { name: 'Key' }).fill(key)
      await page.getByRole('dialog').getByRole('textbox', { name: 'Value' }).fill(`first ${key}`)
      await page.getByRole('button', { name: 'Create' }).click()
      await page.getByRole('heading', { name: key, exact: true }).waitFor()
      // Loading the URL directly shows the same key.
      await page.reload()
      await page.getByLabel('Value', { exact: true }).getByText(`first ${key}`).waitFor()
    }
    const entries = await listEntries()
    const values = keys.map((key) => ({ key, value: `first ${key}` }))
    expect(entries).toHaveLength(keys.length)
    expect(entries).toEqual(expect.arrayContaining(values.map((entry) => expect.objectContaining(entry))))

    await page.getByRole('button', { name: 'Delete' }).click()
    await page.getByText('Deleted.').waitFor()
    expect(await listEntries()).toHaveLength(keys.length - 1)
    await browser.leave(page)
  })
})

it("suggests --http-origin if the node does not allow the proxy's origin", async () => {
  await behindProxy({ keepsHost: false }, async (place) => {
    const page = await browser.visit(`${place}#/programs/`)
    await page.getByRole('textbox', { name: 'Program' }).fill('put "a" 1;')
    await page.keyboard.press('Control+Enter')
    await page.getByText(/may not use this node; --http-origin allows an origin/).waitFor()
    await browser.leave(page)
  })
})

it('causes no errors in the browser', () => {
  expect(browser.errors).toEqual([])
})
