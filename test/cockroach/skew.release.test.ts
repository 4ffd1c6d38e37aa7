import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { connect, type Database } from '../../client/index.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { JudgedClients } from '../harness/callers/judged-clients.ts'
import { mirror } from '../postgres/mirror.ts'
import { CHECKERS } from '../postgres/workloads.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { CockroachCluster, SETTLE_MS_MAX } from '../support/cockroach-cluster.ts'
import { Random } from '../support/random.ts'
import { SEED } from '../support/rounds.ts'
import { waitFor } from '../support/wait.ts'
import { appendWorkload } from '../workload/append.ts'
import { registerWorkload } from '../workload/register.ts'
import { observe, PATIENT } from './observers.ts'

vi.setConfig({ testTimeout: 5 * SETTLE_MS_MAX, hookTimeout: 5 * SETTLE_MS_MAX })

/** A node exits if it is more than 400 ms away from most others. */
const OFFSETS_MS = [0, 150, 300]
const PAIRS = 150

let cluster: CockroachCluster
beforeAll(async () => {
  cluster = await CockroachCluster.start(OFFSETS_MS)
})
afterAll(() => cluster?.stop())

test('real-time order holds although the clocks of the nodes differ', async () => {
  const servers = await freeAddresses(3)
  const all: Database[] = []
  for (const [node, address] of servers.entries()) {
    const gateway = ProcessCluster.gateways([address], cluster.url(node))
    const db = await connect({ servers: address, ...PATIENT })
    onTestFinished(() => db.close().finally(() => gateway.stop()))
    all.push(db)
  }
  const [slow, middle, fast] = all as [Database, Database, Database]
  // The fast node serves `x`, and the slow node serves `y`. Only the barrier connects the two writes.
  await cluster.moveRange('decree.entries', `'x'::bytea`, [2, 1, 0])
  await cluster.moveRange('decree.entries', `'y'::bytea`, [0, 1, 2])
  await waitFor('the skew', async () => Number((await fast.run('return now();')).value) > Date.now() + 100)

  let written = 0
  const write = async (): Promise<void> => {
    for (let n = 1; n <= PAIRS; n += 1) {
      await fast.put('x', n, PATIENT)
      await slow.put('y', n, PATIENT)
      written = n
    }
  }
  const read = async (db: Database): Promise<void> => {
    while (written < PAIRS) {
      const before = written
      const { value } = await db.run<[number, number]>('return [get "x" ?? 0, get "y" ?? 0];', {}, PATIENT)
      expect(value[0], 'x is written before y').toBeGreaterThanOrEqual(value[1])
      expect(value[1], 'y was written before the read').toBeGreaterThanOrEqual(before)
    }
  }
  await Promise.all([write(), ...all.map(read)])

  const directory = mkdtempSync(join(tmpdir(), 'decree-cockroach-skew-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const options = { clients: 3, lanes: 3, timeoutMs: 10_000, thinkMs: 0 }
  const random = new Random(SEED)
  // The other workloads use `now()`, which follows each node's clock.
  const workloads = [appendWorkload(), registerWorkload()]
  const clients = new JudgedClients(servers, workloads, options, random, join(directory, 'history'))
  onTestFinished(() => clients.close())
  await clients.connect()
  clients.begin(false)
  const checkObservers = observe(middle, [slow, fast])
  const rooms = mirror(slow, fast, 10, SETTLE_MS_MAX)
  while (clients.record.counts.committed < 500) await rooms.delivering()
  await Promise.all([checkObservers(), rooms.check(), clients.finish()])
  clients.end([])
  expect(clients.problems(CHECKERS)).toEqual([])
})
