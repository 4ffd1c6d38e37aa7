import { once } from 'node:events'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { startCluster } from '../../client/local.ts'
import { Chromium } from './chromium.ts'

/** The example imports the built package, so a static import would make the build depend on its own output. */
const importExample = (file: string) => import(new URL(`../../docs/examples/shop/${file}`, import.meta.url).href)

it("the shop's page keeps updating when the leader is killed, and shows when it is disconnected", async () => {
  const [{ deploy, Shop }, { serve }] = await Promise.all([importExample('shop.ts'), importExample('server.ts')])
  const cluster = await startCluster()
  onTestFinished(() => cluster.close())
  await deploy(cluster)
  const shop = new Shop(await cluster.connect({ timeoutMs: 30_000 }))
  await shop.addItem('apples', 20)
  const server: Server = serve(shop).listen(0, '127.0.0.1')
  const stopServer = () => server.close().closeAllConnections()
  onTestFinished(stopServer)
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const browser = await Chromium.start()
  onTestFinished(() => browser.close())
  const page = await browser.visit(`http://127.0.0.1:${port}`)

  const see = (text: string | RegExp) => page.getByText(text).waitFor()
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
  const buy = async () => {
    await shop.putInCart('ann@example.org', 'apples', 1)
    await shop.order('ann@example.org')
  }
  const seeLive = async (sold: number) => {
    await see(`apples: ${20 - sold} One, please`)
    await see(`Orders so far: ${sold}`)
    await see(/^Live$/)
  }
  await seeLive(0)

  const leader = await cluster.leader()
  await leader.kill()
  await buy()
  await seeLive(1)

  // Without a majority, the shop's server cannot know whether the stock is current.
  await (await cluster.leader()).kill()
  await see('Disconnected')
  await leader.restart()
  await seeLive(1)
  await buy()
  await seeLive(2)

  // The page catches up with the orders that it missed while the shop's server was down.
  stopServer()
  await see('Disconnected')
  for (let sold = 2; sold < 11; sold += 1) await buy()
  server.listen(port, '127.0.0.1')
  await seeLive(11)

  await shop.register('ann@example.org', 'secret')
  await page.getByLabel('Address').fill('ann@example.org')
  await page.getByLabel('Password').fill('secret')
  await click('Log in')
  await see('login: OK')
  await click('My orders')
  await see('"total":11')
  await click('Older orders')
  await see('"next":null')
  expect(browser.errors).toEqual([])
})
