import { connect } from 'decree'
import express from 'express'
import session from 'express-session'
import { DecreeStore } from './session-store.js'

const db = await connect('127.0.0.1')
const app = express()
app.use(session({ store: new DecreeStore(db), secret: 'change this', resave: false, saveUninitialized: false }))
app.get('/', (request, response) => {
  const visitor = request.session as { visits?: number }
  visitor.visits = (visitor.visits ?? 0) + 1
  response.send(`visit ${visitor.visits}`)
})

const server = app.listen(0, 'localhost', async () => {
  const { port } = server.address() as { port: number }
  const first = await fetch(`http://localhost:${port}`)
  const cookie = first.headers.get('set-cookie')?.split(';')[0] ?? ''
  // The session is saved when the response has ended.
  const text = await first.text()
  const second = await fetch(`http://localhost:${port}`, { headers: { cookie } })
  console.log(text, await second.text())
  server.close()
  server.closeAllConnections()
  await db.close()
})
