import { connect } from 'decree'
import { serve } from './server.js'
import { Shop } from './shop.js'

const db = await connect()
const shop = new Shop(db)
await shop.addItem('apples', 100)
await shop.addItem('pears', 50)
const end = new AbortController()
const server = serve(shop, end.signal).listen(8000, () => console.log('http://localhost:8000'))

process.once('SIGTERM', () => end.abort()).once('SIGINT', () => end.abort())
await shop
  .work(async ({ email, number }) => console.log(`order ${number}: a mail to ${email}`), end.signal)
  .catch((error) => {
    if (!end.signal.aborted) throw error
  })
server.close()
server.closeAllConnections()
await db.close({ timeoutMs: 10_000 })
