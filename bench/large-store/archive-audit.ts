// Compares the history in PostgreSQL with the transfers that the ledger has acknowledged.

import type { Pool } from 'pg'
import type { Check } from './archive-samples.ts'
import { transferOf } from './ledger-data.ts'

const CHUNK_TRANSFERS = 20_000

const COUNT_SINGLE_MATCHES = `SELECT count(*) FROM unnest($1::text[], $2::bigint[], $3::bigint[], $4::bigint[]) sent (id, source, target, cents)
  WHERE 1 = (SELECT count(*) FROM ledger.entry e
    WHERE (e.id, e.source, e.target, e.cents) = (sent.id, sent.source, sent.target, sent.cents))`

const COUNT_WRONG_BALANCES = `SELECT count(*) FROM ledger.account FULL JOIN (SELECT id, sum(cents) AS cents
    FROM (SELECT target AS id, cents FROM ledger.entry UNION ALL SELECT source, -cents FROM ledger.entry) sides
    GROUP BY id) sums USING (id)
  WHERE balance IS DISTINCT FROM cents`

export async function numberFrom(sql: Pool, text: string, values: unknown[] = []): Promise<number> {
  return Number((await sql.query({ text, values, rowMode: 'array' })).rows[0]?.[0])
}

/** The ledger must have acknowledged the transfers with the numbers below `transfers`, and the copy must be current. */
export async function auditHistory(sql: Pool, transfers: number): Promise<Check[]> {
  let matches = 0
  for (let first = 0; first < transfers; first += CHUNK_TRANSFERS) {
    const length = Math.min(CHUNK_TRANSFERS, transfers - first)
    const sent = Array.from({ length }, (_, n) => transferOf(first + n, false))
    const columns = (['id', 'source', 'target', 'cents'] as const).map((field) => sent.map((each) => each[field]))
    matches += await numberFrom(sql, COUNT_SINGLE_MATCHES, columns)
  }
  const rows = await numberFrom(sql, 'SELECT count(*) FROM ledger.entry')
  const archived = await numberFrom(sql, 'SELECT count(*) FROM ledger._archive_entry')
  const accounts = await numberFrom(sql, 'SELECT count(*) FROM ledger.account')
  const wrong = await numberFrom(sql, COUNT_WRONG_BALANCES)
  return [
    {
      text: `PostgreSQL has ${matches} of ${transfers} acknowledged transfers exactly once, in ${rows} rows, ${archived} of them archived`,
      isMet: matches === transfers && rows === transfers && archived > 0,
    },
    { text: `${wrong} of ${accounts} balances differ from the sums of the transfers`, isMet: wrong === 0 },
  ]
}
