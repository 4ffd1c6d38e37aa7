import { type EngineOptions, InProcessServer, PostgresEngine, PostgresRejection } from '../../node/postgres/index.ts'
import { disableFastApiCalls } from '../../proto/util/platform.ts'
import { DecreeError } from '../errors.ts'
import type { Dial } from '../session/channel.ts'
import { localChannel } from './channel.ts'

/** Opens a PostgreSQL-backed store for clients in this process. Throws a DecreeError if the store cannot be opened. */
export async function openEngine(options: EngineOptions): Promise<PostgresEngine> {
  disableFastApiCalls()
  try {
    return await PostgresEngine.open(options)
  } catch (error) {
    if (!(error instanceof PostgresRejection)) throw error
    throw new DecreeError(error.code, error.message, { cause: error })
  }
}

/** Returns a transport to an in-process engine. */
export function dialEngine(engine: PostgresEngine): Dial {
  const server = new InProcessServer(engine)
  return (address) => localChannel(address, () => server)
}
