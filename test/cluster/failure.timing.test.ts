import { setTimeout as pause } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { DecreeError } from '../../client/index.ts'
import { withCluster } from '../support/cluster.ts'
import { Load } from '../support/load.ts'
import { connect } from '../support/patience.ts'
import { Random } from '../support/random.ts'
import { rounds, SEED } from '../support/rounds.ts'
import { commonState, leaderOf, leaders, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const KILLS = rounds(5, 2)

describe('three processes under load', () => {
  it(
    `neither lose nor duplicate writes when one is killed at a random time, ${KILLS} times in a row`,
    () =>
      withCluster([], async (cluster, db) => {
        const load = new Load(db)
        for (let round = 0; round < KILLS; round += 1) {
          await load.progress(100)
          const delayMs = new Random(SEED + round).below(300)
          await pause(delayMs)
          // Kill the current leader in every other round.
          const [leader] = await leaders(cluster.addresses)
          const victim = (round % 2 === 0 ? leader : undefined) ?? cluster.addresses[round % 3] ?? ''
          console.log(`round ${round}: ${victim === leader ? 'the leader' : 'a node'} is killed after ${delayMs} ms`)
          await cluster.kill(victim)
          await load.progress(100)
          cluster.start(victim)
          await waitFor('the restarted node', async () => (await statusOf(victim)).role !== 'forming')
        }
        await load.verify()
        await waitFor('equal states', () => commonState(cluster.addresses))
      }),
    180_000,
  )

  it(
    'keep all acknowledged writes when all three are killed simultaneously',
    () =>
      withCluster([], async (cluster) => {
        // The calls in flight must outlast the restart, which takes several seconds on a busy machine.
        await using db = await connect({ servers: cluster.addresses, callTimeoutMs: 30_000 })
        const load = new Load(db)
        await load.progress(500)
        await cluster.killAll()
        for (const address of cluster.addresses) cluster.start(address)
        await load.progress(100)
        await load.verify()
        await waitFor('equal states', () => commonState(cluster.addresses))
      }),
    120_000,
  )

  // The long `--suspect` timeout keeps the leader from stepping down when it loses its majority. The leader will
  // therefore propose the test's write, but cannot commit it.
  it(
    'time out a write with an unknown outcome when the majority is lost, and recover when it returns',
    () =>
      withCluster(['--rotate', 'off', '--suspect', '10s'], async (cluster, db) => {
        await db.put('k', 'before')
        const leader = await leaderOf(cluster.addresses)
        const [first = '', second = ''] = cluster.addresses.filter((address) => address !== leader)
        await Promise.all([cluster.kill(first), cluster.kill(second)])
        const began = performance.now()
        const error = await db.run('put "k" "during";', {}, { timeoutMs: 1_500 }).catch((caught: unknown) => caught)
        const tookMs = performance.now() - began
        expect(error).toBeInstanceOf(DecreeError)
        expect(error).toMatchObject({ code: 'timeout', outcome: 'unknown' })
        expect(String(error)).toMatch(/deadline/)
        expect(tookMs).toBeGreaterThan(1_400)
        expect(tookMs).toBeLessThan(5_000)
        cluster.start(first)
        // The write that timed out may or may not have committed, so either value is valid.
        const value = await waitFor('a majority', () => db.get('k'))
        expect(['before', 'during']).toContain(value)
        await db.put('k', 'after')
        expect(await db.get('k')).toBe('after')
      }),
    120_000,
  )
})
