import pg from 'pg'
import { ACCOUNTS } from './data.ts'
import type { Call, District, Driver, Name } from './driver.ts'
import { FUNCTIONS, STATEMENTS } from './postgres-transactions.ts'

const DEADLOCK = '40P01'
const DISTRICTS = `SELECT t.w, t.ytd, h.ytd AS "warehouseYtd", next_order AS "nextOrder", o.*,
    ARRAY(SELECT p.o FROM pending p WHERE p.w = t.w AND p.d = t.id ORDER BY p.o) AS pending,
    (SELECT count(*) FROM line WHERE w = t.w AND d = t.id) AS "storedLines"
  FROM district t JOIN warehouse h ON h.id = t.w,
    LATERAL (SELECT max(id) AS "newestOrder", sum(line_count) AS "listedLines" FROM orders WHERE w = t.w AND d = t.id) o`
const LEDGER = `SELECT * FROM
  (SELECT sum(balance)::bigint AS balances, max(balance) FILTER (WHERE id = $1) AS "hotBalance" FROM account) a,
  (SELECT count(*) AS entries, coalesce(sum(cents) FILTER (WHERE target = $1), 0) AS "paidToHot" FROM entry) e`

export function openPostgres(url: string, usesFunctions: boolean): Driver {
  pg.types.setTypeParser(pg.types.builtins.INT8, Number)
  const transactions = usesFunctions ? FUNCTIONS : STATEMENTS
  const createPool = (max: number) => new pg.Pool({ connectionString: url, max, idleTimeoutMillis: 0 })
  let pool = createPool(1)

  async function run<N extends Name>(db: pg.PoolClient, call: Call<N>): Promise<unknown> {
    try {
      return await transactions[call.name](db, call.args)
    } catch (error) {
      if (error instanceof Error && error.message === 'invalid_item') return null
      if (error instanceof pg.DatabaseError && error.code === DEADLOCK) return run<N>(db, call)
      throw error
    }
  }

  return {
    async call(call) {
      // `pool.query` would close the connection after every rollback.
      const db = await pool.connect()
      return run(db, call).finally(() => db.release())
    },
    districts: async () => (await pool.query<District>(DISTRICTS)).rows,
    ledger: async () => (await pool.query(LEDGER, [ACCOUNTS])).rows[0],
    async resize(connections) {
      await pool.end()
      pool = createPool(connections)
      for (const db of await Promise.all(Array.from({ length: connections }, () => pool.connect()))) db.release()
    },
  }
}
