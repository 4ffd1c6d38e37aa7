import { connect } from 'decree'
import { serve } from './server.js'
import { Shop } from './shop.js'

const db = await connect()
const shop = new Shop(db)
await shop.addItem('apples', 100)
await shop.addItem('pears', 50)
await shop.scheduleReport()
const end = new AbortController()
const server = serve(shop, end.signal).listen(8000, () => console.log('http://localhost:8000'))

process.once('SIGTERM', () => end.abort()).once('SIGINT', () => end.abort())
await shop.work(async ({ task: { kind, order }, day }) => {
  if (kind === 'report') console.log(`the report of ${day}: a mail to the owner`)
  else console.log(`order ${order?.number}: a mail to ${order?.email}`)
}, end.signal)
server.close()
server.closeAllConnections()
await db.close({ timeoutMs: 10_000 })
