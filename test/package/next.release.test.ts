import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { killAndWait, run } from '../support/commands.ts'
import { waitFor } from '../support/wait.ts'
import { writeApplication } from './next-application.ts'
import { makeProject, ROOT, runOrThrow } from './project.ts'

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
  makeProject(project)
  const packed = await runOrThrow(ROOT, [
    'npm',
    'pack',
    '--silent',
    '--json',
    '--ignore-scripts',
    '--pack-destination',
    directory,
  ])
  const tarball = join(directory, JSON.parse(packed)[0].filename)
  await runOrThrow(project, [
    'npm',
    'install',
    '--prefer-offline',
    '--no-audit',
    '--no-fund',
    '--ignore-scripts',
    tarball,
    ...PACKAGES,
  ])
  writeApplication(project)
  // Even without telemetry, Next.js would ask the npm registry for its latest version.
  writeFileSync(offline, "globalThis.fetch = async () => { throw new TypeError('this test is offline') }")
}, STEP_MS_MAX)

afterAll(() => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }))

/** Starts a Next.js server, and checks the reports of the page and of the route handler. */
async function checkServer(command: 'dev' | 'start', hasTwoCopies = false): Promise<void> {
  const [address = '', DECREE_SERVER_IP, HTTP_ADDRESS, METRICS_ADDRESS] = await freeAddresses(4)
  const DATA = mkdtempSync(join(directory, 'data-'))
  const child = spawn(
    process.execPath,
    [next, command, '--hostname', hostOf(address), '--port', `${portOf(address)}`],
    {
      cwd: project,
      env: { ...env, DATA, DECREE_SERVER_IP, HTTP_ADDRESS, METRICS_ADDRESS },
    },
  )
  onTestFinished(() => killAndWait(child, 'SIGTERM'))
  let log = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => {
      log += chunk
    })
  await waitFor('Next.js to start', () => log.includes('Ready in') || child.exitCode !== null)
  expect(child.exitCode, log).toBeNull()
  const get = async (url: string) => {
    const response = await fetch(url)
    const text = await response.text()
    expect(response.status, log).toBe(200)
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
  expect(log).not.toMatch(WARNING)
}

test('an application runs under next dev', { timeout: STEP_MS_MAX }, () => checkServer('dev'))

test.each(['--turbopack', '--webpack'])(
  'an application runs after next build %s',
  { timeout: 2 * STEP_MS_MAX },
  async (bundler) => {
    const { status, stdout, stderr } = await run(next, ['build', bundler], { cwd: project, env, msMax: STEP_MS_MAX })
    expect(status, stdout + stderr).toBe(0)
    expect.soft(stdout + stderr).not.toMatch(WARNING)
    await checkServer('start', bundler === '--turbopack')
  },
)
