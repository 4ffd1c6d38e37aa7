import { afterAll, beforeAll, test } from 'vitest'
import { storageTests } from '../../node/conformance/index.ts'
import { redisStorage } from '../../node/store/index.ts'
import { RedisServer } from '../support/redis-server.ts'

let server: RedisServer
beforeAll(async () => {
  server = await RedisServer.start()
})
afterAll(() => server.remove())

// Crashes are tested in loss.test.ts: a node survives a restart of its Redis, so a crash would have to stop the node
// too.
async function create() {
  await server.command('FLUSHALL')
  return { storage: redisStorage(server.url) }
}

for (const { name, run } of storageTests(create)) test(name, run)
