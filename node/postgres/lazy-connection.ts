import type { Connector } from './connector.ts'
import type { OrderedConnection } from './ordering.ts'

/**
 * Manages a database connection that is opened on demand and reopened when it becomes unusable. Not safe for concurrent
 * use.
 */
export function lazyConnection(connector: Connector, mayWrite: boolean, connection: OrderedConnection | null = null) {
  let held = connection
  const close = async (): Promise<void> => {
    const closed = held
    held = null
    await closed?.close()
  }
  return {
    /** The connection, if there is one. */
    held: (): OrderedConnection | null => held,
    /**
     * Returns a usable connection. Call this before each transaction. Throws the same errors as `Connector.connect`.
     */
    get: async (): Promise<OrderedConnection> => {
      // Never reuse a connection to a read-only server, because a failover may be in progress. By reconnecting every
      // time, we reach the new primary as soon as the database address points to it.
      if (held?.isUsable && held.acceptsWrites) return held
      void close()
      held = await connector.connect(mayWrite)
      return held
    },
    keepAlive: (): void => held?.keepAlive(),
    /** Closes the connection in the background, since closing a broken connection is slow. */
    drop: (): void => void close(),
    close,
  }
}
