import type { InProcessServer } from '../../node/runtime/local.ts'
import { createMigrator, type Migrator } from '../admin/migration/migrate.ts'
import type { AdminModules } from '../admin/modules/modules.ts'
import { type ConnectOptions, connectSession } from '../connect.ts'
import { Database } from '../database.ts'
import { DecreeError } from '../errors.ts'
import type { Channel, Dial, FrameStream, FrameStreamEvents } from '../session/channel.ts'
import { greetingOf, statusToEnding } from '../session/grpc.ts'

/**
 * Connects a client to a server that runs in the same process. The server is either a node or a `PostgresEngine`.
 * `find` returns the server, or a string that explains why the server is unavailable.
 */
export function localChannel(address: string, find: () => InProcessServer | string, token?: string): Channel {
  const connect = <Frame>(
    events: Pick<FrameStreamEvents, 'ended'>,
    open: (server: InProcessServer) => { send(frame: Frame): void; cancel(): void },
  ): FrameStream<Frame> => {
    const server = find()
    if (typeof server !== 'string') {
      const call = open(server)
      return { write: (frame) => call.send(frame), cancel: () => call.cancel() }
    }
    const error = new DecreeError('unreachable', `${address} cannot be reached: ${server}`)
    setImmediate(() => events.ended({ error, fatal: false, arrived: false }))
    return { write: () => {}, cancel: () => {} }
  }
  return {
    open: (events) =>
      connect(events, (server) =>
        server.open({
          token,
          taken: (headers) => events.onAccepted(greetingOf(headers)),
          received: (frame) => events.received(frame),
          ended: (why) => events.ended(statusToEnding(address, why ?? undefined)),
        }),
      ),
    watch: (events) =>
      connect(events, (server) =>
        server.watch({
          token,
          taken: () => {},
          received: (response) => events.received(response),
          ended: (why) => events.ended(statusToEnding(address, why ?? undefined)),
        }),
      ),
    close: () => {},
  }
}

/** A database whose store runs in this process. Unlike a plain `Database`, it can also deploy modules and migrate data. */
export interface EmbeddedDatabase extends Database, Migrator {
  readonly modules: AdminModules
}

/**
 * Connects a `Database` to a store that was started just for that `Database`. `close` must shut down the store. It is
 * called when the `Database` is closed, or if connecting fails.
 */
export async function openOwned(
  options: ConnectOptions,
  dial: Dial,
  modules: AdminModules,
  close: () => Promise<void>,
): Promise<Database & Migrator & { readonly modules: AdminModules }> {
  try {
    const session = await connectSession(options, undefined, dial)
    const migrate = createMigrator((_, act) => act(session), modules)
    return Object.assign(new Database(session, close, options), { migrate, modules })
  } catch (error) {
    await close()
    throw error
  }
}
