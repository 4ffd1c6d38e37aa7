import { type ChildProcess, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { unpackPreviousServer } from '../released/released.ts'
import { runCommand, SERVER } from '../support/commands.ts'
import { connect } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'
import { pages } from './blocks.ts'
import { commandsOf, withCompiledScripts } from './shell.ts'

const PAGES = pages()

/**
 * A random loopback prefix such as `127.4.9.`, which replaces `10.0.0.` and `127.0.0.` in the manual's commands. The
 * nodes listen on the default port.
 */
let network: string

let directory: string
/** The environment variables for the operator's commands. */
let env: NodeJS.ProcessEnv
/** The running nodes, keyed by the last octet of their IP address. */
const nodes = new Map<string, ChildProcess>()

beforeEach(() => {
  network = `127.${randomInt(1, 255)}.${randomInt(0, 255)}.`
  directory = mkdtempSync(join(tmpdir(), 'decree-life-'))
  env = process.env
})

afterEach(async () => {
  await Promise.all([...nodes.keys()].map((node) => stop(node, 'SIGKILL')))
  rmSync(directory, { recursive: true })
})

/**
 * Searches a page of the manual for a shell command that ends with `words` or, failing that, contains `words`. Returns
 * the command, adapted to run in the test directory.
 */
function documentedCommand(page: string, words: string): string {
  const commands = PAGES.filter(({ path }) => path === page).flatMap(({ blocks }) =>
    blocks.filter(({ language }) => language === 'sh').flatMap(commandsOf),
  )
  const command = commands.find((each) => each.endsWith(words)) ?? commands.find((each) => each.includes(words))
  if (command === undefined) throw new Error(`${page} shows no command with: ${words}`)
  return withCompiledScripts(command)
}

function withTestAddresses(command: string): string {
  return command.replace(/\b(10|127)\.0\.0\./g, network)
}

/** The environment variables for an operator or a node. */
function environment(name: string, token = ''): NodeJS.ProcessEnv {
  const ca = 'ca.pem'
  const cert = `${name}.pem`
  const key = `${name}-key.pem`
  return { ...process.env, DECREE_TLS_CA: ca, DECREE_TLS_CERT: cert, DECREE_TLS_KEY: key, DECREE_TOKEN: token }
}

async function start(node: string, command: string, env = process.env): Promise<void> {
  const server = spawn('sh', ['-c', `exec ${withTestAddresses(command)}`], { cwd: directory, env })
  let said = ''
  for (const stream of [server.stdout, server.stderr]) stream.on('data', (data: Buffer) => (said += String(data)))
  nodes.set(node, server)
  await waitFor(`node ${node}`, () => {
    if (server.exitCode !== null) throw new Error(said)
    return said.includes('listening')
  })
}

async function stop(node: string, signal: NodeJS.Signals): Promise<void> {
  const server = nodes.get(node)
  nodes.delete(node)
  if (server === undefined || server.exitCode !== null) return
  const ended = once(server, 'exit')
  server.kill(signal)
  await ended
}

/** Runs a command in the test directory and returns its output. */
async function runShell(command: string): Promise<string> {
  const { status, stdout, stderr } = await runCommand(['sh', '-c', withTestAddresses(command)], { cwd: directory, env })
  if (status !== 0) throw new Error(`${command}: exit status ${status}\n${stdout}${stderr}`)
  return stdout.trim()
}

it('a cluster on the previous release keeps serving during a rolling upgrade', async () => {
  const command = documentedCommand('docs/reference/command-lines.md', 'npm run server -- --my-ip 127.0.0.2')
  const commandFor = (node: string) => command.replace('--my-ip 127.0.0.2', `--my-ip 127.0.0.${node}`)
  const released = unpackPreviousServer(directory)
  await Promise.all(['1', '2', '3'].map((node) => start(node, commandFor(node).replace(SERVER, released))))

  // The library's default timeout must be enough throughout the upgrade.
  await using db = await connect({ servers: ['1', '2', '3'].map((node) => network + node), callTimeoutMs: 5_000 })
  const values = new Map(Array.from({ length: 200 }, (_, n) => [`users/${n}`, { n, name: 'é'.repeat(n), at: n / 8 }]))
  for (const [key, value] of values) await db.put(key, value)
  const status = documentedCommand('docs/operating/status-and-logs.md', ' status')
  let calls = 0
  let isUpgraded = false
  const call = async () => {
    for (; !isUpgraded; calls += 1) await db.run('put "calls" (get "calls" ?? 0) + 1;')
  }
  const upgrade = async () => {
    for (const node of ['1', '2', '3']) {
      const readyToStop = status.replace(/status$/, `ready-to-stop 10.0.0.${node}`)
      await waitFor('ready-to-stop', () => runShell(readyToStop).then(Boolean, () => false))
      await stop(node, 'SIGTERM')
      const callsBefore = calls
      await waitFor('calls to succeed while the node is down', () => calls > callsBefore)
      await start(node, commandFor(node))
    }
    isUpgraded = true
  }
  await Promise.all([call(), upgrade()])

  expect(await db.get('calls')).toBe(calls)
  for (const [key, value] of values) expect(await db.get(key)).toEqual(value)
  await waitFor('three nodes', () => runShell(status).then((text) => /3 of 3 nodes are up/.test(text)))
}, 180_000)

it("the commands in the manual take an operator through a cluster's whole lifecycle", async () => {
  const tls = 'docs/operating/tls.md'
  const server = documentedCommand(tls, 'npm run server')
  const startNode = (node: string) =>
    start(node, server.replace(/10\.0\.0\.1(?=\.pem|-key\.pem| --node-ips)/g, `10.0.0.${node}`))

  // Install the cluster with certificates, and create access tokens.
  for (const words of ['cert init', 'cert node 10.0.0.1 10.0.0.2', 'cert client'])
    await runShell(documentedCommand(tls, words))
  await Promise.all(['1', '2', '3'].map(startNode))
  env = environment('alice')
  const access = 'docs/operating/access.md'
  const token = await runShell(documentedCommand(access, 'token add ops'))
  env = environment('alice', token)
  expect(await runShell(documentedCommand(access, 'token add shop'))).not.toBe('')

  // Monitor the cluster's health.
  const status = documentedCommand('docs/operating/status-and-logs.md', ' status')
  const isHealthy = () => runShell(status).then((text) => /3 of 3 nodes are up/.test(text) && text)
  await waitFor('three nodes', isHealthy)

  // Recover from an accidental deletion by restoring from a backup.
  const client = status.replace(/ status$/, '')
  const count = () => runShell(`${client} -e 'return len(scan "user/");'`)
  await runShell(`${client} -e 'for n in range(300) { put ("user/" + str(n)) n; }'`)
  const recovery = 'docs/operating/recovery.md'
  await runShell(documentedCommand('docs/operating/backups.md', ' backup decree.gz'))
  await runShell(`${client} delete user/ --yes`)
  expect(await count()).toMatch(/\b0$/)
  expect(await runShell(documentedCommand(recovery, 'user/ --check'))).toMatch(/300/)
  await runShell(documentedCommand(recovery, 'restore decree.gz user/'))
  expect(await count()).toMatch(/300$/)

  // A rolling upgrade: restart each node once it is safe to stop.
  for (const node of ['1', '2', '3']) {
    await waitFor('ready-to-stop', () => runShell(`${client} ready-to-stop 10.0.0.${node}`).then(Boolean, () => false))
    await stop(node, 'SIGTERM')
    await startNode(node)
  }
  await waitFor('three nodes', isHealthy)

  /** Issues a certificate for a new node and starts the node, so that it can be added to the cluster. */
  const startNew = async (node: string) => {
    await runShell(
      documentedCommand(tls, 'cert node 10.0.0.1 10.0.0.2').replace(/cert node .*/, `cert node 10.0.0.${node}`),
    )
    await start(
      node,
      documentedCommand(members, '--join').replace('10.0.0.4', `10.0.0.${node}`),
      environment(`${network}${node}`),
    )
  }

  // Replace a node after losing its machine and disk.
  const members = 'docs/operating/members.md'
  await stop('3', 'SIGKILL')
  rmSync(join(directory, 'data', `${network}3-50051`), { recursive: true })
  await startNew('4')
  await runShell(documentedCommand(members, 'member replace 10.0.0.3 10.0.0.4'))
  await waitFor('three nodes', isHealthy)

  // Move a node to another machine.
  await startNew('5')
  await runShell(documentedCommand(members, 'member add 10.0.0.4').replace('10.0.0.4', '10.0.0.5'))
  await runShell(documentedCommand(members, 'member remove 10.0.0.4').replace('10.0.0.4', '10.0.0.2'))
  await waitFor('three nodes', isHealthy)
  expect(await count()).toMatch(/300$/)
}, 180_000)
