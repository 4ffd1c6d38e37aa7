import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { hostOf } from '../../proto/transport/address.ts'
import { waitFor } from '../support/wait.ts'
import { accessibilityViolations } from './accessibility.ts'
import { ConsoleFixture } from './stage.ts'

let stage: ConsoleFixture

beforeAll(async () => {
  stage = await ConsoleFixture.open()
}, 120_000)

afterAll(() => stage?.close())

describe('the web console', () => {
  it('has no accessibility violations on any page, in light or dark mode', async () => {
    await stage.db.put('user/ada', { credits: 5n })
    const page = await stage.visit('#/cluster/', { colorScheme: 'light' })
    await page.getByRole('status').getByText('3 of 3 nodes up').waitFor()
    for (const name of ['Cluster', 'Data', 'Programs', 'Watch', 'Admin']) {
      await page.getByRole('link', { name, exact: true }).click()
      await page.getByRole('main', { name }).waitFor()
      await page.getByRole('heading', { name: 'Loading' }).waitFor({ state: 'detached' })
      expect(await accessibilityViolations(page), name).toEqual([])
    }
    await stage.leave(page)
  })

  it('lists a failing program', async () => {
    await administer({ servers: stage.cluster.addresses }).modules.deploy(
      'module m; export program p(n: int) { return 1 / n; }',
    )
    await expect(stage.db.call('m.p', { n: 0 })).rejects.toThrow()
    const page = await stage.visit('#/cluster/')
    await page.getByRole('row', { name: 'm.p division_by_zero line 1 1 just now' }).waitFor()
    expect(await accessibilityViolations(page)).toEqual([])
    await stage.leave(page)
  })

  it('fits on a phone', async () => {
    const page = await stage.visit('#/cluster/', {
      viewport: { width: 360, height: 700 },
      isMobile: true,
      hasTouch: true,
    })
    for (const name of ['Data', 'Programs', 'Watch', 'Admin', 'Cluster']) {
      await page.getByRole('link', { name, exact: true }).click()
      await page.getByRole('main', { name }).waitFor()
      await page.getByRole('heading', { name: 'Loading' }).waitFor({ state: 'detached' })
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360)
    }
    await stage.leave(page)
  })

  it('reports a node that is killed and comes back', async () => {
    const page = await stage.visit('#/cluster/')
    await page.getByRole('heading', { name: /^3 of 3 nodes are up/ }).waitFor()
    const [, , last = ''] = stage.cluster.addresses
    await stage.cluster.kill(last)
    await page.getByRole('heading', { name: /^2 of 3 nodes are up/ }).waitFor()
    await page.getByRole('row', { name: new RegExp(`^${last} lost`) }).waitFor()
    await page.getByText(`${last} is unreachable`).waitFor()

    stage.cluster.start(last)
    await page.getByText(`${last} is unreachable`).waitFor({ state: 'detached' })
    await stage.leave(page)
  })

  it.each(['is killed', 'hangs'])('names its own node if that %s, and reconnects afterwards', async (fault) => {
    const [first = '', ...others] = stage.cluster.addresses
    const page = await stage.visit('#/cluster/')
    await page.getByRole('heading', { name: /^3 of 3 nodes are up/ }).waitFor()
    if (fault === 'hangs') stage.cluster.signal(first, 'SIGSTOP')
    else await stage.cluster.kill(first)
    await page.getByText('no connection').waitFor()
    const shown = await page.getByRole('main').textContent()
    expect(shown).toContain(`node, ${first}, is not responding`)
    expect(shown).toContain(`open the console of another node: ${others.map(hostOf).join(', ')}`)
    expect(shown).not.toContain('3 of 3')
    if (fault === 'hangs') stage.cluster.signal(first, 'SIGCONT')
    else stage.cluster.start(first)
    await page.getByRole('status').getByText('3 of 3 nodes up').waitFor()
    await stage.leave(page)
  })

  it('reports the loss of a majority on every page, and recovers automatically', async () => {
    await stage.db.put('outage/a', 'still here')
    const page = await stage.visit('#/data/')
    await page.getByRole('treeitem', { name: 'outage/' }).waitFor()
    const [, ...others] = stage.cluster.addresses
    await Promise.all(others.map((address) => stage.cluster.kill(address)))
    const alert = page.getByRole('alert').getByText('No majority: 2 of 3 nodes are down')
    await alert.waitFor()
    await page.getByRole('treeitem', { name: 'outage/' }).dblclick()
    await page
      .getByRole('treeitem', { name: 'This will load once a majority of the nodes is available again.' })
      .waitFor()
    expect(await accessibilityViolations(page)).toEqual([])
    for (const name of ['Programs', 'Watch', 'Admin', 'Cluster', 'Data']) {
      await page.getByRole('link', { name, exact: true }).click()
      await page.getByRole('main', { name }).waitFor()
      expect(await alert.isVisible(), name).toBe(true)
    }
    const admin = await stage.visit('#/admin/')
    const backup = admin.locator('section', { hasText: 'A consistent snapshot' })
    await backup.getByRole('button').click()
    await backup.getByRole('alert').waitFor({ timeout: 90_000 })
    await stage.leave(admin)
    for (const address of others) stage.cluster.start(address)
    await page.getByRole('treeitem', { name: 'outage/' }).click()
    await page.getByText('still here').waitFor()
    expect(await alert.count()).toBe(0)
    await stage.leave(page)
  })

  it('shows an outage after a reload, even on a node that was down', async () => {
    const [first = '', ...others] = stage.cluster.addresses
    const page = await stage.visit('#/cluster/')
    const ongoing = page.getByRole('listitem').filter({ hasText: 'There is no leader' })
    await page.getByText(`${first} started`).waitFor()
    await ongoing.waitFor({ state: 'detached' })
    await Promise.all(others.map((address) => stage.cluster.kill(address)))
    const start = String(await ongoing.locator('time').textContent())
    for (const address of others) stage.cluster.start(address)
    await ongoing.waitFor({ state: 'detached' })
    await page.getByRole('heading', { name: /^3 of 3 nodes are up/ }).waitFor()
    await page.reload()

    const [restarted = ''] = others
    await waitFor('HTTP', () => /serving HTTP(?![\s\S]*starting)/.test(stage.cluster.output(restarted)))
    for (const each of [page, await stage.visit('#/cluster/', {}, restarted)]) {
      const events = each.getByRole('region', { name: 'Events' }).getByRole('listitem')
      await events
        .filter({ hasText: start })
        .getByText(/There was no leader for \d+ s/)
        .waitFor()
      await events.getByText(`${restarted} started`).waitFor()
      await stage.leave(each)
    }
  })

  it('causes no errors in the browser', () => {
    expect(stage.errors).toEqual([])
  })
})
