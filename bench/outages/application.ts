import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, type Database, DecreeError, key } from '../../client/index.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import type { Page } from '../../test/harness/page.ts'
import { ProcessCluster } from '../../test/support/cluster.ts'
import { CLIENT, projectRoot, run } from '../../test/support/commands.ts'
import { Random } from '../../test/support/random.ts'
import { leaderOf } from '../../test/support/status.ts'
import { unlessStopped } from '../../test/support/stop-signal.ts'
import { waitFor } from '../../test/support/wait.ts'
import { deskRows, inputs, tpccRows } from '../applications/data.ts'
import { sourcePath } from '../applications/driver.ts'
import { distributionCells, ms } from './report.ts'

const CALLS_PER_SECOND = 100
/** The longest acceptable call, in ms. */
const LATENCY_MS_MAX = 300
/** How long the load continues after each event. */
const TAIL_MS = 3_000
const SCALE = { warehouses: 1, items: 1_000, customers: 30, tickets: 1_000 }

type Call = readonly [name: string, args: object]

/** Measures the longest call of TPC-C, the help desk and the shop during deployments, restarts and crashes. */
export async function runApplication(
  rounds: number,
  server: readonly string[],
  stop: AbortSignal,
  onProgress: (line: string) => void,
): Promise<Pick<Page, 'parts' | 'notes'> & { readonly isWithinBounds: boolean }> {
  const addresses = await freeAddresses(6)
  const servers = addresses.slice(0, 3)
  const metricsOf = (node: string) => addresses[3 + servers.indexOf(node)] ?? ''
  const optionsOf = (node: string) => ['--metrics', metricsOf(node), ...server]
  // Linux shares the CPU between sessions, so a starting node cannot take more of it by running many compiler threads.
  const prefix = process.platform === 'linux' ? ['setsid'] : []
  await using nodes = new ProcessCluster(servers, (node) => ({ prefix, options: optionsOf(node) }))
  const start = async (node: string) => {
    nodes.start(node)
    await waitFor(`${node} to be ready`, async () => (await fetch(`http://${metricsOf(node)}/readyz`)).ok, 60_000)
  }
  await unlessStopped(stop, Promise.all(servers.map(start)))
  await using db = await connect({ servers })
  await unlessStopped(
    stop,
    deploy(servers, 0).then(() => fill(db)),
  )

  const nextCall = callsOfApplication()
  const longest = new Map<string, number[]>()
  const failures: string[] = []
  const measure = async (event: string, act: () => Promise<unknown>) => {
    const calls: Promise<number>[] = []
    const call = async ([name, args]: Call) => {
      const sentMs = performance.now()
      await db.call(name, { ...args }).catch((error) => failures.push(`${name}: ${DecreeError.from(error).message}`))
      return performance.now() - sentMs
    }
    const timer = setInterval(() => calls.push(call(nextCall())), 1_000 / CALLS_PER_SECOND)
    await unlessStopped(
      stop,
      act().then(() => sleep(TAIL_MS)),
    ).finally(() => clearInterval(timer))
    const longestMs = Math.max(...(await Promise.all(calls)))
    longest.set(event, [...(longest.get(event) ?? []), longestMs])
    onProgress(`${event}: longest of ${calls.length} calls ${ms(longestMs)}`)
  }
  await measure('the first calls', async () => {})
  for (let round = 1; round <= rounds; round += 1) {
    await measure('nothing happens', async () => {})
    await measure('a deployment', () => deploy(servers, round))
    await measure('a rolling restart', async () => {
      for (const node of servers) {
        await nodes.kill(node, 'SIGTERM')
        stop.throwIfAborted()
        await start(node)
      }
    })
    const leader = await leaderOf(servers)
    await measure('the leader is killed', () => nodes.kill(leader))
    await measure('the killed node returns', () => start(leader))
    const hung = await leaderOf(servers)
    await measure('the leader hangs', async () => nodes.signal(hung, 'SIGSTOP'))
    await measure('the hung node returns', async () => nodes.signal(hung, 'SIGCONT'))
  }
  const heads = ['longest call, ms', 'times', 'min', 'median', 'p95', 'max', 'bound', 'within']
  const rows = Array.from(longest, ([event, times]) => [event, ...distributionCells(times, LATENCY_MS_MAX)])
  return {
    parts: [{ labels: 2, heads, rows }],
    notes: [
      `${CALLS_PER_SECOND} calls per second. Failed calls: ${failures.length}.`,
      ...[...new Set(failures)].slice(0, 5),
    ],
    isWithinBounds: failures.length === 0 && Math.max(...[...longest.values()].flat()) <= LATENCY_MS_MAX,
  }
}

/** Deploys a version in which every program has changed. The compiler runs in another process, not beside the callers. */
async function deploy(servers: readonly string[], version: number): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'decree-application-'))
  try {
    for (const name of ['tpcc', 'desk']) cpSync(sourcePath(`${name}.decree`), join(directory, name, `${name}.decree`))
    cpSync(join(projectRoot(), 'docs/examples/shop/shop'), join(directory, 'shop'), { recursive: true })
    const statement = ` if now() < ${'0 + '.repeat(version)}0 { abort "clock"; }`
    for (const module of readdirSync(directory).map((name) => join(directory, name))) {
      for (const file of readdirSync(module).map((name) => join(module, name))) {
        const source = readFileSync(file, 'utf8').replace(/^export program .*\{$/gm, `$&${statement}`)
        // The shop and TPC-C both have orders and stock.
        writeFileSync(file, module.endsWith('shop') ? source.replace(/^key \w+\("/gm, '$&shop-') : source)
      }
      const { status, stderr } = await run(CLIENT, ['--server-ip', servers.join(), 'deploy', module])
      if (status !== 0) throw new Error(`a deployment failed: ${stderr}`)
    }
  } finally {
    rmSync(directory, { recursive: true })
  }
}

async function fill(db: Database): Promise<void> {
  const rows = [...tpccRows(SCALE), ...deskRows(SCALE)]
  await db.load(
    rows.map(([table, parts, record]) => [key(table, ...parts), record] as const),
    { timeoutMs: 60_000 },
  )
  await db.call('shop.addItem', { item: 'tea', left: 1e9 })
}

/** Returns a function that generates the next call. Each module gets a third of the calls. */
function callsOfApplication(): () => Call {
  const random = new Random(1)
  const from = (module: string, next: ReturnType<typeof inputs>) => (): Call => {
    const { name, args } = next()
    return [`${module}.${name}`, args]
  }
  const desk = [from('desk', inputs('page', SCALE, 1)), from('desk', inputs('write', SCALE, 1))]
  const shop = (email = `${random.below(10)}@example.org`) =>
    random.pick<Call>([
      ['shop.saveSession', { session: email, email }],
      ['shop.customerOf', { session: email }],
      ['shop.putInCart', { email, item: 'tea', count: 1 }],
      ['shop.placeOrder', { email }],
      ['shop.history', { email }],
      ['shop.takeJob', {}],
      ['shop.storefront', {}],
    ])
  const modules = [from('tpcc', inputs('tpcc', SCALE, 1)), () => random.pick(desk)(), shop]
  return () => random.pick(modules)()
}
