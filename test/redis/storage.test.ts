import { afterAll, beforeAll, test } from 'vitest'
import { storageTests } from '../../node/conformance/index.ts'
import { redisStorage } from '../../node/store/index.ts'
import { RedisServer } from '../support/redis-server.ts'

let server: RedisServer
beforeAll(async () => {
  server = await RedisServer.start()
})
afterAll(() => server.remove())

// This fixture has no `crash` method. Killing Redis would not simulate a power loss, because the node would simply
// reconnect and continue writing. Redis crashes are tested in loss.test.ts instead.
async function create() {
  await server.command('FLUSHALL')
  return { storage: redisStorage(server.url) }
}

for (const { name, run } of storageTests(create)) test(name, run)
