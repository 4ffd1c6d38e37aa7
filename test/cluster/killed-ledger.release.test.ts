import { readdirSync } from 'node:fs'
import { expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { connect } from '../../client/index.ts'
import { jobOf } from '../../node/store/sorted/list.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { Random } from '../support/random.ts'
import { rounds, SEED } from '../support/rounds.ts'
import { commonState, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const LEDGER = `module ledger;
key account("account", id: int): int;
key entry("entry", id: int): {source: int, target: int};
key memo("memo", slot: int): string;
key total("total"): int;
index bySource of entry(source);
export program transfer(id: int, source: int, target: int, text: string) {
  put account(source) (get account(source) ?? 0) - id;
  put account(target) (get account(target) ?? 0) + id;
  put entry(id) {source, target};
  put memo(id % 1200) text;
  put total() (get total() ?? 0) + 1;
}
export program balance(id: int): int { return get account(id) ?? 0; }`
const ACCOUNTS = 50
/** Large values cause a checkpoint every few kills, and are enough data for a new member to copy the files. */
const MEMO = 'x'.repeat(30_000)
const PATIENT = { timeoutMs: 120_000 }

it('three servers neither lose nor repeat a transfer when they are killed, and a new member copies the files', async () => {
  const random = new Random(SEED)
  await using cluster = await ProcessCluster.start(3, ['--suspect', '500ms'])
  const { addresses } = cluster
  await administer(addresses).modules.deploy(LEDGER)
  await using db = await connect({ servers: addresses, ...PATIENT })
  const balances = Array.from({ length: ACCOUNTS }, () => 0)
  let started = 0
  let finished = 0
  let allowed = 0
  const transferAll = async (): Promise<void> => {
    while (started < allowed) {
      const id = ++started
      const source = random.below(ACCOUNTS)
      const target = random.below(ACCOUNTS)
      await db.call('ledger.transfer', { id, source, target, text: MEMO }, PATIENT)
      balances[source]! -= id
      balances[target]! += id
      finished += 1
    }
  }
  for (let kills = 0; kills < rounds(50, 20); ) {
    allowed += 150
    const transfers = Promise.all(Array.from({ length: 8 }, transferAll))
    const killAt = allowed - 30 - random.below(100)
    await Promise.race([transfers, waitFor('some transfers', () => finished >= killAt, PATIENT.timeoutMs)])
    const victims = random.chance(0.1) ? addresses : [random.pick(addresses)]
    await Promise.all(victims.map((address) => cluster.kill(address)))
    for (const address of victims) cluster.start(address)
    kills += victims.length
    await Promise.race([transfers, cluster.died])
    await waitFor('the nodes to start', () => Promise.all(victims.map((address) => statusOf(address, false))))
  }

  const [lost = ''] = addresses
  await cluster.kill(lost)
  cluster.loseDisk(lost)
  cluster.start(lost, { options: ['--join'] })
  await waitFor('equal states', () => commonState(addresses), PATIENT.timeoutMs)
  expect(cluster.output(lost)).toContain('copied the data file')
  for (const address of addresses)
    expect(readdirSync(cluster.dataDirectory(address)).some((name) => jobOf(name) !== undefined)).toBe(true)
  expect(Number(await db.get('total'))).toBe(started)
  for (const [id, balance] of balances.entries())
    expect(Number((await db.call('ledger.balance', { id })).value)).toBe(balance)
}, 900_000)
