import { Random } from '../../test/support/random.ts'
import type { Call } from './driver.ts'

// The initial rows and the inputs of the transactions. Both are deterministic, and the same for every system.

const EPOCH = 1_700_000_000_000
const SYLLABLES = ['BAR', 'OUGHT', 'ABLE', 'PRI', 'PRES', 'ESE', 'ANTI', 'CALLY', 'ATION', 'EING']
const STATUSES = ['open', 'waiting', 'closed']
const PEOPLE = 2_000
const PROJECTS = 10
/** The number of accounts. The last one is the hot account, which only receives money. */
export const ACCOUNTS = 10_000
export const OPENING_BALANCE = 1_000_000
const lastName = (n: number) => [...String(n).padStart(3, '0')].map((digit) => SYLLABLES[Number(digit)]).join('')

export interface Scale {
  readonly warehouses: number
  /** The number of items, and of stock rows per warehouse. */
  readonly items: number
  /** The number of customers, and of initial orders, per district. */
  readonly customers: number
  readonly tickets: number
}

/** The fields are in the order of the columns in schema.sql. A field that is undefined stands for NULL. */
export type Row = readonly [
  table: string,
  key: readonly (number | string)[],
  record: Readonly<Record<string, number | string | boolean | string[] | undefined>>,
]

function numbers(seed: number) {
  const random = new Random(seed)
  const int = (low: number, high: number) => low + random.below(high - low + 1)
  /** TPC-C's non-uniform distribution, NURand. */
  const nuRand = (a: number, c: number, low: number, high: number) =>
    (((int(0, a) | int(low, high)) + c) % (high - low + 1)) + low
  return { random, int, nuRand }
}

function fields() {
  const { random, int, nuRand } = numbers(1)
  const letters = Buffer.from(Array.from({ length: 1 << 18 }, () => int(97, 122)))
  const text = (low: number, high = low, at = int(0, letters.length - 501)) =>
    letters.toString('latin1', at, at + int(low, high))
  const address = () => ({
    street1: text(10, 20),
    street2: text(10, 20),
    city: text(10, 20),
    state: text(2),
    zip: `${int(1000, 9999)}11111`,
  })
  const data = () => (int(1, 10) === 1 ? `${text(9, 21)}ORIGINAL${text(9, 21)}` : text(26, 50))
  return { random, int, nuRand, text, address, data }
}

export function* ledgerRows(): Generator<Row> {
  for (let id = 1; id <= ACCOUNTS; id++) yield ['account', [id], { id, balance: OPENING_BALANCE }]
}

export function* deskRows({ tickets }: Scale): Generator<Row> {
  const { random, int, text } = fields()
  for (let id = 1; id <= PEOPLE; id++)
    yield [
      'person',
      [id],
      {
        id,
        name: `${text(4, 9)} ${text(5, 12)}`,
        email: `${text(6, 14)}@example.org`,
        team: text(5, 10),
        active: true,
      },
    ]
  for (let id = 1; id <= tickets; id++)
    yield [
      'ticket',
      [id],
      {
        id,
        project: int(1, PROJECTS),
        status: random.pick(STATUSES),
        title: text(20, 50),
        summary: text(60, 120),
        priority: int(1, 5),
        assignee: int(1, PEOPLE),
        reporter: int(1, PEOPLE),
        comments: int(0, 30),
        billable: int(0, 1) === 1,
        created: EPOCH - id,
        updated: EPOCH + int(0, 1e9),
      },
    ]
}

export function* tpccRows({ warehouses, items, customers }: Scale): Generator<Row> {
  const source = fields()
  const { int, text, address, data } = source
  for (let id = 1; id <= items; id++)
    yield ['item', [id], { id, image: int(1, 10_000), name: text(14, 24), price: int(100, 10_000), data: data() }]
  for (let w = 1; w <= warehouses; w++) {
    yield ['warehouse', [w], { id: w, name: text(6, 10), ...address(), tax: int(0, 2000), ytd: 10_000 * customers }]
    for (let item = 1; item <= items; item++)
      yield [
        'stock',
        [w, item],
        {
          w,
          item,
          quantity: int(10, 100),
          dists: SYLLABLES.map(() => text(24)),
          ytd: 0,
          orders: 0,
          remotes: 0,
          data: data(),
        },
      ]
    for (let d = 1; d <= 10; d++) {
      yield [
        'district',
        [w, d],
        {
          w,
          id: d,
          name: text(6, 10),
          ...address(),
          tax: int(0, 2000),
          ytd: 1000 * customers,
          nextOrder: customers + 1,
        },
      ]
      yield* customerRows(source, w, d, customers)
      yield* orderRows(source, w, d, customers, items)
    }
  }
}

type Fields = ReturnType<typeof fields>
const idsUpTo = (count: number) => Array.from({ length: count }, (_, index) => index + 1)

