import { onTestFinished } from 'vitest'
import { openOwned } from '../../client/in-process/channel.ts'
import { dialEngine } from '../../client/postgres-engine.ts'
import { type EngineOptions, PostgresEngine } from '../../node/postgres/index.ts'

/** Opens a store like `connectPostgres`, but also returns its engine. Closes the store when the test finishes. */
export async function openStore(options: EngineOptions) {
  const engine = await PostgresEngine.open(options)
  const db = await openOwned({ servers: 'postgres', timeoutMs: 30_000 }, dialEngine(engine), () => engine.stop())
  onTestFinished(() => db.close())
  return { engine, db }
}
