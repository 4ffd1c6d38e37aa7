// Entry point of the process that calls one build's cluster, through that build's library.

import { closedLoop } from '../../test/harness/callers/closed-loop.ts'
import { Pacer } from '../../test/harness/callers/pacer.ts'
import { Random } from '../../test/support/random.ts'
import { serveCommands } from '../applications/client.ts'
import { deskRows, inputs, ledgerRows, type Mix, type Row, type Scale, tpccRows } from '../applications/data.ts'
import { openDecree } from '../applications/decree-driver.ts'
import { WORKLOADS, type Workload, type WorkloadName } from './workloads.ts'

export interface Step {
  readonly count: number
  readonly ms: number
  readonly latenciesMs: readonly number[]
}

export type Commands = typeof commands

const LOAD_STEP_ROWS = 50_000
const VALUE = 'x'.repeat(100)
/** The documents of each size take more than a node's caches. */
const DOCUMENTS_BYTES = 100_000_000

const { servers, directory, scale }: { servers: string[]; directory: string; scale: Scale } = JSON.parse(
  process.argv[2] ?? '',
)
const { call, db, key } = await openDecree(servers, directory)
const random = new Random(1)
const anyKey = (): string => key('user', random.below(scale.items))

function callsOf(mix: Mix, seed: number): () => Promise<unknown> {
  const next = inputs(mix, scale, seed)
  return () => call(next())
}

function* documentRows(bytes: number): Generator<readonly [string, Row[1], string]> {
  const text = 'x'.repeat(bytes)
  for (let n = 0; n < DOCUMENTS_BYTES / bytes; n++) yield ['document', [bytes, n], text]
}

/** Half of the calls read a document, and half replace one. */
function documentCalls(bytes: number): () => Promise<unknown> {
  const text = 'y'.repeat(bytes)
  return () => {
    const name = key('document', bytes, random.below(DOCUMENTS_BYTES / bytes))
    return random.chance(0.5) ? db.get(name) : db.put(name, text)
  }
}

const CALLS: Record<WorkloadName, () => Promise<unknown>> = {
  transfers: callsOf({ hotPercent: 10, firstId: 0 }, 6),
  page: callsOf('page', 1),
  'write-beside-pages': callsOf('write', 2),
  tpcc: callsOf('tpcc', 3),
  light: callsOf('tpcc', 4),
  reads: () => db.get(anyKey()),
  scans: () => db.run('return scan "user/" after $key limit 10;', { key: anyKey() }),
  writes: () => db.put(anyKey(), VALUE),
  'single-writer': () => db.put(anyKey(), VALUE),
  documents: documentCalls(25_000),
  'large-documents': documentCalls(1_000_000),
  failover: callsOf('tpcc', 5),
}

function* plainRows(): Generator<readonly [string, Row[1], string]> {
  for (let n = 0; n < scale.items; n++) yield ['user', [n], VALUE]
}

const unloaded = {
  ledger: ledgerRows(),
  tpcc: tpccRows(scale),
  desk: deskRows(scale),
  keys: plainRows(),
  '25 KB': documentRows(25_000),
  '1 MB': documentRows(1_000_000),
}

/** Loads the next rows. The result's count is 0 if none were left. */
async function load(data: Workload['data']): Promise<Step> {
  let count = 0
  function* entries() {
    for (; count < LOAD_STEP_ROWS; count++) {
      const { done, value } = unloaded[data].next()
      if (done) return
      yield [key(value[0], ...value[1]), value[2]] as const
    }
  }
  const startMs = performance.now()
  await db.load(entries(), { timeoutMs: 60_000 })
  return { count, ms: performance.now() - startMs, latenciesMs: [] }
}

async function run(name: WorkloadName): Promise<Step> {
  const { callers, step, rate }: Workload = WORKLOADS[name]
  const pacer = rate === undefined ? null : new Pacer(rate)
  const latenciesMs: number[] = []
  const startMs = performance.now()
  let started = 0
  await closedLoop(callers, async () => {
    if (started++ >= step) return false
    const sentMs = pacer === null ? performance.now() : await pacer.turn()
    await CALLS[name]()
    latenciesMs.push(performance.now() - sentMs)
    return true
  })
  pacer?.stop()
  return { count: step, ms: performance.now() - startMs, latenciesMs }
}

let isReading = false
let reading: Promise<unknown> = Promise.resolve()

/** Starts or stops reading pages in the background. */
async function readPages(isOn: boolean): Promise<void> {
  isReading = isOn
  if (isOn) reading = closedLoop(WORKLOADS.page.callers, () => CALLS.page().then(() => isReading))
  else await reading
}

const commands = { load, run, readPages }
serveCommands(commands)
