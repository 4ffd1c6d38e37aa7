import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { type Database, DecreeError } from '../../client/index.ts'
import { type ProcessCluster, withCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { SilentClient } from '../support/silent-client.ts'
import { commonState, leaderOf, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const MIB = 1024 ** 2
/** A slow program, which takes the leader a few milliseconds to execute. */
const SLOW_PROGRAM = 'for a in $many { for b in $many { x = a + b; } } put "n" get "n" + $one;'
const SLOW_PROGRAM_PARAMETERS = { many: Array.from({ length: 60 }, (_, n) => n), one: 1 }

describe('an overloaded cluster', () => {
  it(
    'rejects excess calls without running them, runs no call twice, serves a light client, and keeps its leader',
    () =>
      withCluster(['--rotate', 'off', '--suspect', '2s'], async (cluster, db) => {
        await db.put('n', 0)
        const { leader, ballot } = await leading(cluster)
        const crowd = await Crowd.start(cluster, 600, 700)
        // Keep adding callers, so that even a fast machine is eventually overloaded.
        const growth = setInterval(() => crowd.refused <= 30 && crowd.grow(600), 1_000)
        let lightWrites = 0
        const lightClient = (async () => {
          for (; !crowd.isOver; lightWrites += 1) await db.put('small', lightWrites)
        })()
        try {
          const goal = (): boolean => crowd.answered > 300 && crowd.refused > 30 && lightWrites > 100
          await Promise.race([lightClient, crowd.failure, waitFor('rejections', goal, 60_000)])
        } finally {
          clearInterval(growth)
          await crowd.end()
        }
        // The light client has its own connection, so all its writes must have succeeded despite the overload.
        await lightClient
        expect(await db.get('small')).toBe(lightWrites - 1)
        const { answered, unknownWrites } = crowd
        const done = Number(await db.get('n'))
        expect(done).toBeGreaterThanOrEqual(answered)
        expect(done).toBeLessThanOrEqual(answered + unknownWrites)
        expect(await leading(cluster)).toEqual({ leader, ballot })
      }),
    120_000,
  )
})

describe.skipIf(process.platform !== 'linux')('the memory of a leader', () => {
  it(
    'stays bounded while a follower is paused, and writes continue',
    () =>
      withCluster(['--rotate', 'off', '--suspect', '2s'], async (cluster, db) => {
        const { leader } = await leading(cluster)
        const follower = cluster.addresses.find((address) => address !== leader) ?? ''
        const value = 'v'.repeat(256 * 1024)
        const write = async (count: number): Promise<void> => {
          for (let n = 0; n < count; n += 8) {
            await Promise.all(Array.from({ length: 8 }, (_, key) => db.put(`k${key}`, value)))
          }
        }
        await write(400)
        const before = residentBytes(cluster, leader)
        cluster.signal(follower, 'SIGSTOP')
        // Write 200 MiB in total.
        await write(800)
        const after = residentBytes(cluster, leader)
        cluster.signal(follower, 'SIGCONT')
        expect((after - before) / MIB).toBeLessThan(120)
        await waitFor('equal states', () => commonState(cluster.addresses))
      }),
    120_000,
  )

  it(
    'stays bounded when a client stops reading its responses, and other clients are still served',
    () =>
      withCluster(['--rotate', 'off', '--suspect', '2s'], async (cluster, db) => {
        const { leader } = await leading(cluster)
        await db.put('large', 'v'.repeat(256 * 1024))
        for (let n = 0; n < 200; n += 1) await db.get('large')
        const before = residentBytes(cluster, leader)
        const silent = await SilentClient.open(leader)
        try {
          // Request 1 GiB of responses in total.
          for (let n = 0; n < 16; n += 1) silent.send('get "large";', 256)
          for (let n = 0; n < 200; n += 1) await db.get('large')
          expect((residentBytes(cluster, leader) - before) / MIB).toBeLessThan(300)
        } finally {
          silent.close()
        }
        expect(await db.get('large')).toHaveLength(256 * 1024)
      }),
    120_000,
  )
})

async function leading(cluster: ProcessCluster): Promise<{ leader: string; ballot: number }> {
  const leader = await leaderOf(cluster.addresses)
  return { leader, ballot: (await statusOf(leader, false)).ballot }
}

function residentBytes(cluster: ProcessCluster, address: string): number {
  const status = readFileSync(`/proc/${cluster.pid(address)}/status`, 'utf8')
  return Number(/^VmRSS:\s*(\d+) kB$/m.exec(status)?.[1]) * 1024
}

/** A group of callers that share one connection. Each repeatedly runs a slow program with a short timeout. */
class Crowd {
  answered = 0
  refused = 0
  /** The number of calls with an unknown outcome. */
  unknownWrites = 0
  isOver = false
  /** Rejects if a caller gets an unexpected error. */
  readonly failure: Promise<never>
  readonly #db: Database
  readonly #timeoutMs: number
  readonly #callers: Promise<void>[] = []
  #fail: (error: unknown) => void = () => {}

  static async start(cluster: ProcessCluster, count: number, timeoutMs: number): Promise<Crowd> {
    return new Crowd(await connect({ servers: cluster.addresses }), count, timeoutMs)
  }

  private constructor(db: Database, count: number, timeoutMs: number) {
    this.#db = db
    this.#timeoutMs = timeoutMs
    this.failure = new Promise((_, reject) => {
      this.#fail = reject
    })
    this.failure.catch(() => undefined)
    this.grow(count)
  }

  /** Adds `count` callers. */
  grow(count: number): void {
    for (let n = 0; n < count; n += 1) {
      const caller = this.#caller()
      caller.catch(this.#fail)
      this.#callers.push(caller)
    }
  }

  async end(): Promise<void> {
    this.isOver = true
    await Promise.all(this.#callers).finally(() => this.#db.close())
  }

  async #caller(): Promise<void> {
    while (!this.isOver) {
      try {
        await this.#db.run(SLOW_PROGRAM, SLOW_PROGRAM_PARAMETERS, { timeoutMs: this.#timeoutMs })
        this.answered += 1
      } catch (error) {
        if (!(error instanceof DecreeError)) throw error
        this.#failed(error)
      }
    }
  }

  #failed(error: DecreeError): void {
    if (error.outcome === 'unknown') this.unknownWrites += 1
    if (error.code === 'timeout') return
    if (error.code !== 'overloaded' || error.outcome !== 'none' || !error.retryAfterMs) throw error
    this.refused += 1
  }
}
