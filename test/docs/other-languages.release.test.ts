import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { type Admin, administer, type NewToken } from '../../client/admin.ts'
import type { Database } from '../../client/index.ts'
import { killAndWait } from '../support/commands.ts'
import { type HttpCluster, startHttpCluster } from '../support/http-cluster.ts'
import { connect, PATIENT } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'
import { exampleFile, fileIn } from './blocks.ts'

const PAYMENTS = fileIn('docs/other-languages.md', 'payments.decree')
const CENTS = 1_000_000

let nodes: HttpCluster
let admin: Admin
let db: Database

beforeAll(async () => {
  nodes = await startHttpCluster(3, async () => ['--rotate', 'off', '--suspect', '2s'])
  const { addresses: servers, directory } = nodes.cluster
  const { secret: token } = await administer(servers).tokens.add({ name: 'ops', admin: true }, PATIENT)
  admin = administer({ servers, token })
  db = await connect({ servers, token })
  for (const name of ['transfer.py', 'watch.py', 'lock.py'])
    writeFileSync(join(directory, name), exampleFile(`python/${name}`))
})

afterAll(async () => {
  await db?.close()
  await nodes?.cluster.stop()
})

/** Starts a script with a new token, and collects the lines that it prints. */
async function startScript(script: string, token: NewToken, http = nodes.http) {
  const { secret } = await admin.tokens.add(token, PATIENT)
  const env = { PATH: process.env.PATH, DECREE_TOKEN: secret, NODES: http.map((at) => `http://${at}`).join() }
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
  return { input: child.stdin, output, lines, exitStatus, secret }
}

it('lock.py waits for a lock that the library holds, and releases it', async () => {
  const held = await db.lock('report')
  const script = await startScript('lock.py', { name: 'reporter', read: ['lock/'], write: ['lock/'] })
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

const CALLERS = 1_000
const SLOW_PROGRAM = 'put "row" sum([n * n % 7 for n in range($steps)]);'

/** Renews a lock until its input closes, and prints whether it holds the lock. */
const HOLDER = `import select, sys
from lock import lock
with lock("busy") as (*_, renew):
    while not select.select([sys.stdin], [], [], 0.3)[0]:
        print(renew(), flush=True)
`

it.each(['leader', 'follower'])(
  'the renewals of lock.py overtake calls with the same token that overload the HTTP port of a %s',
  async (role) => {
    const { addresses, directory } = nodes.cluster
    await waitFor('the first node to lead', () => admin.handOff({ to: addresses[0]! }))
    const at = nodes.http[role === 'leader' ? 0 : 1]!
    writeFileSync(join(directory, 'holder.py'), HOLDER)
    const holder = await startScript('holder.py', { name: role, read: ['lock/'], write: ['lock/', 'row'] }, [at])
    await waitFor('the lock', () => holder.lines.length > 0)

    const agent = new Agent({ keepAlive: true })
    onTestFinished(() => agent.destroy())
    /** Resolves with the HTTP status, or with the error of the connection. */
    const post = (steps: number, timeoutMs = 600_000) =>
      new Promise((resolve) => {
        const headers = { authorization: `Bearer ${holder.secret}`, 'idempotency-key': randomUUID() }
        request(`http://${at}/v1/run?warnings=false&timeoutMs=${timeoutMs}`, { method: 'POST', agent, headers })
          .on('response', (response) => response.resume().on('end', () => resolve(response.statusCode)))
          .on('error', resolve)
          .end(JSON.stringify({ program: SLOW_PROGRAM, parameters: { steps } }))
      })
    let committed = 0
    const callers = Array.from({ length: CALLERS }, async () => {
      while ((await post(10_000)) === 200) committed += 1
    })
    await waitFor('an ordinary call to fail', async () => [503, 504].includes(Number(await post(1, 1_000))))
    committed = 0

    const goal = holder.lines.length + 12
    await Promise.race([holder.exitStatus, waitFor('the renewals', () => holder.lines.length >= goal, 90_000)])
    expect(holder.lines.slice(0, goal)).toEqual(Array(goal).fill('True'))
    expect(committed).toBeGreaterThan(0)
    // Without priority, each of the renewals would wait for about one call of every caller.
    expect(committed).toBeLessThan(6 * CALLERS)

    agent.destroy()
    await Promise.all(callers)
    holder.input.end()
    expect(await holder.exitStatus).toBe(0)
  },
  120_000,
)

it('transfer.py does not pay again when it is restarted with another token', async () => {
  await admin.modules.deploy(PAYMENTS, PATIENT)
  await db.put('account/cy', { cents: 100 })
  for (const name of ['before', 'after']) {
    const script = await startScript('transfer.py', { name, call: ['payments.transfer'] })
    script.input.end('rent cy dee 30\nrent cy dee 31\n')
    expect(await script.exitStatus).toBe(0)
    expect(script.lines).toEqual(["committed {'cents': 70}", 'aborted id_reused'])
  }
  await db.run('delete scan "account/";')
})

it('transfer.py runs each transfer once and watch.py keeps up, despite node crashes and redeployments', async () => {
  const { cluster } = nodes
  await admin.modules.deploy(PAYMENTS, PATIENT)
  await db.put('account/ann', { cents: CENTS })
  const watcher = await startScript('watch.py', { name: 'auditor', read: ['account/'] })
  // Run several payers, so that killing a node almost certainly interrupts a transfer that has committed but has not
  // yet been acknowledged.
  const payers = await Promise.all(
    [1, 2, 3, 4].map((n) => startScript('transfer.py', { name: `checkout-${n}`, call: ['payments.transfer'] })),
  )
  let sent = 0
  for (const { input, output } of payers) {
    const send = () => {
      if (input.writableEnded) return
      sent += 1
      input.write(`p${sent} ann ben 1\n`)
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
    await Promise.all([cluster.kill(address), admin.modules.deploy(`// ${address}\n${PAYMENTS}`, PATIENT)])
    await progress()
    cluster.start(address)
  }
  for (const { input } of payers) input.end()
  for (const { exitStatus } of payers) expect(await exitStatus).toBe(0)

  const expected = Array.from({ length: sent }, (_, index) => `committed {'cents': ${CENTS - index - 1}}`)
  expect(payers.flatMap(({ lines }) => lines).sort()).toEqual(expected.sort())
  const balances = { 'account/ann': CENTS - sent, 'account/ben': sent }
  for (const [key, cents] of Object.entries(balances)) expect(await db.get(key)).toEqual({ cents })
  await expect.poll(() => JSON.parse(watcher.lines.at(-1) ?? '{}'), { timeout: PATIENT.timeoutMs }).toEqual(balances)
}, 120_000)
