import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { waitFor } from '../support/wait.ts'
import { Chromium } from './chromium.ts'

let start: ChildProcess
let browser: Chromium
/** The console URL, as shown to the user. */
let url: string

beforeAll(async () => {
  const [port, http] = [randomInt(20_000, 26_000), randomInt(26_001, 32_000)].map(String)
  start = spawn(process.execPath, ['dist/client/start.js', '--memory', '--port', port ?? '', '--http', http ?? ''])
  let output = ''
  start.stdout?.on('data', (text) => (output += text))
  start.stderr?.on('data', (text) => (output += text))
  url = await waitFor('the address of the console', () => /Web console and HTTP API: (\S+)/.exec(output)?.[1])
  browser = await Chromium.start()
}, 120_000)

afterAll(async () => {
  await browser?.close()
  start.stdin?.end()
  await once(start, 'close')
})

/** Returns the process id of the node that `npm start` launched at this address. */
function pidOfNode(address: string): number {
  const processes = execFileSync('ps', ['-A', '-ww', '-o', 'pid=,ppid=,args='], { encoding: 'utf8' })
  const [pid] = processes.split('\n').flatMap((line) => {
    const [id, parent, ...args] = line.trim().split(/\s+/)
    return Number(parent) === start.pid && args.includes(address) && args[3] === address ? [Number(id)] : []
  })
  if (pid === undefined) throw new Error(`no node of this test has the address ${address}`)
  return pid
}

it('after npm start, the page runs a program, shows the value, and reports a node that is killed', async () => {
  const page = await browser.visit(url)
  await page.getByRole('link', { name: 'Programs', exact: true }).click()
  await page.getByRole('textbox', { name: 'Program' }).fill('put "planet/mars" {moons: 2};')
  await page.keyboard.press('Control+Enter')
  await page.getByText('Committed').first().waitFor()

  await page.getByRole('link', { name: 'Data', exact: true }).click()
  await page.getByRole('treeitem', { name: 'planet/' }).click()
  await page.getByRole('link', { name: 'mars', exact: true }).click()
  await page.getByLabel('Value', { exact: true }).getByText('"moons"').waitFor()

  await page.getByRole('link', { name: 'Cluster', exact: true }).click()
  await page.getByRole('heading', { name: /^3 of 3 nodes are up/ }).waitFor()
  const last = (await page.getByRole('rowheader').nth(2).textContent()) ?? ''
  process.kill(pidOfNode(last), 'SIGKILL')
  await page.getByRole('heading', { name: /^2 of 3 nodes are up/ }).waitFor()
  await page.getByText(`${last} is unreachable`).waitFor()
  expect(browser.errors).toEqual([])
})
