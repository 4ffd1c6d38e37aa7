import { randomBytes } from 'node:crypto'
import type { createClient } from '@redis/client'
import { reasonOf } from '../../../proto/util/reason.ts'
import { StoreError } from '../errors.ts'

/** Timeouts for connecting to Redis and for each call, in ms. A connection that times out is abandoned. */
const CONNECT_MS_MAX = 5_000
const REPLY_MS_MAX = 10_000

/** Prefix of the client name under which a node connects to Redis. The node's random token follows the prefix. */
export const CLIENT_NAME_PREFIX = 'decree-node-'

/** A Redis reply. Bulk strings are returned as buffers. */
export type Reply = Buffer | string | number | null | readonly Reply[]

/** Redis is unreachable or temporarily unavailable. The call may or may not have taken effect. */
export class Unavailable extends Error {
  override readonly name = 'Unavailable'
  /** Whether the connection is lost. */
  readonly isLost: boolean

  constructor(message: string, isLost: boolean) {
    super(message)
    this.isLost = isLost
  }
}

/** Redis answered with an error, which begins with a code such as `NOPERM`. */
export class Refused extends Error {
  override readonly name = 'Refused'
}

/**
 * Transient errors: Redis is loading its files, is out of memory or disk space, is running a long script, or has too
 * many clients.
 */
const TRANSIENT_ERRORS = /^(LOADING|OOM|MISCONF|BUSY|ERR max number of clients)\b/

/** Converts a Redis error to a StoreError. Other errors are returned unchanged. */
export function toStoreError(place: string, thrown: unknown): unknown {
  if (!(thrown instanceof Unavailable || thrown instanceof Refused)) return thrown
  return new StoreError('unusable', `${place} cannot be used: ${thrown.message}.`, thrown)
}

/** One connection to Redis. It never reconnects. Calls are answered in order. */
export interface Connection {
  /** The display name of the Redis instance, e.g. "Redis at localhost:6379". */
  readonly place: string
  /** A random token that identifies the node. The node stores it in Redis to claim ownership of the data. */
  readonly token: string
  /** Whether the connection is still open, as far as we know. */
  readonly isOpen: boolean
  /** Resolves when the connection breaks or Redis closes it. */
  readonly lost: Promise<void>
  /** Sends a command and returns its reply. On failure, rejects with `Unavailable` or `Refused`. */
  call(...command: readonly (string | Buffer)[]): Promise<Reply>
  close(): void
}

/** Returns a display name for the Redis instance at `url`. The name never includes the password. */
export function placeOf(url: string): string {
  const { hostname, port } = new URL(url)
  return `Redis at ${hostname}:${port === '' ? 6379 : port}`
}

export function newToken(): string {
  return randomBytes(12).toString('hex')
}

/**
 * Connects to a `redis://` or `rediss://` URL. `token` identifies the node and stays the same across reconnects.
 * `password` is used if the URL contains no password.
 *
 * Rejects with `Unavailable` if Redis is unreachable or reports a transient error. Rejects with a StoreError `unusable`
 * for a permanent problem, such as a wrong password or a missing client library.
 */
export async function connect(url: string, token: string, password = process.env.REDISCLI_AUTH): Promise<Connection> {
  const place = placeOf(url)
  const { create, bytes, ErrorReply } = await load()
  const client = create({
    ...(password ? { password } : {}),
    url,
    name: `${CLIENT_NAME_PREFIX}${token}`,
    // Use RESP2, because RESP3 would subscribe the client to maintenance notifications that we do not need.
    RESP: 2,
    maintNotifications: 'disabled',
    disableClientInfo: true,
    disableOfflineQueue: true,
    commandOptions: { typeMapping: bytes },
    socket: { connectTimeout: CONNECT_MS_MAX, reconnectStrategy: false },
  })
  // Always listen for errors, because an unhandled `error` event would crash the process. Pending calls report the
  // failure separately, by rejecting.
  const lost = new Promise<void>((resolve) => {
    client.on('error', () => resolve())
  })
  const within = async <T>(msMax: number, response: Promise<T>): Promise<T> => {
    let isOverdue = false
    const timer = setTimeout(() => {
      isOverdue = true
      client.destroy()
    }, msMax)
    try {
      return await response
    } catch (thrown) {
      throw isOverdue ? new Error('it is not responding') : thrown
    } finally {
      clearTimeout(timer)
    }
  }
  try {
    // Apply our own timeout. `connectTimeout` only covers the TCP handshake, which the operating system completes even
    // if Redis is hung.
    await within(CONNECT_MS_MAX, client.connect())
  } catch (thrown) {
    client.destroy()
    const message = describeError(thrown)
    if (!(thrown instanceof ErrorReply)) throw new Unavailable(`no connection (${message})`, true)
    if (TRANSIENT_ERRORS.test(message)) throw new Unavailable(message, true)
    // REDISCLI_AUTH may have been set for some other Redis server. If this one needs no password, retry without it.
    if (password && /without any password configured/.test(message)) return connect(url, token, '')
    throw new StoreError('unusable', `${place} refuses the connection: ${message}.`, thrown)
  }
  return {
    place,
    token,
    get isOpen() {
      return client.isReady
    },
    lost,
    call: async (...command) => {
      try {
        return (await within(REPLY_MS_MAX, client.sendCommand(command))) as Reply
      } catch (thrown) {
        const message = describeError(thrown)
        if (!(thrown instanceof ErrorReply)) throw new Unavailable(message, true)
        throw TRANSIENT_ERRORS.test(message) ? new Unavailable(message, false) : new Refused(message)
      }
    },
    close: () => client.destroy(),
  }
}

/** Returns the error message without its final full stop, so that it can be embedded in a sentence. */
function describeError(thrown: unknown): string {
  return reasonOf(thrown).replace(/\.$/, '')
}

interface Library {
  readonly create: typeof createClient
  /** Makes the client return strings as bytes. */
  readonly bytes: Readonly<Record<number, BufferConstructor>>
  readonly ErrorReply: new (message?: string) => Error
}

/** Imports the Redis client library on demand. It is an optional dependency that only Redis-backed nodes need. */
async function load(): Promise<Library> {
  try {
    const { createClient: create, RESP_TYPES, ErrorReply } = await import('@redis/client')
    return { create, bytes: { [RESP_TYPES.BLOB_STRING]: Buffer }, ErrorReply }
  } catch (thrown) {
    const message = 'a store in Redis needs the package @redis/client: npm install @redis/client.'
    throw new StoreError('unusable', message, thrown)
  }
}
