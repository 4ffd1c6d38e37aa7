// Stores of both engines with numbered keys, for the tests of migrations and dry runs.
import { afterAll, beforeAll, describe, onTestFinished } from 'vitest'
import { type EmbeddedDatabase, openLocal } from '../../client/local.ts'
import { connectPostgres } from '../../client/postgres.ts'
import { PostgresServer } from '../support/postgres-server.ts'

export const migration = (body: string) => `module m;\nexport program up(k: string, v: any) {\n${body}\n}`
export const TIMES_100 = migration('put k v * 100 ttl keep;')
export const DRY = { dryRun: true } as const

export const sumOf = async (db: EmbeddedDatabase) => (await db.run('return sum([e[1] for e in scan "n/"]);')).value

/** Opens a store with the keys `n/100`, `n/101` and so on. */
type Filled = (count: number, value?: string | number) => Promise<EmbeddedDatabase>

/** Defines the same tests for an embedded store and for PostgreSQL. */
export function describeStores(define: (engine: string, filled: Filled) => void): void {
  let postgres: PostgresServer
  let schemas = 0
  beforeAll(async () => {
    postgres = await PostgresServer.start()
  })
  afterAll(() => postgres.stop())

  describe.each([
    ['an embedded store', () => openLocal()],
    ['PostgreSQL', () => connectPostgres(postgres.url(), { schema: `s${++schemas}` })],
  ])('%s', (engine, open) =>
    define(engine, async (count, value = 1) => {
      const db = await open()
      onTestFinished(() => db.close())
      await db.load(Array.from({ length: count }, (_, n) => [`n/${100 + n}`, value] as const))
      return db
    }),
  )
}
