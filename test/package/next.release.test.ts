import { spawn } from 'node:child_process'
import { cpSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { administer } from '../../client/admin.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { Chromium } from '../browser/chromium.ts'
import { fileIn } from '../docs/blocks.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { killAndWait, run } from '../support/commands.ts'
import { startNginx } from '../support/nginx.ts'
import { connect, PATIENT } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'
import { BANK, writeApplication } from './next-application.ts'
import { installProject } from './project.ts'

const PACKAGES = ['next@16.5.3', 'react@19.3.1', 'react-dom@19.3.1']
const STEP_MS_MAX = 300_000
const WARNING = /warning|Module not found|Critical dependency/i

const directory = mkdtempSync(join(tmpdir(), 'decree-next-'))
const project = join(directory, 'project')
const next = join(project, 'node_modules/next/dist/bin/next')
const offline = join(directory, 'offline.cjs')
const env = {
  PATH: process.env.PATH,
  HOME: directory,
  NEXT_TELEMETRY_DISABLED: '1',
  NEXT_IGNORE_INCORRECT_LOCKFILE: '1',
  NODE_OPTIONS: `--require ${offline}`,
}

beforeAll(async () => {
  await installProject(project, PACKAGES)
  writeApplication(project)
  // Even without telemetry, Next.js would ask the npm registry for its latest version.
  writeFileSync(offline, "globalThis.fetch = async () => { throw new TypeError('this test is offline') }")
}, STEP_MS_MAX)

afterAll(() => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }))

/** Starts `next dev`, `next start`, or the standalone server whose script is `command`. */
async function startNext(command: string, address: string, variables: NodeJS.ProcessEnv) {
  const HOSTNAME = hostOf(address)
  const PORT = `${portOf(address)}`
  const args = command.endsWith('.js') ? [command] : [next, command, '--hostname', HOSTNAME]
  const child = spawn(process.execPath, args, { cwd: project, env: { ...env, ...variables, HOSTNAME, PORT } })
  // Only `next dev` has child processes, which it must stop.
  onTestFinished(() => killAndWait(child, command === 'dev' ? 'SIGTERM' : 'SIGKILL'))
  let log = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => {
      log += chunk
    })
  await waitFor('Next.js to start', () => log.includes('Ready in') || child.exitCode !== null)
  expect(child.exitCode, log).toBeNull()
  return { child, log: () => log }
}

/** Starts a Next.js server, and checks the reports of the page and of the route handler. */
async function checkServer(command: string, hasTwoCopies = false): Promise<void> {
  const [address = '', DECREE_SERVER_IP, HTTP_ADDRESS, METRICS_ADDRESS] = await freeAddresses(4)
  const DATA = mkdtempSync(join(directory, 'data-'))
  const { log } = await startNext(command, address, { DATA, DECREE_SERVER_IP, HTTP_ADDRESS, METRICS_ADDRESS })
  const get = async (url: string) => {
    const response = await fetch(url)
    const text = await response.text()
    expect(response.status, log()).toBe(200)
    return text
  }

  const expected = {
    hasParserThread: true,
    type: 'float',
    isDecreeError: true,
    isAbort: true,
    formatted: 'return 1;\n',
    hasExports: true,
  }
  const [, page = ''] = /<pre>(.*?)<\/pre>/.exec(await get(`http://${address}/page`)) ?? []
  expect(JSON.parse(page.replaceAll('&quot;', '"'))).toEqual({ ...expected, visits: 1, isFirstCopy: true })
  const route = JSON.parse(await get(`http://${address}/route`))
  expect(route).toMatchObject({ ...expected, visits: 2 })
  if (hasTwoCopies) expect(route.isFirstCopy).toBe(false)
  expect(await get(`http://${HTTP_ADDRESS}/v1/modules`)).toContain('modules')
  expect(await get(`http://${METRICS_ADDRESS}/metrics`)).toContain('decree_')
  expect(log()).not.toMatch(WARNING)
}

