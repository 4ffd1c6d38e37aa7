import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { openLocal } from 'decree/local'
import { expect, onTestFinished, test, vi } from 'vitest'
import { LedgerAbort, ledgerClient, type Payment, type Posting, type Request, type Terms } from './ledger.gen.js'
import { Model, sum } from './model.js'

vi.setConfig({ testTimeout: 120_000 })

const SEED = process.env.SEED ?? '1'
const DAY_MS = 86_400_000n
const terms = (currency: string, overdraft = 0n, feeRate = 0n): Terms => ({ currency, overdraft, feeRate })
const CUSTOMERS = {
  bank: terms('EUR', 50_000n),
  ann: terms('EUR', 500n),
  shop: terms('EUR', 0n, 9_000_000n),
  agent: terms('EUR', 0n, 500_000_000n),
  ben: terms('USD', 0n, 25_000_000n),
  cy: terms('USD', 2_000n),
  dee: terms('JPY'),
}
const HOUSE = {
  'fees:EUR': terms('EUR'),
  'fees:USD': terms('USD'),
  'fees:JPY': terms('JPY'),
  'fx:EUR': terms('EUR'),
  'fx:USD': terms('USD', 3_000n),
  'fx:JPY': terms('JPY', 3_000n),
}

async function start() {
  const db = await openLocal()
  onTestFinished(() => db.close())
  await db.modules.deploy(await readFile(new URL('ledger.decree', import.meta.url), 'utf8'))
  const ledger = ledgerClient(db, { stored: true })
  const model = new Model()
  for (const [id, terms] of Object.entries({ ...CUSTOMERS, ...HOUSE })) {
    await ledger.openAccount({ id, terms })
    model.accounts.set(id, terms)
  }
  const setRate = (base: string, quote: string, billionths: bigint) => {
    model.rates.set(`${base}/${quote}`, billionths)
    return ledger.setRate({ base, quote, billionths })
  }
  await setRate('EUR', 'USD', 1_087_654_321n)
  await setRate('USD', 'EUR', 912_345_678n)
  return { ledger, model, setRate }
}

/** Resolves with the payment, or with the code of the abort. */
function outcomeOf(call: Promise<Payment>): Promise<Payment | string | undefined> {
  return call.catch((error) => (error instanceof LedgerAbort ? error.code : Promise.reject(error)))
}

test('a fee and a conversion are exact, and a repeat pays nothing', async () => {
  const { ledger } = await start()
  const request = { id: 'a', at: BigInt(Date.now()), source: 'bank', target: 'shop', amount: 1_500n }
  const paid = await ledger.transfer({ request })
  expect(paid.settlement).toEqual({ debited: 1_500n, fee: 14n, credited: 1_486n })
  expect(await ledger.transfer({ request })).toEqual(paid)
  expect(await ledger.balance({ id: 'shop' })).toEqual({ posted: 1_486n, held: 0n })
  const converted = await ledger.transfer({ request: { ...request, id: 'b', target: 'ben' } })
  expect(converted.settlement).toEqual({ debited: 1_500n, fee: 38n, credited: 1_590n })
})

test(`random operations match the model, and neither create nor lose money (seed ${SEED})`, async () => {
  const { ledger, model, setRate } = await start()
  let draws = 0
  const below = (bound: number) => createHash('sha256').update(`${SEED}/${draws++}`).digest().readUInt32BE() % bound
  const pick = <T>(items: readonly T[]) => items[below(items.length)] as T
  const rarely = <T>(rare: readonly T[], usual: T) => (below(15) === 0 ? pick(rare) : usual)
  const sent: Request[] = []
  const holds = ['none']
  const nextRequest = (): Request => {
    if (sent.length > 0 && below(5) === 0) return { ...pick(sent), ...(below(3) === 0 && { amount: 7n }) }
    const request = {
      id: `p${sent.length}`,
      at: BigInt(Date.now()) + rarely([-31n, -29n, 1n], 0n) * DAY_MS,
      source: rarely(['nobody'], pick(Object.keys(CUSTOMERS))),
      target: rarely(['nobody'], pick(Object.keys(CUSTOMERS))),
      amount: rarely([0n, -5n, 10n ** 12n, 10n ** 12n + 1n], BigInt(1 + below(pick([10, 2_000])))),
    }
    sent.push(request)
    return request
  }
  const seen = new Set<string>()
  const compare = async (call: Promise<Payment>, expected: Payment | string) => {
    expect(await outcomeOf(call)).toEqual(expected)
    seen.add(typeof expected === 'string' ? expected : (expected.reason ?? expected.status))
  }
  const transfer = () => {
    const request = nextRequest()
    return compare(ledger.transfer({ request }), model.submit(request))
  }
  const transferAll = async () => {
    const requests = Array.from({ length: below(8) }, nextRequest)
    const expected = requests.map((request) => model.submit(request))
    expect(
      (await ledger.transferAll({ requests })).map((item) =>
        item.outcome === 'recorded' ? item.payment : item.reason,
      ),
    ).toEqual(expected)
  }
  const hold = async () => {
    const request = nextRequest()
    const holdMs = below(8) === 0 ? 1n : DAY_MS
    await compare(ledger.hold({ request, holdMs }), model.submit(request, holdMs))
    const held = model.payments.get(request.id)
    if (held?.status !== 'held') return
    holds.push(held.id)
    if (held.holdMs !== 1n) return
    const expired = model.save({ ...held, status: 'expired' })
    await vi.waitFor(() => compare(ledger.lookUp({ id: held.id }), expired), 30_000)
  }
  const nextId = () => rarely(['p0', 'p1', 'none'], pick(holds.slice(-3)))
  const capture = () => {
    const id = nextId()
    const held = model.payments.get(id)?.amount ?? 1n
    const amount = pick([held, held / 2n, held + 1n])
    return compare(ledger.capture({ id, amount }), model.capture(id, amount))
  }
  const release = () => {
    const id = nextId()
    return compare(ledger.release({ id }), model.release(id))
  }
  const changeRate = () => setRate(pick(['EUR', 'USD']), 'JPY', BigInt(1 + below(2_000_000_000)))
  const operations = [transfer, transfer, transferAll, hold, hold, capture, release]
  for (let step = 0; step < 1_000; step++) await rarely<() => Promise<unknown>>([changeRate], pick(operations))()

  const all: Posting[] = []
  for (const [id, { overdraft }] of model.accounts) {
    const { posted, held } = await ledger.balance({ id })
    expect({ posted, held }).toEqual(model.balance(id))
    expect(posted - held).toBeGreaterThanOrEqual(-overdraft)
    const lines: Posting[] = []
    let cursor: string | null | undefined
    do {
      const page = await ledger.statement({ id, cursor })
      lines.push(...page.items)
      cursor = page.next
    } while (cursor)
    const expected = model.postings.filter(({ account }) => account === id).reverse()
    expect(lines.map(({ payment, amount }) => ({ account: id, payment, amount }))).toEqual(expected)
    expect(lines.map(({ balance }) => balance)).toEqual(lines.map((_, index) => sum(lines.slice(index))))
    all.push(...lines)
  }
  for (const currency of ['EUR', 'USD', 'JPY']) expect(sum(all.filter((line) => line.currency === currency))).toBe(0n)
  const common = ['posted', 'held', 'released', 'expired', 'insufficient_funds', 'no_rate', 'id_reused', 'not_held']
  expect([...seen]).toEqual(expect.arrayContaining([...common, 'time_out_of_range']))
})
