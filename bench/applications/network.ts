// Delays all traffic between the benchmark's processes, whichever database they belong to.

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { networkInterfaces, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { cpuTimeUs } from '../../test/harness/cpu-time.ts'
import { spreadOf } from '../../test/harness/statistics.ts'
import { runningPid } from '../../test/harness/systems/system.ts'
import { killAndWait } from '../../test/support/commands.ts'
import type { Stage } from '../stage.ts'
import { sourcePath } from './driver.ts'

const DEVICE = 'delay'
const PROBE_INTERVAL_MS = 25
/** Packets from local processes are routed to the device. Those that come back from it reach the usual local routes. */
const ROUTING = `link set lo up
  link set ${DEVICE} up mtu 65000 txqueuelen 10000
  route add 127.0.0.0/8 dev ${DEVICE} src 127.0.0.1 table 1
  rule add priority 1 iif lo table 1
  rule add priority 2 table local
  rule delete priority 0`

export interface Network {
  /** Runs `work`. Also returns the CPU time that the delay took meanwhile, and the median time of a TCP round trip. */
  observe<T>(work: Promise<T>): Promise<T & Observed>
}

export interface Observed {
  readonly networkUs: number
  readonly roundTripMs: number | undefined
}

/** Unless `roundTripMs` is 0, the process must be in a new network namespace, because this changes its routes. */
export async function startNetwork(stage: Stage, roundTripMs: number): Promise<Network> {
  const delay = roundTripMs === 0 ? null : await stage.withCleanup(startDelay(roundTripMs), killAndWait)
  const delayUs = () => (delay === null ? 0 : (cpuTimeUs(runningPid(delay.pid)) ?? Number.NaN))
  const echo = createServer({ noDelay: true }, (socket) => socket.unref().pipe(socket)).unref()
  await once(echo.listen(0, '127.0.0.1'), 'listening')
  const socket = connect({ host: '127.0.0.1', port: (echo.address() as AddressInfo).port, noDelay: true })
  await stage.withCleanup(Promise.resolve(socket), async () => void socket.end())
  await once(socket, 'connect')
  return {
    async observe(work) {
      const startUs = delayUs()
      const timesMs = [] as number[]
      const hasFinished = work.then(() => true)
      while (!(await Promise.race([hasFinished, pause(PROBE_INTERVAL_MS, false)]))) {
        const sentMs = performance.now()
        socket.write('.')
        await once(socket, 'data')
        timesMs.push(performance.now() - sentMs)
      }
      return { ...(await work), networkUs: delayUs() - startUs, roundTripMs: spreadOf(timesMs)?.median }
    },
  }
}

async function startDelay(roundTripMs: number) {
  if (Object.keys(networkInterfaces()).length > 0)
    throw new Error('--round-trip needs a new network namespace. As root, run: unshare --net npm run bench -- …')
  const directory = mkdtempSync(join(tmpdir(), 'decree-delay-'))
  try {
    const program = join(directory, 'delay')
    execFileSync('cc', ['-O2', '-Wall', '-o', program, sourcePath('delay.c')])
    const delay = spawn(program, [DEVICE, (500 * roundTripMs).toFixed(0)], { stdio: ['ignore', 'pipe', 'inherit'] })
    await Promise.race([once(delay.stdout, 'data'), once(delay, 'exit')])
    if (delay.exitCode !== null) throw new Error('The network delay could not be started.')
    // The kernel would otherwise drop packets that have loopback addresses, but arrive on another device.
    for (const [name, value] of Object.entries({ route_localnet: '1', accept_local: '1', rp_filter: '0' }))
      for (const device of ['all', DEVICE]) writeFileSync(`/proc/sys/net/ipv4/conf/${device}/${name}`, value)
    execFileSync('ip', ['-batch', '-'], { input: `${ROUTING}\n` })
    return delay
  } finally {
    rmSync(directory, { recursive: true })
  }
}
