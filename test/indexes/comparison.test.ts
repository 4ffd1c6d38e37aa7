// `verify` looks up only the groups whose checksums differ. It must find what looking up everything finds.
import { expect, test } from 'vitest'
import { Indexes } from '../../client/admin/modules/indexes.ts'
import { compileModule, limits, type Value } from '../../lang/index.ts'
import { CATALOG_KEY, Catalog } from '../../lang/indexes/catalog.ts'
import { definitionOf } from '../../lang/indexes/definition.ts'
import { entriesIn, entryValue } from '../../lang/indexes/entries.ts'
import { administer, COMMITTED, leader, step, useDeclarations } from '../../node/exec/testing/indexed-leader.ts'
import { encodePatch } from '../../node/store/index.ts'
import { MODULE_MARKER } from '../../proto/wire/features.ts'
import { Random } from '../support/random.ts'
import { rounds, SEED } from '../support/rounds.ts'

const DECLARATIONS = `module app;
key user("user", id: string): {mail: string, tags: [string], state: string, cents: int};
index byTag of user(tags);
unique index byMail of user(mail);
index byState of user(state) count(state) sum(cents);`
const { indexes } = compileModule(DECLARATIONS)
const CATALOG = Catalog.encode(
  indexes.map((index, at) => ({ id: at + 1, name: `app.${index.name}`, state: 'ready', text: definitionOf(index) })),
)

useDeclarations(DECLARATIONS)

/** Some entries are missing, outdated or have another value, and some records are duplicates or exceed a limit. */
function faultyRows(random: Random): Map<string, Value> {
  const rows = new Map<string, Value>([
    [MODULE_MARKER, true],
    [CATALOG_KEY, CATALOG],
  ])
  const faultRate = random.pick([0, 0.005, 0.03])
  const isFaulty = () => random.chance(faultRate)
  for (let id = 0; id < 30; id += 1) {
    const key = `user/${id}`
    const draw = () =>
      new Map<string, Value>([
        ['mail', `m${isFaulty() ? 0 : id}`],
        ['tags', random.chance(0.02) ? Array(limits.indexEntriesMax + 1).fill('x') : [`t${random.below(3)}`, 'all']],
        ['state', random.pick(['new', 'paid'])],
        ['cents', BigInt(random.below(100))],
      ])
    const record = draw()
    if (!isFaulty()) rows.set(key, record)
    for (const index of Catalog.decode(CATALOG).all) {
      const source = isFaulty() ? draw() : record
      for (const entry of entriesIn(index, key, source).entries.keys())
        if (!isFaulty()) rows.set(entry, isFaulty() ? 'user/1' : entryValue(index, key, source))
    }
  }
  return new Map([...rows].sort(([a], [b]) => (a < b ? -1 : 1)))
}

test.each(Array.from({ length: rounds(300, 20) }, (_, n) => SEED + n))('seed %i', async (seed) => {
  const random = new Random(seed)
  const entries = new Map([...faultyRows(random)].map(([key, value]) => [key, { revision: 1, version: 0, value }]))
  const patch = encodePatch({ revision: 1, timeMs: 1, entries, sessions: new Map() })
  const chunk = { backup: 'one', entries: entries.size, from: 0, patch }
  expect(await administer({ type: 'restore', chunk })).toMatchObject(COMMITTED)
  if (random.chance(0.5)) await leader.checkpoint()
  let lookups = 0
  // A leader of 0.9.0 ignores `onlyGroups`.
  const ignored = random.chance(0.3) && { onlyGroups: undefined }
  const client = new Indexes(async ({ action, definition, ...more }) => {
    if (more.groups?.length) lookups += 1
    const report = await step(action, definition, { ...more, ...ignored, limit: 1 + random.below(40) })
    return { modules: [], leader: '', why: '', temporary: false, report }
  }, {})
  for (const index of indexes) {
    const lookUp = async () => {
      const records = await step('compareRecords', definitionOf(index))
      const stored = await step('compareEntries', definitionOf(index))
      const counters = index.name === 'byState' ? await step('compareCounters', definitionOf(index)) : { faults: 0 }
      const differences = records.faults + stored.faults
      return { entries: stored.count, faults: differences + counters.faults, differences }
    }
    const { differences, ...expected } = await lookUp()
    expect(expected.entries).toBeGreaterThan(15)
    lookups = 0
    expect(await client.verify([index], undefined, true)).toMatchObject([expected])
    expect(lookups > 0, 'whether anything was looked up').toBe(differences > 0)
    const [rebuilt] = await client.verify([index], index.name, true)
    expect((await lookUp()).faults, 'the faults after a rebuild').toBe(rebuilt?.faults)
  }
})
