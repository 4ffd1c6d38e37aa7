import { connect } from 'decree'
import { invoicesClient } from './invoices.gen.js'

await using db = await connect('127.0.0.1')
const invoices = invoicesClient(db, { stored: true })
await db.put('invoices/credit/ann', 100)
await db.put('invoices/invoice/a', { customer: 'ann', cents: 'ten', state: 'open' })
await db.put('invoices/invoice/b', { customer: 'ann', cents: 30, state: 'open' })

let cursor: string | null = null
do {
  const { ids, next } = await invoices.listOpen({ cursor })
  await Promise.all(ids.map((id) => invoices.settle({ id }).catch(({ code }) => console.log('skipped', id, code))))
  cursor = next ?? null
} while (cursor !== null)
console.log('credit:', await db.get('invoices/credit/ann'))
