import { spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { type Admin, administer, type NewToken } from '../../client/admin.ts'
import { connect, type Database } from '../../client/index.ts'
import { killAndWait } from '../support/commands.ts'
import { type HttpCluster, startHttpCluster } from '../support/http-cluster.ts'
import { waitFor } from '../support/wait.ts'
import { fileIn } from './blocks.ts'

const PAGE = 'docs/other-languages.md'
const BANK = fileIn('docs/first-module.md', 'bank.decree')
const LONG_TIMEOUT = { timeoutMs: 30_000 }
const CENTS = 1_000_000

let nodes: HttpCluster
let admin: Admin
let db: Database

beforeAll(async () => {
  nodes = await startHttpCluster(3)
  const { addresses: servers, directory } = nodes.cluster
  const { secret: token } = await administer(servers).tokens.add({ name: 'ops', admin: true }, LONG_TIMEOUT)
  admin = administer({ servers, token })
  db = await connect({ servers, token, ...LONG_TIMEOUT })
  for (const name of ['transfer.py', 'watch.py', 'lock.py']) writeFileSync(join(directory, name), fileIn(PAGE, name))
})

afterAll(async () => {
  await db?.close()
  await nodes?.cluster.stop()
})

/** Starts a script with a new token, and collects the lines that it prints. */
async function startScript(script: string, token: NewToken) {
  const { secret } = await admin.tokens.add(token, LONG_TIMEOUT)
  const env = { PATH: process.env.PATH, DECREE_TOKEN: secret, NODES: nodes.http.map((at) => `http://${at}`).join() }
  // -S hides all packages outside the standard library.
  const child = spawn('python3', ['-S', script], {
    cwd: nodes.cluster.directory,
    env,
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  onTestFinished(() => killAndWait(child))
  const lines: string[] = []
  const output = createInterface(child.stdout).on('line', (line) => lines.push(line))
  const exitStatus = new Promise((resolve) => child.on('close', resolve))
  return { input: child.stdin, output, lines, exitStatus }
}

it('lock.py waits for a lock that the library holds, and releases it', async () => {
  await admin.modules.deploy(fileIn(PAGE, 'locks.decree'), LONG_TIMEOUT)
  const held = await db.lock('report')
  const script = await startScript('lock.py', { name: 'reporter', call: ['locks.*'] })
  await waitFor('the script to poll twice', async () => {
    const { value } = await db.run('queue = scan "lock/"; return len(queue) == 2 && version (queue[0][0]) >= 2;')
    return value === true
  })
  expect(script.lines).toEqual([])
  await held.release()
  expect(await script.exitStatus).toBe(0)
  expect(Number(script.lines[0]?.replace('fencing token ', ''))).toBeGreaterThan(held.token)
  expect(await db.count('lock/')).toBe(0)
})

it('transfer.py runs each transfer once and watch.py keeps up, despite node crashes and redeployments', async () => {
  const { cluster } = nodes
  await admin.modules.deploy(BANK, LONG_TIMEOUT)
  await db.call('bank.deposit', { name: 'ann', cents: CENTS })
  const watcher = await startScript('watch.py', { name: 'auditor', read: ['account/'] })
  // Run several payers, so that killing a node almost certainly interrupts a transfer that has committed but has not
  // yet been acknowledged.
  const payers = await Promise.all(
    [1, 2, 3, 4].map((n) => startScript('transfer.py', { name: `checkout-${n}`, call: ['bank.transfer'] })),
  )
  let sent = 0
  for (const { input, output } of payers) {
    const send = () => {
      if (input.writableEnded) return
      sent += 1
      input.write('ann ben 1\n')
    }
    output.on('line', send)
    send()
  }
  const progress = () => {
    const goal = sent + 20
    return waitFor('more transfers', () => sent >= goal)
  }

  // Make each node the leader in turn, and kill it. The scripts prefer the first node, so this tests both losing the
  // node that they are connected to and losing a different node.
  for (const address of cluster.addresses) {
    await waitFor(`${address} to be ready to stop`, async () => (await admin.readyToStop(address)).ready)
    await waitFor(`${address} to lead`, () => admin.handOff({ to: address }))
    await progress()
    await Promise.all([cluster.kill(address), admin.modules.deploy(`// ${address}\n${BANK}`, LONG_TIMEOUT)])
    await progress()
    cluster.start(address)
  }
  for (const { input } of payers) input.end()
  for (const { exitStatus } of payers) expect(await exitStatus).toBe(0)

  const expected = Array.from({ length: sent }, (_, index) => `committed {'cents': ${CENTS - index - 1}}`)
  expect(payers.flatMap(({ lines }) => lines).sort()).toEqual(expected.sort())
  const balances = { 'account/ann': CENTS - sent, 'account/ben': sent }
  for (const [key, cents] of Object.entries(balances)) expect(await db.get(key)).toEqual({ cents })
  await expect
    .poll(() => JSON.parse(watcher.lines.at(-1) ?? '{}'), { timeout: LONG_TIMEOUT.timeoutMs })
    .toEqual(balances)
}, 120_000)
