import { expect, test } from 'vitest'
import { findOrInstall } from '../support/conda.ts'
import { Random } from '../support/random.ts'
import { rounds, SEED } from '../support/rounds.ts'
import { EVENTS, type Event, runScenario } from './scenario.ts'

const LAG_MS = 1_500
const TIMEOUT_MS = 900_000

/** Debian's programs are not in `PATH`, and `pg_walsummary` is new in version 17. */
const postgres18 = () => findOrInstall(['postgres', 'pg_walsummary'], 'POSTGRES_18_BIN', 'postgresql=18')

test.each([
  { version: 'Debian', archives: true },
  { version: 'Debian', archives: false },
  { version: '18', archives: true },
  { version: '18', archives: false },
])(
  'every query sees a state of the model, with a lagging follower (PostgreSQL $version, archive: $archives)',
  async ({ version, archives }) => {
    const random = new Random(SEED).stream(`${version} ${archives}`)
    const events = random.shuffled(Array.from({ length: rounds(2, 1) }, () => EVENTS).flat())
    const server = version === '18' ? { bin: await postgres18() } : {}
    const archived = await runScenario({ seed: SEED, events, archives, lagMs: LAG_MS, ...server })
    expect(archived > 0).toBe(archives)
  },
  TIMEOUT_MS,
)

const MUTANTS: readonly { bug: string; event: Event; mutation: [string, string] }[] = [
  {
    bug: "a new key's listing may be older than the copy",
    event: 'new key',
    mutation: ['part.last && reached >= needed', 'part.last'],
  },
  {
    bug: 'a key that does not fit is committed before the next poll',
    event: 'new currency',
    mutation: ['writer.hasProblems && !source.readsFile', 'false'],
  },
  {
    bug: 'the archive deletes a record that has changed',
    event: 'migration',
    mutation: ['revision key != record[1] ||', ''],
  },
  {
    bug: 'the archive keeps the batches that a restore of Decree has discarded',
    event: 'Decree restored',
    mutation: [' RETURNING *)', ' AND false RETURNING *)'],
  },
]

test.each(MUTANTS)(
  'the model detects that $bug',
  async ({ event, mutation }) => {
    // One listing in four moves to the lagging follower, and a race needs many batches.
    const events = Array.from({ length: event === 'migration' ? 1_000 : 50 }, () => event)
    const lag = event === 'new key' ? { lagMs: LAG_MS } : {}
    await expect(runScenario({ seed: SEED, events, archives: true, mutation, ...lag })).rejects.toThrow('it lacks [')
  },
  TIMEOUT_MS,
)