/** Opens the manual's live page in Chromium behind nginx, and interrupts the application and the cluster. */
async function checkLivePage(command: string): Promise<void> {
  await using cluster = await ProcessCluster.start(3)
  await using db = await connect(cluster.addresses)
  await administer(cluster.addresses).modules.deploy(BANK, PATIENT)
  const deposit = () => db.call('bank.deposit', { name: 'ann', cents: 1 })
  const [address = '', proxy = ''] = await freeAddresses(2)
  const start = async () => (await startNext(command, address, { DECREE_SERVER_IP: cluster.addresses.join() })).child
  let application = await start()
  const stop = () => {
    application.kill('SIGTERM')
    return waitFor('Next.js to exit', () => application.exitCode !== null)
  }
  await using _nginx = await startNginx(proxy, address)
  const browser = await Chromium.start()
  onTestFinished(() => browser.close())
  const page = await browser.visit(`http://${proxy}/total.html`)
  page.setDefaultTimeout(PATIENT.timeoutMs)
  const warning = page.getByText('may be out of date')
  const seeCurrent = async (total: number) => {
    await page.getByText(`Total: ${total}`).waitFor()
    await warning.waitFor({ state: 'hidden' })
  }
  await seeCurrent(0)

  await Promise.all([page.waitForResponse((response) => response.status() === 502), stop()])
  await warning.waitFor()
  await deposit()
  application = await start()
  await seeCurrent(1)

  await cluster.killAll()
  await warning.waitFor()
  for (const node of cluster.addresses) cluster.start(node)
  await seeCurrent(1)
  await deposit()
  await seeCurrent(2)

  // The connection stays open, so only the missing heartbeats reveal this outage.
  application.kill('SIGSTOP')
  await warning.waitFor()
  await deposit()
  application.kill('SIGCONT')
  await seeCurrent(3)

  // Unlike nginx, the browser retries over the same connection.
  await page.goto(`http://${address}/total.html`)
  await seeCurrent(3)
  await stop()
  expect(browser.errors).toEqual([])
}

async function build(bundler: string): Promise<void> {
  const { status, stdout, stderr } = await run(next, ['build', bundler], { cwd: project, env, msMax: STEP_MS_MAX })
  expect(status, stdout + stderr).toBe(0)
  expect.soft(stdout + stderr).not.toMatch(WARNING)
}

/** Returns the server's script, which is moved out of reach of the project's `node_modules`. */
async function buildStandalone(config: string): Promise<string> {
  writeFileSync(join(project, 'next.config.mjs'), config)
  onTestFinished(() => rmSync(join(project, 'next.config.mjs')))
  await build('--turbopack')
  const output = mkdtempSync(join(directory, 'standalone-'))
  renameSync(join(project, '.next/standalone'), output)
  cpSync(join(project, 'public'), join(output, 'public'), { recursive: true })
  return join(output, 'server.js')
}

const WITH_BUILD = { timeout: 2 * STEP_MS_MAX }

test('an application runs under next dev', { timeout: STEP_MS_MAX }, () => checkServer('dev'))

test.each(['--turbopack', '--webpack'])('an application runs after next build %s', WITH_BUILD, async (bundler) => {
  await build(bundler)
  await checkServer('start', bundler === '--turbopack')
})

test('behind nginx, the live page recovers from restarts of next start and of the cluster', WITH_BUILD, async () => {
  await build('--turbopack')
  await checkLivePage('start')
})

test(
  'the live page and openLocal work in the standalone output without further configuration',
  WITH_BUILD,
  async () => {
    const server = await buildStandalone("export default { output: 'standalone' }")
    await checkLivePage(server)
    const [address = ''] = await freeAddresses(1)
    const DATA = mkdtempSync(join(directory, 'data-'))
    for (const visits of [1, 2]) {
      const { child, log } = await startNext(server, address, { DATA })
      expect(await (await fetch(`http://${address}/visits`)).text(), log()).toBe(`${visits}`)
      await killAndWait(child, 'SIGKILL')
    }
  },
)

test("all features work in the standalone output with the manual's configuration", WITH_BUILD, async () => {
  await checkServer(await buildStandalone(fileIn('docs/frameworks.md', 'next.config.mjs')))
})
