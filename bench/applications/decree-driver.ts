import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as Library from '../../client/index.ts'
import { ACCOUNTS } from './data.ts'
import type { District, Driver, Ledger, Name, Transfer } from './driver.ts'

/** `directory` contains the generated clients, and the checkout under test as the package `decree`. */
export async function openDecree(
  servers: readonly string[],
  directory: string,
): Promise<Driver & { db: Library.Database; key: typeof Library.key }> {
  const load = (file: string) => import(pathToFileURL(join(directory, file)).href)
  const library: typeof Library = await load('node_modules/decree/dist/package/index.js')
  const { tpccClient, TpccAbort } = await load('tpcc.mjs')
  const { deskClient } = await load('desk.mjs')
  const { ledgerClient } = await load('ledger.mjs')
  const db = await library.connect({ servers, timeoutMs: 60_000, callTimeoutMs: 60_000 })
  const programs: Record<Name, (args: object) => Promise<unknown>> = {
    ...tpccClient(db),
    ...deskClient(db),
    ...ledgerClient(db, { stored: true }),
  }
  return {
    db,
    key: library.key,
    call: ({ name, args }) =>
      programs[name](args).catch((error) => {
        if (error instanceof TpccAbort && error.code === 'invalid_item') return null
        throw error
      }),
    districts: () => readDistricts(library, db),
    ledger: () => readLedger(db),
  }
}

async function readLedger(db: Library.Database): Promise<Ledger> {
  const ledger = { balances: 0, entries: 0, hotBalance: 0, paidToHot: 0 }
  for await (const { value } of db.scan<{ id: number; balance: number }>('account/')) {
    ledger.balances += value.balance
    if (value.id === ACCOUNTS) ledger.hotBalance = value.balance
  }
  for await (const { value } of db.scan<Omit<Transfer, 'id'>>('entry/')) {
    ledger.entries += 1
    if (value.target === ACCOUNTS) ledger.paidToHot += value.cents
  }
  return ledger
}

async function readDistricts({ key, keyPrefix }: typeof Library, db: Library.Database): Promise<readonly District[]> {
  async function records<Field extends string>(prefix: string) {
    const found: Record<Field, number>[] = []
    for await (const { value } of db.scan(prefix)) found.push(value as Record<Field, number>)
    return found
  }
  const districts: District[] = []
  for (const { w, id, ytd, nextOrder } of await records<'w' | 'id' | 'ytd' | 'nextOrder'>('district/')) {
    const orders = await records<'id' | 'lineCount'>(keyPrefix('order', w, id))
    districts.push({
      w,
      ytd,
      nextOrder,
      warehouseYtd: ((await db.get(key('warehouse', w))) as { ytd: number }).ytd,
      newestOrder: orders.at(-1)?.id ?? 0,
      pending: (await records<'o'>(keyPrefix('pending', w, id))).map(({ o }) => o),
      listedLines: orders.reduce((sum, { lineCount }) => sum + lineCount, 0),
      storedLines: await db.count(keyPrefix('line', w, id)),
    })
  }
  return districts
}
