#!/usr/bin/env node
import { rmSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { Command } from 'commander'
import readlineSync from 'readline-sync'
import { describeListenError } from '../proto/util/listen-error.ts'
import { disableFastApiCalls, exitOnWindows } from '../proto/util/platform.ts'
import { sentence } from './admin/words.ts'
import { type LocalServer, LocalServers, logFiles, START_COMMAND, START_MS_MAX } from './cli/local-servers.ts'
import { exitOnOutputError } from './cli/output-errors.ts'
import { probe } from './cli/probe.ts'
import { historyFile } from './cli/repl/history.ts'
import { NodeCommands } from './cli/repl/nodes.ts'
import { repl } from './cli/repl/repl.ts'
import { SIGNALS } from './cli/signals.ts'
import { exitWithUsage, parseArguments, parseCount, UsageError } from './cli/usage.ts'
import { connectSession } from './connect.ts'
import { DecreeError } from './errors.ts'
import { dialGrpc } from './session/grpc.ts'
import type { Session } from './session/session.ts'

interface StartOptions {
  readonly memory?: boolean
  readonly fresh?: boolean
  readonly yes?: boolean
  readonly port: string
  readonly http?: string
}

/** The web console's default port. If it is in use, the next ports are tried, up to `HTTP_PORTS_TRIED` in total. */
const HTTP_PORT = 8080
const HTTP_PORTS_TRIED = 20
/** The polling interval while waiting for the node to serve HTTP, in milliseconds. */
const HTTP_POLL_MS = 50

/**
 * The entry point of `npm start` and `decree-start`. Starts three nodes and opens the interactive client. Exits with 0
 * on success, 1 on failure and 2 on a usage error.
 */
async function main(): Promise<void> {
  const command = new Command(START_COMMAND)
    .description('Starts three nodes on this machine and opens the prompt.')
    .option('--memory', 'keep all data in memory')
    .option('--fresh', 'delete existing data before starting')
    .option('--yes', 'do not ask before deleting')
    .option('--port <port>', 'the port of the nodes', '50051')
    .option(
      '--http <port>',
      'the port of the web console and the HTTP API; off disables both (default: 8080 or the next free port)',
    )
    .action(async (given: StartOptions) => {
      process.exitCode = await start(given)
    })
  await parseArguments(command, process.argv.slice(2)).catch(exitWithUsage)
}

async function start(given: StartOptions): Promise<number> {
  const port = parseCount(given.port, '--port', 65_533)
  if (given.memory && given.fresh)
    throw new UsageError('--memory and --fresh cannot be used together: in-memory nodes always start empty.')
  if (given.fresh && !given.yes && !process.stdin.isTTY) {
    throw new UsageError('--fresh asks for confirmation, which needs a terminal; --yes skips the question.')
  }
  // Validate `DECREE_HISTORY` now, so that a bad value is reported before anything is started or deleted.
  historyFile()
  const { servers: nodes, note } = await chooseAddresses(port, given.memory ?? false)
  const http = await httpAddress(given.http, nodes)
  const servers = nodes.map((server, index) => (index === 0 ? { ...server, http } : server))
  for (const { address } of servers) {
    const error = await probe(address)
    if (error === null) continue
    printLine(sentence(describeListenError(address, error)))
    printLine(`If a cluster is already running, use its prompt. Otherwise, run \`${START_COMMAND} --port N\`.`)
    return 1
  }
  if (given.fresh && !deleteData(servers, given.yes ?? false)) return 1
  if (note !== '') printLine(note)
  return runCluster(servers)
}

async function runCluster(servers: readonly LocalServer[]): Promise<number> {
  const ending = new AbortController()
  let isReady = false
  const deaths: string[] = []
  const cluster = new LocalServers((server, why) => {
    if (isReady)
      return printLine(
        `\nThe node at ${server.address} has exited (${why}); the cluster stays available while two nodes are running.`,
      )
    deaths.push(describeStartupExit(cluster, server, why))
    ending.abort()
  })
  let stopped: Promise<void> | undefined
  const stop = () => (stopped ??= cluster.stop())
  for (const signal of SIGNALS) {
    process.on(signal, () => {
      ending.abort(signal)
      stop().then(() => process.exit(1))
    })
  }
  let session: Session | undefined
  try {
    for (const server of servers) cluster.start(server, servers)
    const waiting = { timeoutMs: START_MS_MAX, signal: ending.signal }
    const { credentials } = cluster
    const addresses = servers.map(({ address }) => address)
    session = await connectSession({ ...waiting, servers: addresses }, undefined, dialGrpc(credentials))
    // Run an empty program to wait until the cluster has a working leader.
    await session.execute({ text: '', parameters: [] }, false, waiting)
    await awaitHttp(servers, ending.signal)
    isReady = true
    printLine(welcomeMessage(servers))
    const { stdin: input, stdout: output } = process
    const nodes = new NodeCommands(cluster, servers)
    await repl({
      session,
      credentials,
      nodes,
      input,
      output,
      terminal: input.isTTY && output.isTTY,
      signal: ending.signal,
    })
    return 0
  } catch (error) {
    const [death] = deaths
    printLine(death ?? `The nodes did not start: ${DecreeError.from(error).message}`)
    return 1
  } finally {
    session?.close()
    await stop()
  }
}

/** Waits until the HTTP address shown in the welcome message is reachable. */
async function awaitHttp(servers: readonly LocalServer[], signal: AbortSignal): Promise<void> {
  const http = servers.find((server) => server.http !== null)?.http
  if (http === undefined) return
  const untilMs = performance.now() + START_MS_MAX
  for (;;) {
    try {
      await fetch(`http://${http}/v1/openapi.json`, { method: 'HEAD', signal })
      return
    } catch (error) {
      if (signal.aborted || performance.now() > untilMs) throw error
      await pause(HTTP_POLL_MS)
    }
  }
}

/** Chooses the nodes' addresses: 127.0.0.1 to 127.0.0.3, or three ports on 127.0.0.1 if 127.0.0.2 is not available. */
async function chooseAddresses(
  port: number,
  memory: boolean,
): Promise<{ servers: readonly LocalServer[]; note: string }> {
  const ports = [port, port + 1, port + 2]
  const hasThree = (await probe(`127.0.0.2:${port}`))?.code !== 'EADDRNOTAVAIL'
  const addresses = hasThree
    ? ['127.0.0.1', '127.0.0.2', '127.0.0.3'].map((ip) => `${ip}:${port}`)
    : ports.map((each) => `127.0.0.1:${each}`)
  const note = hasThree ? '' : `This machine has no address 127.0.0.2, so the nodes use the ports ${ports.join(', ')}.`
  const servers = addresses.map((address) => ({
    address,
    dataDirectory: memory ? null : `./data/${address.replace(':', '-')}`,
    http: null,
  }))
  return { servers, note }
}

/**
 * Chooses the first node's HTTP address. `wanted` is the value of `--http`. Returns null if HTTP is turned off or none
 * of the default ports is free. Throws `UsageError` if `wanted` names a port that cannot be used.
 */
async function httpAddress(wanted: string | undefined, nodes: readonly LocalServer[]): Promise<string | null> {
  const [first] = nodes
  if (wanted === 'off' || first === undefined) return null
  const host = first.address.replace(/:\d+$/, '')
  if (wanted !== undefined) {
    const address = `${host}:${parseCount(wanted, '--http', 65_535)}`
    const error = await probe(address)
    if (error === null) return address
    throw new UsageError(`--http: ${describeListenError(address, error)}.`)
  }
  for (let port = HTTP_PORT; port < HTTP_PORT + HTTP_PORTS_TRIED; port += 1) {
    const address = `${host}:${port}`
    const isNode = nodes.some((node) => node.address === address)
    if (!isNode && (await probe(address)) === null) return address
  }
  return null
}

function deleteData(servers: readonly LocalServer[], isConfirmed: boolean): boolean {
  const directories = servers.flatMap(({ dataDirectory }) => (dataDirectory === null ? [] : [dataDirectory]))
  const question = `Delete all data in ${directories.join(', ')}?`
  if (!isConfirmed && readlineSync.keyInYNStrict(question) !== true) {
    printLine('Nothing was deleted.')
    return false
  }
  for (const directory of directories) {
    rmSync(directory, { recursive: true, force: true })
    for (const log of logFiles(directory)) rmSync(log, { force: true })
  }
  return true
}

function welcomeMessage(servers: readonly LocalServer[]): string {
  const [first] = servers
  const nodes = `Three nodes are running at ${servers.map(({ address }) => address).join(', ')}`
  const data = first?.dataDirectory === null ? 'in memory only' : 'with their data and logs in ./data'
  const web = typeof first?.http === 'string' ? `Web console and HTTP API: http://${first.http}\n` : ''
  return `${nodes}, ${data}.\n${web}Type a program; an empty line sends it. .help explains more, .quit also stops the nodes.`
}

function describeStartupExit(cluster: LocalServers, server: LocalServer, why: string): string {
  const words = cluster.recentOutput(server)
  const end = `The node at ${server.address} exited during startup (${why}).`
  return words === '' ? end : `${end} Its last log lines:\n${words}`
}

function printLine(line: string): void {
  process.stdout.write(`${line}\n`)
}

exitOnWindows()
disableFastApiCalls()
exitOnOutputError()
await main()
