import type { PoolClient, QueryResultRow } from 'pg'
import type { Arguments, Name } from './driver.ts'

type Transactions = { readonly [N in Name]: (db: PoolClient, args: Arguments[N]) => Promise<unknown> }

const statementNames = new Map<string, string>()

/** Runs a prepared statement, and returns its rows. */
async function query(db: PoolClient, text: string, values: unknown[]) {
  const name = statementNames.get(text) ?? `s${statementNames.size}`
  statementNames.set(text, name)
  return (await db.query({ name, text, values })).rows
}

const column = <T>(rows: readonly T[], field: keyof T) => rows.map((row) => row[field])
const result = async (...args: Parameters<typeof query>): Promise<unknown> => (await query(...args))[0].r

async function list(db: PoolClient, { project, status, before }: Arguments['list']) {
  const found = await query(
    db,
    `SELECT t.*, p.name FROM ticket t LEFT JOIN person p ON p.id = t.assignee
    WHERE t.project = $1 AND t.status = $2 AND t.updated < $3 ORDER BY t.updated DESC, t.id DESC LIMIT 51`,
    [project, status, before],
  )
  return { items: found.slice(0, 50), next: found.length > 50 ? `${found[49].updated}.${found[49].id}` : null }
}

async function setTeam(db: PoolClient, { id, team }: Arguments['setTeam']) {
  return (await query(db, 'UPDATE person SET team = $2 WHERE id = $1 RETURNING id', [id, team])).length > 0
}

const balance: Transactions['balance'] = (db, { id }) => result(db, 'SELECT balance r FROM account WHERE id = $1', [id])

/** A best case: the statement checks only each account's final balance, and one overdraft fails all of its transfers. */
const transferAll: Transactions['transferAll'] = (db, { transfers }) =>
  query(
    db,
    `WITH added AS (INSERT INTO entry SELECT * FROM unnest($1::bigint[], $2::int[], $3::int[], $4::int[]))
    UPDATE account SET balance = balance + change FROM (
      SELECT id, sum(sign * cents) change FROM unnest($2, $3, $4) t (source, target, cents),
        LATERAL (VALUES (source, -1), (target, 1)) side (id, sign) GROUP BY id ORDER BY id
    ) changes WHERE account.id = changes.id`,
    (['id', 'source', 'target', 'cents'] as const).map((field) => column(transfers, field)),
  )

/** Each transfer and each TPC-C transaction is one call of a function in functions.sql. */
export const FUNCTIONS: Transactions = {
  newOrder: (db, { w, d, c, wanted }) =>
    result(db, 'SELECT new_order($1, $2, $3, $4, $5, $6) r', [
      w,
      d,
      c,
      column(wanted, 'item'),
      column(wanted, 'supplier'),
      column(wanted, 'quantity'),
    ]),
  payment: (db, { w, d, cw, cd, c, last, amount }) =>
    result(db, 'SELECT payment($1, $2, $3, $4, $5, $6, $7) r', [w, d, cw, cd, c, last, amount]),
  orderStatus: (db, { w, d, c, last }) => result(db, 'SELECT order_status($1, $2, $3, $4) r', [w, d, c, last]),
  delivery: (db, { w, carrier }) => result(db, 'SELECT delivery($1, $2) r', [w, carrier]),
  stockLevel: (db, { w, d, threshold }) => result(db, 'SELECT stock_level($1, $2, $3) r', [w, d, threshold]),
  transfer: (db, { id, source, target, cents }) =>
    result(db, 'SELECT transfer($1, $2, $3, $4) r', [id, source, target, cents]),
  transferAll,
  balance,
  list,
  setTeam,
}

const transaction =
  <Args>(body: (db: PoolClient, args: Args, at: number) => Promise<unknown>, begin = 'BEGIN') =>
  async (db: PoolClient, args: Args) => {
    await db.query(begin)
    try {
      const value = await body(db, args, Date.now())
      await db.query('COMMIT')
      return value
    } catch (error) {
      await db.query('ROLLBACK')
      throw error
    }
  }

async function customerNamed(db: PoolClient, w: number, d: number, last: string | null): Promise<number> {
  const found = await query(db, 'SELECT id FROM customer WHERE w = $1 AND d = $2 AND last = $3 ORDER BY first, id', [
    w,
    d,
    last,
  ])
  return found[(found.length - 1) >> 1].id
}
const addressOf = (a: QueryResultRow) => `${a.street1} ${a.street2} ${a.city} ${a.state} ${a.zip}`

