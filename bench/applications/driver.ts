import { join } from 'node:path'
import { projectRoot } from '../../test/support/commands.ts'

/** A customer is identified by number or by last name. */
type Customer = { c: number | null; last: string | null }

export type Transfer = { id: number; source: number; target: number; cents: number }

/** The arguments of each transaction. As in TPC-C, `w` is a warehouse, `d` a district and `c` a customer. */
export interface Arguments {
  newOrder: { w: number; d: number; c: number; wanted: { item: number; supplier: number; quantity: number }[] }
  payment: { w: number; d: number; cw: number; cd: number; amount: number } & Customer
  orderStatus: { w: number; d: number } & Customer
  delivery: { w: number; carrier: number }
  stockLevel: { w: number; d: number; threshold: number }
  list: { project: number; status: string; before: number }
  setTeam: { id: number; team: string }
  transfer: Transfer
  transferAll: { transfers: Transfer[] }
  balance: { id: number }
}

export type Name = keyof Arguments
export type Call<N extends Name = Name> = { [Each in N]: { readonly name: Each; readonly args: Arguments[Each] } }[N]

/** What TPC-C's consistency conditions need to know about a district. */
export interface District {
  readonly w: number
  /** The payments of the year to date, of the district and of its warehouse. */
  readonly ytd: number
  readonly warehouseYtd: number
  readonly nextOrder: number
  readonly newestOrder: number
  /** The numbers of the undelivered orders, in ascending order. */
  readonly pending: readonly number[]
  /** The sum of the orders' line counts. */
  readonly listedLines: number
  readonly storedLines: number
}

/** The totals of a ledger. `hot` is the account that contended transfers pay. */
export interface Ledger {
  readonly balances: number
  readonly entries: number
  readonly hotBalance: number
  /** The sum of the entries that pay the hot account. */
  readonly paidToHot: number
}

/** An application's connection to a database. */
export interface Driver {
  /** Runs a transaction, and returns its result. Returns null for an order with an invalid item. */
  call(call: Call): Promise<unknown>
  districts(): Promise<readonly District[]>
  ledger(): Promise<Ledger>
  /** Sets the size of the connection pool, if the driver has one. */
  resize?(connections: number): Promise<void>
}

/** Returns the path of a module, an SQL file or a C file. The build does not copy these files to `dist`. */
export function sourcePath(name: string): string {
  return join(projectRoot(), 'bench/applications', name)
}
