import { isDeepStrictEqual } from 'node:util'
import type { Payment, Request, Settlement, Terms } from './ledger.gen.js'

const SCALE = 1_000_000_000n
const DAY_MS = 86_400_000

type Posting = { readonly account: string; readonly payment: string; readonly amount: bigint }

/** The ledger's rules. A method returns the payment, or the code with which the program aborts. */
export class Model {
  readonly accounts = new Map<string, Terms>()
  readonly rates = new Map<string, bigint>()
  readonly payments = new Map<string, Payment>()
  readonly postings: Posting[] = []

  balance(id: string): { posted: bigint; held: bigint } {
    const holds = [...this.payments.values()].filter(({ source, status }) => source === id && status === 'held')
    return { posted: sum(this.postings.filter(({ account }) => account === id)), held: sum(holds) }
  }

  submit(request: Request, holdMs: bigint | null = null): Payment | string {
    const known = this.payments.get(request.id)
    if (known) {
      const { id, at, source, target, amount } = known
      const isSame = isDeepStrictEqual({ id, at, source, target, amount }, request) && (known.holdMs ?? null) === holdMs
      return isSame ? known : 'id_reused'
    }
    if (request.at < Date.now() - 30 * DAY_MS || request.at > Date.now() + 300_000) return 'time_out_of_range'
    if (request.amount < 1n || request.amount > 10n ** 12n) return 'invalid_amount'
    if (request.source === request.target) return 'same_account'
    const decline = (reason: string) => this.save({ ...request, holdMs, status: 'declined', reason })
    if (!this.accounts.has(request.source) || !this.accounts.has(request.target)) return decline('unknown_account')
    if (holdMs !== null) {
      if (this.available(request.source) < request.amount) return decline('insufficient_funds')
      return this.save({ ...request, holdMs, status: 'held' })
    }
    const settlement = this.settle(request, request.amount, 0n)
    return typeof settlement === 'string'
      ? decline(settlement)
      : this.save({ ...request, status: 'posted', settlement })
  }

  capture(id: string, amount: bigint): Payment | string {
    const held = this.payments.get(id)
    if (!held) return 'unknown_payment'
    if (held.holdMs && held.settlement?.debited === amount) return held
    if (amount < 1n || amount > held.amount) return 'invalid_amount'
    if (held.status !== 'held') return 'not_held'
    const settlement = this.settle(held, amount, held.amount)
    return typeof settlement === 'string' ? settlement : this.save({ ...held, status: 'posted', settlement })
  }

  release(id: string): Payment | string {
    const held = this.payments.get(id)
    if (!held) return 'unknown_payment'
    if (held.status === 'released' || held.status === 'expired') return held
    return held.status === 'held' ? this.save({ ...held, status: 'released' }) : 'not_held'
  }

  save(payment: Payment): Payment {
    this.payments.set(payment.id, payment)
    return payment
  }

  private available(id: string): bigint {
    const { posted, held } = this.balance(id)
    return posted - held + this.terms(id).overdraft
  }

  /** Unlike the module, checks everything before it posts. The source must not be a `fees:` or `fx:` account. */
  private settle({ id, source, target }: Request, debited: bigint, freed: bigint): Settlement | string {
    const base = this.terms(source).currency
    const { currency: quote, feeRate } = this.terms(target)
    const whole = (debited * feeRate) / SCALE
    const rest = (debited * feeRate) % SCALE
    const fee = 2n * rest > SCALE || (2n * rest === SCALE && whole % 2n === 1n) ? whole + 1n : whole
    const funds = this.available(source) + freed
    const rate = base === quote ? SCALE : this.rates.get(`${base}/${quote}`)
    if (rate === undefined) return funds < fee ? 'insufficient_funds' : 'no_rate'
    const credited = ((debited - fee) * rate) / SCALE
    if (funds < debited || (base !== quote && this.available(`fx:${quote}`) < credited)) return 'insufficient_funds'
    const move = (debit: string, credit: string, amount: bigint) => {
      if (amount === 0n) return
      this.postings.push({ account: debit, payment: id, amount: -amount }, { account: credit, payment: id, amount })
    }
    move(source, `fees:${base}`, fee)
    move(source, base === quote ? target : `fx:${base}`, debited - fee)
    if (base !== quote) move(`fx:${quote}`, target, credited)
    return { debited, fee, credited }
  }

  private terms(id: string): Terms {
    const terms = this.accounts.get(id)
    if (!terms) throw new Error(`the model has no account ${id}`)
    return terms
  }
}

export function sum(items: readonly { readonly amount: bigint }[]): bigint {
  return items.reduce((total, { amount }) => total + amount, 0n)
}
