import { createRequire } from 'node:module'
import { expect, it } from 'vitest'
import { ProgramCache } from '../../lang/index.ts'
import { compile } from '../../lang/program.ts'
import { Compiler, ProgramMonitor, StoredPrograms } from '../exec/shared.ts'
import { type Task, transact } from './batch.ts'
import type { Connection } from './connection.ts'
import { Horizons } from './horizons.ts'
import { REVISIONS_PER_TRANSACTION, type Statement, statementsFor } from './statements.ts'
import { TransactionIdOrdering } from './transaction-ids.ts'

/** Encodes a parameter as the driver sends it. */
const { prepareValue }: { prepareValue(value: unknown): string } = createRequire(import.meta.url)('pg/lib/utils')

/** The default of CockroachDB's `sql.conn.max_read_buffer_message_size`. */
const MESSAGE_BYTES_MAX = 16 * 2 ** 20

const statements = statementsFor('postgres', 'decree', REVISIONS_PER_TRANSACTION)

/** Runs a batch on an empty mock database. Returns the responses, and the statements that were sent. */
async function runBatch(works: Parameters<typeof transact>[1], tasks: readonly Task[]) {
  const sent: { readonly statement: Statement; readonly values: readonly unknown[] }[] = []
  const run = async (statement: Statement, values: readonly unknown[] = []) => {
    sent.push({ statement, values })
    return statement === statements.head ? [{ ms: 1, revision: REVISIONS_PER_TRANSACTION }] : []
  }
  const succeed = async () => undefined
  const connection = {
    statements,
    acceptsWrites: true,
    run,
    begin: succeed,
    commit: succeed,
    check: succeed,
  } as unknown as Connection
  const ordering = new TransactionIdOrdering(connection, new Horizons())

  const calls = {
    stored: new StoredPrograms(new Compiler(new ProgramCache(0)), 0),
    monitor: new ProgramMonitor(undefined, () => 0),
    logRedacted: succeed,
    charge: succeed,
  }
  const { responses } = await transact({ ...connection, ordering }, works, tasks, {
    ...calls,
    mayWrite: true,
    caution: 'none',
    nowMs: 0,
    onAmbiguousCommit: succeed,
  })
  return { responses, sent }
}

it('sends the keys, entries and sessions of a large batch in messages that CockroachDB accepts', async () => {
  const keys = Array.from({ length: 9_000 }, (_, n) => String(n).padStart(1_000, '0'))
  const sessions = ['s1', 's2', 's3', 's4', 's5']
  const task: Task = {
    keys,
    deadlineMs: Number.POSITIVE_INFINITY,
    failed: () => undefined,
    change: ({ layers }) => {
      for (const key of keys) layers.put(key, { revision: REVISIONS_PER_TRANSACTION, version: 0, value: 1 })
      const results = new Map([[1, new Uint8Array(2_000_000)]])
      for (const id of sessions) layers.building.sessions.set(id, { dropped: false, acked: 1, results, bytes: 0 })
    },
  }
  const { sent } = await runBatch([], [task])

  const sizes = sent.map(({ values }) => values.reduce<number>((sum, value) => sum + prepareValue(value).length, 0))
  expect(Math.max(...sizes)).toBeLessThan(MESSAGE_BYTES_MAX)
  const namesOf = (wanted: Statement) =>
    sent.flatMap(({ statement, values }) => (statement === wanted ? (values[0] as Buffer[]).map(String) : []))
  // Skip the first fetched keys, which hold the access tokens and the list of indexes.
  expect(namesOf(statements.entries).slice(2)).toEqual(keys)
  expect(namesOf(statements.writeEntries)).toEqual(keys)
  expect(namesOf(statements.writeSessions)).toEqual(sessions)
})

it('fetches the tombstones for all temporary keys of a program in one round trip', async () => {
  const text = 'for n in range(50) { put str(n) 1; delete str(n); }'
  const kind = { type: 'program', text, parameters: new Map() } as const
  const request = { session: 'lone', number: 1, acked: 1, deadlineMs: 1, kind }
  const { responses, sent } = await runBatch([{ request, respond: () => undefined, program: compile(text) }], [])
  expect(responses).toMatchObject([{ response: { type: 'committed' } }])
  expect(sent.filter(({ statement }) => statement === statements.entries).length).toBeLessThanOrEqual(2)
})
