import { afterAll, beforeAll, test } from 'vitest'
import { storageTests } from '../../node/conformance/index.ts'
import { redisStorage } from '../../node/store/index.ts'
import { RedisServer } from '../support/redis-server.ts'

let server: RedisServer
beforeAll(async () => {
  server = await RedisServer.start()
})
afterAll(() => server.remove())

// This fixture cannot simulate a crash, because the node survives a Redis restart and would have to be stopped as well.
// The crash tests are in loss.test.ts.
async function create() {
  await server.command('FLUSHALL')
  return { storage: redisStorage(server.url) }
}

for (const { name, run } of storageTests(create)) test(name, run)
