// The records and the SQL reports that `reports.ts` measures.

export const BANK_MODULE = `module bank;
key account("account", id: int): {name: string, region: string, balance: int};
key transfer("transfer", id: int): {source: int, target: int, cents: int, at: int, kind: string, memo: string};
key document("document", id: int): {pages: int, body: string};
export program none() {}`

export const TABLES = ['account', 'transfer', 'document'] as const

export interface Size {
  readonly transfers: number
  readonly accounts: number
  readonly documents: number
}

const DAY_MS = 86_400_000
const YEAR_START_MS = Date.UTC(2023, 0)
const IN_DAY = `at >= ${Date.UTC(2023, 5, 15)} AND at < ${Date.UTC(2023, 5, 16)}`
const IN_MONTH = `at >= ${Date.UTC(2023, 5)} AND at < ${Date.UTC(2023, 6)}`
const MOVEMENTS = `SELECT id, sum(cents) AS cents
  FROM (SELECT target AS id, cents FROM transfer UNION ALL SELECT source, -cents FROM transfer) sides GROUP BY id`

/**
 * Returns the SQL that creates and fills the ordinary tables. The transfers are spread evenly over one year. One account
 * in a hundred never pays, and one in a thousand has a wrong balance, so that the reports that look for them find rows.
 */
export function ordinaryTables({ transfers, accounts, documents }: Size): string {
  const below = (limit: number) => `floor(random() * ${limit})::bigint`
  return `SELECT setseed(0);
    CREATE TABLE account (id bigint PRIMARY KEY, name text, region text, balance bigint);
    CREATE TABLE transfer
      (id bigint PRIMARY KEY, source bigint, target bigint, cents bigint, at bigint, kind text, memo text);
    CREATE TABLE document (id bigint PRIMARY KEY, pages bigint, body text);
    INSERT INTO transfer SELECT n, ${below(Math.ceil(0.99 * accounts))}, ${below(accounts)}, 1 + ${below(100_000)},
        ${YEAR_START_MS} + n * ${Math.floor((365 * DAY_MS) / transfers)}::bigint,
        (ARRAY['card', 'card', 'card', 'wire', 'fee'])[1 + ${below(5)}], 'invoice ' || left(md5(n::text), 24)
      FROM generate_series(0, ${transfers - 1}) n;
    INSERT INTO account SELECT n, 'customer ' || n, 'region ' || n % 8, coalesce(cents, 0) + (n % 1000 = 0)::int
      FROM generate_series(0, ${accounts - 1}) n LEFT JOIN (${MOVEMENTS}) movements ON id = n ORDER BY n;
    INSERT INTO document
      SELECT n, 1 + n % 50, (SELECT string_agg(md5(n || ' ' || chunk), '') FROM generate_series(1, 128) chunk)
      FROM generate_series(0, ${documents - 1}) n;
    ANALYZE account, transfer, document`
}

export interface Report {
  readonly name: string
  /** Its rows must have a defined order. */
  readonly query: string
  /** A column of the transfers to index first. The index remains for the later reports. */
  readonly indexed?: string
}

const ONE_DAY = `SELECT count(*), sum(cents) FROM transfer WHERE ${IN_DAY}`
const ONE_ROW = 'SELECT id, source, target, cents, at, kind, memo FROM transfer WHERE id = 777'
const TOP_20 = `SELECT payer.name, payee.region, sum(cents)
  FROM transfer JOIN account payer ON payer.id = source JOIN account payee ON payee.id = target
  WHERE ${IN_MONTH} GROUP BY 1, 2 ORDER BY 3 DESC, 1, 2 LIMIT 20`

export const REPORTS: readonly Report[] = [
  { name: 'sum of all', query: 'SELECT sum(cents) FROM transfer' },
  {
    name: 'sum by day',
    query: 'SELECT to_timestamp(at / 1000.0)::date, sum(cents) FROM transfer GROUP BY 1 ORDER BY 1',
  },
  { name: 'sum of one day', query: ONE_DAY },
  {
    name: 'join, sum by region',
    query: 'SELECT region, sum(cents) FROM transfer JOIN account ON account.id = source GROUP BY 1 ORDER BY 1',
  },
  { name: 'one month, two joins, top 20', query: TOP_20 },
  {
    name: 'reconcile the balances',
    query: `SELECT id, balance, cents FROM account LEFT JOIN (${MOVEMENTS}) movements USING (id)
      WHERE balance <> coalesce(cents, 0) ORDER BY id`,
  },
  {
    name: 'anti-join',
    query: 'SELECT id FROM account WHERE NOT EXISTS (SELECT FROM transfer WHERE source = account.id) ORDER BY id',
  },
  { name: 'one row by id', query: ONE_ROW },
  {
    name: 'one month, one kind, one region',
    query: `SELECT count(*), sum(cents) FROM transfer JOIN account ON account.id = source
      WHERE ${IN_MONTH} AND kind = 'card' AND region = 'region 3'`,
  },
  { name: 'sum of one int in records of 4 KB', query: 'SELECT sum(pages) FROM document' },
  { name: "one row by id, with the user's index on the id", query: ONE_ROW, indexed: 'id' },
  { name: "sum of one day, with the user's index on the time", query: ONE_DAY, indexed: 'at' },
  { name: 'one month, two joins, top 20, with those indexes', query: TOP_20 },
]
