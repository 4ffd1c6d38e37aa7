#!/usr/bin/env node
import Fastify from 'fastify'

// An HTTP server that responds to every request with the text passed on its command line. Prints its port, and exits
// when stdin closes.

const [, , text] = process.argv
const app = Fastify()
app.all('/*', (_request, reply) => {
  reply.type('application/json').send(text)
})
const url = await app.listen({ host: '127.0.0.1', port: 0 })
process.stdout.write(`${new URL(url).port}\n`)
process.stdin.on('end', () => process.exit(0)).resume()
