// Measures an application beside a job that repeats a costly report. Each has its own access token.

import { setTimeout as pause } from 'node:timers/promises'
import { administer } from '../client/admin.ts'
import { connect } from '../client/index.ts'
import { freeAddresses } from '../proto/testing/addresses.ts'
import { closedLoop } from '../test/harness/callers/closed-loop.ts'
import { Pacer } from '../test/harness/callers/pacer.ts'
import { machineLine } from '../test/harness/page.ts'
import { ProcessCluster } from '../test/support/cluster.ts'

const MODULE = `module shop;
key order("order", id: int): {id: int, cents: int, note: string};
export program fill() { for id in range(2000) { put order(id) {id, cents: 3, note: "web order"}; } }
export program report(): int { return sum([o.cents for o in (page order() limit 2000).items]); }
export program read(): int { return get order(7)?.cents ?? 0; }
export program write() { put order(7) {id: 7, cents: 3, note: "web order"}; }`
const PATIENT = { timeoutMs: 60_000 }
const WARM_UP_MS = 3_000
const MEASURED_MS = 8_000

const CASES = [
  { nodes: 1, program: 'read', perSecond: undefined, jobCallers: 32 },
  { nodes: 3, program: 'write', perSecond: undefined, jobCallers: 32 },
  { nodes: 3, program: 'write', perSecond: 20, jobCallers: 2_000 },
] as const

export async function benchCostlyCaller(): Promise<string> {
  const lines = [
    machineLine(),
    '',
    "| nodes | application | job's callers | calls/s alone | beside the job | median, ms | failed | job's calls/s |",
    '|---:|---|---:|---:|---:|---:|---:|---:|',
  ]
  for (const each of CASES) {
    const addresses = await freeAddresses(each.nodes)
    const cluster = new ProcessCluster(addresses, () => ({ prefix: [], options: [] }))
    for (const address of addresses) cluster.start(address)
    lines.push(await measure(addresses, each).finally(() => cluster.stop()))
  }
  return lines.join('\n')
}

async function measure(servers: readonly string[], { program, perSecond, jobCallers }: (typeof CASES)[number]) {
  const { secret } = await administer(servers).tokens.add({ name: 'ops', admin: true }, PATIENT)
  const admin = administer({ servers, token: secret })
  await admin.modules.deploy(MODULE, PATIENT)
  const open = async (name: string) =>
    connect({
      servers,
      ...PATIENT,
      noteWarnings: false,
      token: (await admin.tokens.add({ name, call: ['shop.*'] }, PATIENT)).secret,
    })
  await using app = await open('app')
  await using job = await open('job')
  await app.call('shop.fill', {}, PATIENT)
  let isRunning = true
  let counts = { times: [] as number[], failed: 0, reports: 0 }
  const period = async () => {
    await pause(WARM_UP_MS)
    counts = { times: [], failed: 0, reports: 0 }
    await pause(MEASURED_MS)
    return structuredClone(counts)
  }
  const pacer = perSecond && new Pacer(perSecond)
  const application = closedLoop(32, async () => {
    if (pacer) await pacer.turn()
    const startMs = performance.now()
    await app.call(`shop.${program}`).then(
      () => counts.times.push(performance.now() - startMs),
      () => counts.failed++,
    )
    return isRunning
  })
  const alone = await period()
  const reports = closedLoop(jobCallers, async () => {
    await job.call('shop.report', {}, { timeoutMs: 2_000 }).then(
      () => counts.reports++,
      () => pause(200),
    )
    return isRunning
  })
  const beside = await period()
  isRunning = false
  await Promise.all([application, reports])
  if (pacer) pacer.stop()
  const rate = (count: number) => Math.round((1_000 * count) / MEASURED_MS).toLocaleString('en-US')
  const medians = [alone, beside].map(({ times }) => times.sort((a, b) => a - b)[times.length >> 1]?.toFixed(1))
  const load = perSecond ? `${perSecond} ${program}s per second` : `32 callers that ${program}`
  const figures = [rate(alone.times.length), rate(beside.times.length), medians.join(' to '), beside.failed]
  return `| ${[servers.length, load, jobCallers, ...figures, rate(beside.reports)].join(' | ')} |`
}
