import { onTestFinished } from 'vitest'
import { modulesInProcess } from '../../client/admin/modules/transports.ts'
import { connectSession } from '../../client/connect.ts'
import { openOwned } from '../../client/in-process/channel.ts'
import { dialEngine } from '../../client/in-process/postgres-engine.ts'
import { type EngineOptions, PostgresEngine } from '../../node/postgres/index.ts'

/** Opens a store like `connectPostgres`, but also returns its engine. Closes the store when the test finishes. */
export async function openStore(options: EngineOptions) {
  const engine = await PostgresEngine.open(options)
  const db = await clientOf(engine, 30_000)
  onTestFinished(() => db.close())
  return { engine, db }
}

/** Connects to an engine, which stops when the connection is closed. */
export function clientOf(engine: PostgresEngine, timeoutMs?: number) {
  const options = { servers: 'postgres', timeoutMs }
  const dial = dialEngine(engine)
  const modules = modulesInProcess(
    (request) => engine.manageModules(request),
    async (_, act) => {
      const session = await connectSession(options, undefined, dial)
      return act(session).finally(() => session.close())
    },
  )
  return openOwned(options, dial, modules, () => engine.stop())
}
