import { connect } from '../connect.ts'
import type { Database } from '../database.ts'
import { DecreeError } from '../errors.ts'
import { type Behaviour, FakeServer } from './fake-server.ts'

const open: { close(): unknown }[] = []

/** Closes everything that `serve` and `join` have opened. Call it after each test. */
export async function closeAll(): Promise<void> {
  for (const resource of open.splice(0).reverse()) await resource.close()
}

export async function serve(behave?: Behaviour, address?: string): Promise<FakeServer> {
  const server = await FakeServer.start(behave, address)
  open.push({ close: () => server.stop() })
  return server
}

export async function join(...servers: (FakeServer | string)[]): Promise<Database> {
  const db = await connect({ servers: servers.map((server) => (typeof server === 'string' ? server : server.address)) })
  open.push(db)
  return db
}

/** Expects the promise to reject with a DecreeError, and returns that error. */
export async function failure(promise: Promise<unknown>): Promise<DecreeError> {
  const error = await promise.then(
    () => {
      throw new Error('expected the promise to reject')
    },
    (thrown: unknown) => thrown,
  )
  if (error instanceof DecreeError) return error
  throw error
}
