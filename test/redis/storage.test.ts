import { afterAll, beforeAll, test } from 'vitest'
import { storageTests } from '../../node/conformance/index.ts'
import { redisStorage } from '../../node/store/index.ts'
import { RedisServer } from '../support/redis-server.ts'

let server: RedisServer
beforeAll(async () => {
  server = await RedisServer.start()
})
afterAll(() => server.remove())

// This fixture cannot simulate crashes, so the crash tests are in loss.test.ts. Restarting Redis would not be enough,
// because the node survives that. A crash test has to stop the node too.
async function create() {
  await server.command('FLUSHALL')
  return { storage: redisStorage(server.url) }
}

for (const { name, run } of storageTests(create)) test(name, run)
