import { afterAll, beforeAll, test } from 'vitest'
import { storageTests } from '../../node/conformance/index.ts'
import { redisStorage } from '../../node/store/index.ts'
import { RedisServer } from '../support/redis-server.ts'

let server: RedisServer
beforeAll(async () => {
  server = await RedisServer.start()
})
afterAll(() => server.remove())

// This fixture cannot simulate crashes. A node survives a Redis restart, so a crash test has to stop the node as well.
// Those tests are in loss.test.ts.
async function create() {
  await server.command('FLUSHALL')
  return { storage: redisStorage(server.url) }
}

for (const { name, run } of storageTests(create)) test(name, run)
