import { afterAll, beforeAll, describe } from 'vitest'
import type { EngineOptions } from '../../node/postgres/index.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { rounds } from '../support/rounds.ts'
import { describeConformance } from './conformance.ts'

/**
 * True under `npm run test:database`, which tests the database specified by `DECREE_STORE`. Other test runs start their
 * own PostgreSQL server.
 */
const isUsersDatabase = process.env.MODE === 'database'

const TARGETS: readonly (readonly [name: string, options: Partial<EngineOptions>])[] = isUsersDatabase
  ? [['the database in DECREE_STORE', {}]]
  : [
      // Revisions normally have gaps, because each PostgreSQL transaction reserves a block of them. With a block size
      // of 1 and a private server, the tests can expect consecutive revisions.
      ['PostgreSQL', { revisions: 1, batchMax: 1 }],
      ['PostgreSQL, with the statements for distributed databases', { engine: 'yugabyte' }],
    ]

let server: PostgresServer | undefined
let url = process.env.DECREE_STORE ?? ''
if (isUsersDatabase && url === '')
  throw new Error('Set DECREE_STORE to a URL such as postgres://user@host:5432/database.')

beforeAll(async () => {
  if (isUsersDatabase) return
  server = await PostgresServer.start('autovacuum = off\nfsync = off')
  url = server.url()
})
afterAll(() => server?.stop())

describe.each(TARGETS)('on %s,', (_, options) => {
  describeConformance(() => url, options, options.engine === undefined ? 1 : rounds(1, 8))
})
