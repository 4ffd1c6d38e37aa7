import { administer } from '../../client/admin.ts'
import { type Database, key } from '../../client/index.ts'
import type { PostgresServer } from '../support/postgres-server.ts'
import type { Random } from '../support/random.ts'
import { connectSql } from './mirrors.ts'

/** Enough for a listing in many parts, and a restore in several chunks. */
const ACCOUNTS = 6_000
const NOTE = 'x'.repeat(400)

export const BANK = `module bank;
key account("account", id: int): {balance: int, note: string};
key fees("fees"): int;
export program transfer(source: int, target: int) {
  a = get account(source) ?? abort "unknown"; a.balance = a.balance - 10; put account(source) a;
  b = get account(target) ?? abort "unknown"; b.balance = b.balance + 9; put account(target) b;
  put fees() (get fees() ?? 0) + 1;
}`

export async function openBank(servers: readonly string[], db: Database): Promise<void> {
  await db.load(Array.from({ length: ACCOUNTS }, (_, id) => [key('account', id), { balance: 1, note: NOTE }] as const))
  await db.put('fees', -ACCOUNTS)
  await administer(servers).modules.deploy(BANK, { timeoutMs: 60_000 })
}

/** Repeats `step` while `work` runs, and fails if either does. */
async function repeatDuring(step: () => Promise<unknown>, work: () => Promise<void>): Promise<void> {
  let isRunning = true
  const repeat = async () => {
    while (isRunning) await step()
  }
  await Promise.all([
    repeat(),
    work().finally(() => {
      isRunning = false
    }),
  ])
}

export function withTransfers(db: Database, random: Random, work: () => Promise<void>): Promise<void> {
  return repeatDuring(
    () => db.call('bank.transfer', { source: random.below(ACCOUNTS), target: random.below(ACCOUNTS) }),
    work,
  )
}

/** Queries the copy continuously during `work`. Throws if an account is missing, or the balances do not add up to 0. */
export async function withAudits(postgres: PostgresServer, work: () => Promise<void>): Promise<void> {
  await using sql = await connectSql(postgres)
  const audit = async () => {
    const { rows } = await sql.query(
      'SELECT count(*), sum(balance) + (SELECT value FROM bank.fees) AS sum FROM bank.account',
    )
    if (rows[0].count !== `${ACCOUNTS}` || rows[0].sum !== '0') throw new Error(`a query found ${JSON.stringify(rows)}`)
  }
  await repeatDuring(audit, work)
  await audit()
}