/** Prepared statements: one per table, because an application that loops over the lines would be slower. */
export const STATEMENTS: Transactions = {
  newOrder: transaction(async (db, { w, d, c, wanted }, at) => {
    const ids = column(wanted, 'item')
    const suppliers = column(wanted, 'supplier')
    const quantities = column(wanted, 'quantity')
    const [{ last, credit, discount, tax }] = await query(
      db,
      'SELECT c.last, c.credit, c.discount, h.tax FROM customer c, warehouse h WHERE h.id = $1 AND c.w = $1 AND c.d = $2 AND c.id = $3',
      [w, d, c],
    )
    const taken = await query(
      db,
      `UPDATE stock s SET quantity = s.quantity - x.quantity + CASE WHEN s.quantity >= x.quantity + 10 THEN 0 ELSE 91 END,
        ytd = s.ytd + x.quantity, orders = s.orders + 1, remotes = s.remotes + (x.supplier <> $1)::int
      FROM unnest($3::int[], $4::int[], $5::int[]) x (item, supplier, quantity) JOIN item i ON i.id = x.item WHERE s.w = x.supplier AND s.item = x.item
      RETURNING x.item, i.name, i.price, s.quantity AS stock, s.dists[$2] AS info, i.data LIKE '%ORIGINAL%' AND s.data LIKE '%ORIGINAL%' AS original`,
      [w, d, ids, suppliers, quantities],
    )
    if (taken.length < wanted.length) throw new Error('invalid_item')
    const lines = taken
      .sort((a, b) => a.item - b.item)
      .map(({ item, name, price, stock, original }, n) => ({
        item,
        name,
        price,
        amount: price * (quantities[n] ?? 0),
        stock,
        brand: original ? 'B' : 'G',
      }))
    const [dist] = await query(
      db,
      'UPDATE district SET next_order = next_order + 1 WHERE w = $1 AND id = $2 RETURNING next_order - 1 AS o, tax',
      [w, d],
    )
    await query(db, 'INSERT INTO orders VALUES ($1, $2, $3, $4, $5, NULL, $6, $7)', [
      w,
      d,
      dist.o,
      c,
      at,
      wanted.length,
      suppliers.every((each) => each === w),
    ])
    await query(db, 'INSERT INTO pending VALUES ($1, $2, $3)', [w, d, dist.o])
    await query(
      db,
      `INSERT INTO line SELECT $1, $2, $3, n, item, supplier, NULL, quantity, amount, info
      FROM unnest($4::int[], $5::int[], $6::int[], $7::int[], $8::text[]) WITH ORDINALITY x (item, supplier, quantity, amount, info, n)`,
      [w, d, dist.o, ids, suppliers, quantities, column(lines, 'amount'), column(taken, 'info')],
    )
    const total = Math.floor(
      (lines.reduce((sum, { amount }) => sum + amount, 0) * (10_000 - discount) * (10_000 + tax + dist.tax)) / 1e8,
    )
    return { id: dist.o, last, credit, discount, total, at, lines }
  }),
  payment: transaction(async (db, { w, d, cw, cd, c, last, amount }, at) => {
    const id = c ?? (await customerNamed(db, cw, cd, last))
    const [p] = await query(
      db,
      `UPDATE customer SET balance = balance - $4, ytd_payment = ytd_payment + $4, payments = payments + 1,
      data = CASE WHEN credit = 'BC' THEN left($5 || data, 500) ELSE data END WHERE w = $1 AND d = $2 AND id = $3 RETURNING *`,
      [cw, cd, id, amount, `${id} ${cd} ${cw} ${d} ${w} ${amount} `],
    )
    const [dist] = await query(
      db,
      'UPDATE district SET ytd = ytd + $3 WHERE w = $1 AND id = $2 RETURNING name, street1, street2, city, state, zip',
      [w, d, amount],
    )
    await query(
      db,
      `INSERT INTO history SELECT $1, $2, $3, id, $5, $6, $7, name || '    ' || $8 FROM warehouse WHERE id = $4`,
      [cw, cd, id, w, d, at, amount, dist.name],
    )
    const [house] = await query(
      db,
      'UPDATE warehouse SET ytd = ytd + $2 WHERE id = $1 RETURNING street1, street2, city, state, zip',
      [w, amount],
    )
    return {
      id,
      name: `${p.first} ${p.middle} ${p.last}`,
      address: addressOf(p),
      phone: p.phone,
      since: p.since,
      credit: p.credit,
      maximum: p.credit_limit,
      discount: p.discount,
      balance: p.balance,
      data: p.credit === 'BC' ? p.data.slice(0, 200) : null,
      warehouse: addressOf(house),
      district: addressOf(dist),
      at,
    }
  }),
  orderStatus: transaction(async (db, { w, d, c, last }) => {
    const [status] = await query(
      db,
      `SELECT c.id AS customer, concat_ws(' ', first, middle, last) AS name, balance, o.id, entered_at AS at, carrier
      FROM customer c JOIN orders o ON (o.w, o.d, o.c) = (c.w, c.d, c.id) WHERE c.w = $1 AND c.d = $2 AND c.id = $3 ORDER BY o.id DESC LIMIT 1`,
      [w, d, c ?? (await customerNamed(db, w, d, last))],
    )
    status.lines = await query(
      db,
      'SELECT item, supplier, quantity, amount, delivered_at AS at FROM line WHERE w = $1 AND d = $2 AND o = $3 ORDER BY n',
      [w, d, status.id],
    )
    return status
  }, 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY'),
  delivery: transaction(async (db, { w, carrier }, at) => {
    const byDistrict = (found: QueryResultRow[]) => found.sort((a, b) => a.d - b.d)
    const oldest = byDistrict(
      await query(
        db,
        `DELETE FROM pending WHERE ctid = ANY (ARRAY(
      SELECT (SELECT ctid FROM pending WHERE w = $1 AND d = x ORDER BY o LIMIT 1 FOR UPDATE) FROM generate_series(1, 10) x)) RETURNING d, o`,
        [w],
      ),
    )
    const ds = column(oldest, 'd')
    const os = column(oldest, 'o')
    const orders = byDistrict(
      await query(
        db,
        'UPDATE orders t SET carrier = $4 FROM unnest($2::int[], $3::int[]) x (d, o) WHERE t.w = $1 AND t.d = x.d AND t.id = x.o RETURNING t.d, t.c',
        [w, ds, os, carrier],
      ),
    )
    const totals = await query(
      db,
      `WITH l AS (UPDATE line t SET delivered_at = $4 FROM unnest($2::int[], $3::int[]) x (d, o)
      WHERE t.w = $1 AND t.d = x.d AND t.o = x.o RETURNING t.d, t.amount) SELECT sum(amount) FROM l GROUP BY d ORDER BY d`,
      [w, ds, os, at],
    )
    await query(
      db,
      `UPDATE customer t SET balance = balance + x.total, deliveries = deliveries + 1
      FROM unnest($2::int[], $3::int[], $4::int[]) x (d, c, total) WHERE t.w = $1 AND t.d = x.d AND t.id = x.c`,
      [w, ds, column(orders, 'c'), column(totals, 'sum')],
    )
    return os
  }),
  async stockLevel(db, { w, d, threshold }) {
    const next = await result(db, 'SELECT next_order r FROM district WHERE w = $1 AND id = $2', [w, d])
    return result(
      db,
      `SELECT count(*) r FROM stock WHERE w = $1 AND quantity < $3
      AND item = ANY (ARRAY(SELECT item FROM line WHERE w = $1 AND d = $2 AND o >= $4 - 20 AND o < $4))`,
      [w, d, threshold, next],
    )
  },
  // See the function `transfer` in functions.sql.
  transfer: transaction(async (db, { id, source, target, cents }) => {
    const add = (account: number, amount: number) =>
      result(db, 'UPDATE account SET balance = balance + $2 WHERE id = $1 RETURNING balance r', [account, amount])
    await query(db, 'INSERT INTO entry VALUES ($1, $2, $3, $4)', [id, source, target, cents])
    if (target < source) await add(target, cents)
    const remaining = await add(source, -cents)
    if (target > source) await add(target, cents)
    return remaining
  }),
  transferAll,
  balance,
  list,
  setTeam,
}