function* customerRows(
  { int, nuRand, text, address }: Fields,
  w: number,
  d: number,
  customers: number,
): Generator<Row> {
  const ids = idsUpTo(customers)
  const names = Math.min(1000, Math.ceil(customers / 3))
  for (const id of ids)
    yield [
      'customer',
      [w, d, id],
      {
        w,
        d,
        id,
        first: text(8, 16),
        middle: 'OE',
        last: lastName(id <= names ? id - 1 : nuRand(255, 41, 0, names - 1)),
        ...address(),
        phone: `${int(1e7, 1e8 - 1)}${int(1e7, 1e8 - 1)}`,
        since: EPOCH,
        credit: int(1, 10) === 1 ? 'BC' : 'GC',
        creditLimit: 5_000_000,
        discount: int(0, 5000),
        balance: -1000,
        ytdPayment: 1000,
        payments: 1,
        deliveries: 0,
        data: text(300, 500),
      },
    ]
  for (const c of ids)
    yield [
      'history',
      [w, `${text(30)}-${d}-${c}`],
      { cw: w, cd: d, c, w, d, paidAt: EPOCH, amount: 1000, data: text(12, 24) },
    ]
}

function* orderRows(
  { random, int, text }: Fields,
  w: number,
  d: number,
  customers: number,
  items: number,
): Generator<Row> {
  const orders = random.shuffled(idsUpTo(customers)).map((c, index) => ({
    w,
    d,
    id: index + 1,
    c,
    enteredAt: EPOCH,
    carrier: index < 0.7 * customers ? int(1, 10) : undefined,
    lineCount: int(5, 15),
    allLocal: true,
  }))
  for (const order of orders) yield ['order', [w, d, order.id], order]
  for (const { id: o, carrier } of orders) if (!carrier) yield ['pending', [w, d, o], { w, d, o }]
  for (const { id: o, carrier, lineCount } of orders)
    for (let n = 1; n <= lineCount; n++)
      yield [
        'line',
        [w, d, o, n],
        {
          w,
          d,
          o,
          n,
          item: int(1, items),
          supplier: w,
          deliveredAt: carrier && EPOCH,
          quantity: 5,
          amount: carrier ? 0 : int(1, 999_999),
          distInfo: text(24),
        },
      ]
}

export type Mix = 'tpcc' | 'page' | 'write' | 'read' | TransferMix

/** `hotPercent` of the transfers pay the hot account. Their ids count upwards from `firstId`. */
export interface TransferMix {
  readonly hotPercent: number
  readonly firstId: number
}

/** Returns a function that generates the next transaction. */
export function inputs(mix: Mix, scale: Scale, seed: number): () => Call {
  if (typeof mix === 'object') return transferInputs(mix, seed)
  const { random, int } = numbers(seed)
  switch (mix) {
    case 'read':
      return () => ({ name: 'balance', args: { id: int(1, ACCOUNTS) } })
    case 'tpcc':
      return tpccInputs(scale, seed)
    case 'page':
      return () => ({
        name: 'list',
        args: { project: int(1, PROJECTS), status: random.pick(STATUSES), before: EPOCH + int(2e8, 1e9) },
      })
    case 'write':
      return () => ({ name: 'setTeam', args: { id: int(1, PEOPLE), team: lastName(int(0, 999)) } })
  }
}

function transferInputs({ hotPercent, firstId }: TransferMix, seed: number): () => Call {
  const { int } = numbers(seed)
  let id = firstId
  return () => {
    const source = int(1, ACCOUNTS - 1)
    const other = 1 + ((source + int(0, ACCOUNTS - 3)) % (ACCOUNTS - 1))
    const target = int(1, 100) <= hotPercent ? ACCOUNTS : other
    return { name: 'transfer', args: { id: id++, source, target, cents: int(1, 9) } }
  }
}

function tpccInputs({ warehouses, items, customers }: Scale, seed: number): () => Call {
  const { random, int, nuRand } = numbers(seed)
  const other = (w: number) => (warehouses === 1 ? w : ((w - 1 + int(1, warehouses - 1)) % warehouses) + 1)
  const customer = () => nuRand(1023, 259, 1, customers)
  const names = Math.min(1000, Math.ceil(customers / 3))
  const who = () =>
    int(1, 100) <= 60 ? { c: null, last: lastName(nuRand(255, 121, 0, names - 1)) } : { c: customer(), last: null }
  const wanted = (w: number) => {
    const ids = new Set<number>()
    // One order in a hundred ends with an invalid item, and is rolled back.
    if (random.chance(0.01)) ids.add(items + 1)
    for (const count = int(5, 15); ids.size < count; ) ids.add(nuRand(8191, 5003, 1, items))
    return [...ids]
      .sort((a, b) => a - b)
      .map((item) => ({ item, supplier: random.chance(0.01) ? other(w) : w, quantity: int(1, 10) }))
  }
  // Drawing from a shuffled deck gives every hundred transactions exactly the standard mix.
  let deck: number[] = []
  return () => {
    if (deck.length === 0) deck = [...random.shuffled(idsUpTo(100))]
    const card = deck.pop() ?? 0
    const w = int(1, warehouses)
    const d = int(1, 10)
    if (card <= 4) return { name: 'orderStatus', args: { w, d, ...who() } }
    if (card <= 8) return { name: 'delivery', args: { w, carrier: int(1, 10) } }
    if (card <= 12) return { name: 'stockLevel', args: { w, d, threshold: int(10, 20) } }
    if (card <= 57) return { name: 'newOrder', args: { w, d, c: customer(), wanted: wanted(w) } }
    const [cw, cd] = random.chance(0.85) ? [w, d] : [other(w), int(1, 10)]
    return { name: 'payment', args: { w, d, cw, cd, ...who(), amount: int(100, 500_000) } }
  }
}
