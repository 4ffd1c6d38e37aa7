import { execFile, spawn, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { DriverOptions } from '../callers/driver.ts'
import { FIELDS } from '../callers/ledger.ts'
import type { LoadResults, LoadSample, ProcessIndex, Task } from '../callers/load.ts'
import { cpuTimeUs } from '../cpu-time.ts'

/** Where Debian installs the sources of Go libraries. */
const GOPATH = '/usr/share/gocode'
/** These paths are relative to the built copy of this file, in `dist/`. */
const SOURCE = fileURLToPath(new URL('../../../../test/harness/systems/etcd-load.go', import.meta.url))
const EXECUTABLE = fileURLToPath(new URL('./etcd-load', import.meta.url))

/** Compiles `etcd-load.go`. Returns false if Go or etcd's client is not installed. */
export async function buildGoLoad(): Promise<boolean> {
  if (!existsSync(`${GOPATH}/src/go.etcd.io/etcd/clientv3`) || spawnSync('go', ['version']).status !== 0) return false
  const env = { ...process.env, GOPATH, GO111MODULE: 'off' }
  await promisify(execFile)('go', ['build', '-o', EXECUTABLE, SOURCE], { env })
  return true
}

/**
 * Returns replacements for the methods of `Load` that run callers. The callers run in a Go process, so that no call
 * passes through Node.js. Latency is always measured from the actual start of a call.
 */
export function goLoad({ addresses: [address], keys }: DriverOptions, place: ProcessIndex) {
  let running: ReturnType<typeof startProgram> | null = null
  let lastNumber = 0
  return {
    async start({ workload, callers, rate = 0 }: Task): Promise<void> {
      const value = keys.value(0)
      const template = typeof value === 'string' ? { text: value } : { document: value }
      const space = { address, prefix: keys.ordinaryPrefix, keys: keys.ordinary, ...template }
      running = startProgram({ ...space, ...place, workload, callers, rate: rate / place.of, lastNumber })
      await running.nextSample()
    },

    async look(): Promise<LoadSample> {
      const times = new Float64Array()
      if (running === null) return { latenciesMs: new Float64Array(), times, processorUs: 0 }
      const processorUs = cpuTimeUs(running.child.pid ?? 0) ?? Number.NaN
      running.child.stdin.write('\n')
      return { latenciesMs: Float64Array.from((await running.nextSample()).latenciesMs), times, processorUs }
    },

    async stop(): Promise<LoadResults> {
      running?.child.stdin.end()
      const operations = Float64Array.from((await running?.nextSample())?.operations ?? [])
      running = null
      lastNumber += operations.length / FIELDS
      return { operations, unknownWrites: [], failures: new Map() }
    },
  }
}

function startProgram(task: object) {
  const child = spawn(EXECUTABLE, [JSON.stringify(task)], { stdio: ['pipe', 'pipe', 'inherit'] })
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  const nextSample = async (): Promise<{ latenciesMs: number[]; operations: number[] }> => {
    const { done, value } = await lines.next()
    if (done) throw new Error("The process with etcd's Go client has exited.")
    return JSON.parse(value)
  }
  return { child, nextSample }
}
