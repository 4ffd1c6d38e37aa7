// A module with defaults must behave like one whose records were migrated. Each case stores the same random records under
// two prefixes, and adds fields in several versions: with defaults under one prefix, and by a migration under the other.
import { expect, test } from 'vitest'
import { administer } from '../../client/admin.ts'
import { type Database, key, type Value } from '../../client/index.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { rowsOf } from '../indexes/shop.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { Random } from '../support/random.ts'
import { rounds, SEED } from '../support/rounds.ts'
import { connectSql, Mirrors } from './mirrors.ts'
import { shareSite } from './site.ts'

const site = shareSite()

interface Added {
  readonly name: string
  /** The type with the defaults of nested fields, and without them. */
  readonly types: readonly [string, string]
  /** The first value is the default. */
  readonly values: readonly Value[]
  /** What a migration stores in place of a value. */
  readonly complete: (value: Value) => Value
  readonly indexes: readonly string[]
}

const same = (value: Value) => value
const withCalls = (value: Value) => ({ calls: (value as { calls?: Value }).calls ?? 10 })
const scalar = (name: string, type: string, values: readonly Value[], ...indexes: string[]): Added => ({
  name,
  types: [type, type],
  values,
  complete: same,
  indexes,
})

function randomFields(random: Random): readonly Added[] {
  return random.shuffled<Added>([
    scalar('scope', 'string', random.shuffled(['*', '', "it's \\ é"]), '(scope, cents) count(scope) sum(cents)'),
    scalar('fee', 'int', random.shuffled([0, -7, 2n ** 62n]), '(fee)', '(cents) count() sum(fee)'),
    scalar('isOn', 'bool', random.shuffled([true, false]), '(isOn) count(isOn)'),
    scalar('tags', '[string]', random.shuffled([[], ['a'], ['a', 'b']]), '(tags) count(tags)'),
    {
      ...scalar('limits', '', [{}, { calls: null }, { calls: 3 }]),
      types: ['{calls: int = 10}', '{calls: int}'],
      complete: withCalls,
    },
    {
      ...scalar('lines', '', [[{}], [], [{ calls: 1 }, {}]]),
      types: ['[{calls: int = 10}]', '[{calls: int}]'],
      complete: (value) => (value as Value[]).map(withCalls),
    },
  ])
}

const literal = (value: Value | undefined) => (typeof value === 'bigint' ? `${value}` : JSON.stringify(value))

/** The field `kind` turns the record into a union, whose second variant has a field with a default of its own. */
function moduleOf(name: string, fields: readonly Added[], hasDefaults: boolean, isUnion: boolean): string {
  const or = (text: string) => (hasDefaults ? ` = ${text}` : '')
  const declared = fields.map(
    ({ name, types, values }) => `${name}: ${types[hasDefaults ? 0 : 1]}${or(literal(values[0]))}`,
  )
  const variants = `Base & {kind: "card"${or('"card"')}} | Base & {kind: "bank", iban: string${or('"none"')}}`
  const indexes = [...fields.flatMap(({ indexes }) => indexes), ...(isUnion ? ['(kind) count(kind)'] : [])]
  // `deploy` compares an index with its earlier version, so a name must not pass to another index.
  const nameOf = (n: number) => (isUnion && n === indexes.length - 1 ? 'kinds' : `i${n}`)
  const reads = indexes.flatMap((index, n) => [
    `[r for _, r in scan ${nameOf(n)}() limit 99]`,
    `[r for _, r in scan ${nameOf(n)}() columns limit 99]`,
    ...(index.includes('count')
      ? [index.includes('count()') ? `${nameOf(n)}().count` : `scan ${nameOf(n)}() groups limit 99`]
      : []),
  ])
  return `module ${name};
    type Base = {${['cents: int', ...declared].join(', ')}};
    type Row = ${isUnion ? variants : 'Base'};
    key row("${name}", id: int): Row;
    ${indexes.map((index, n) => `index ${nameOf(n)} of row${index};`).join('\n')}
    export program read() { return [${['[r for _, r in scan row() limit 99]', ...reads].join(', ')}]; }
    export program raise(id: int): Row? {
      old = get row(id);
      if old != null { old.cents += 1; put row(id) old; }
      return get row(id);
    }`
}

async function compare(servers: readonly string[], db: Database, seed: number): Promise<void> {
  const random = new Random(seed)
  const { modules } = administer(servers)
  const mirrors = new Mirrors(servers, site.postgres)
  await using sql = await connectSql(site.postgres)
  const names = [`lazy${seed}`, `migrated${seed}`] as const
  const all = randomFields(random)
  const records = new Map<number, Record<string, Value>>()
  for (const count of [0, 1 + random.below(3), 4, all.length]) {
    const fields = all.slice(0, count)
    const isUnion = count >= 4
    const migrated = (record: Record<string, Value>) => ({
      ...record,
      ...Object.fromEntries(fields.map(({ name, values, complete }) => [name, complete(record[name] ?? values[0]!)])),
      ...(isUnion && (record.kind === 'bank' ? { iban: record.iban ?? 'none' } : { kind: 'card' })),
    })
    await db.load(Array.from(records, ([id, record]) => [key(names[1], id), migrated(record)] as const))
    for (const name of names)
      await modules.deploy(moduleOf(name, fields, name === names[0], isUnion), {
        allowBreaking: true,
        noteWarnings: false,
      })
    for (let step = 0; step < 12; step += 1) {
      const id = random.below(20)
      const [lazyKey, migratedKey] = names.map((name) => key(name, id)) as [string, string]
      if (random.chance(0.3)) {
        const [a, b] = await Promise.all(names.map((name) => db.call(`${name}.raise`, { id })))
        expect(a?.value).toEqual(b?.value)
        if (b?.value) records.set(id, b.value as Record<string, Value>)
        continue
      }
      // An older instance of the application writes records that lack some fields.
      const known = fields
        .filter(() => random.chance(0.5))
        .map(({ name, values }) => [name, random.pick([null, ...values])])
      const variant = isUnion ? random.pick([{}, { kind: 'bank' }, { kind: 'bank', iban: 'DE' }]) : {}
      const record = { cents: random.below(3), ...Object.fromEntries(known), ...variant }
      records.set(id, record)
      await Promise.all([db.put(lazyKey, record), db.put(migratedKey, migrated(record))])
    }
    const context = `seed ${seed}, ${count} fields`
    const rows = await rowsOf(servers)
    const indexes = await modules.listIndexes()
    const [lazy, eager] = await Promise.all(
      names.map(async (name) => {
        expect(await mirrors.onceHere(name), context).toMatchObject({ status: 0 })
        const own = indexes.filter((index) => index.modules.includes(name)).sort((a, b) => (a.name < b.name ? -1 : 1))
        const entriesOf = (id: number) =>
          [...rows].flatMap(([entry, value]) =>
            new RegExp(`^.x/${id}[/#]`).test(entry) ? [[entry.replace(`${id}`, '').replace(name, ''), value]] : [],
          )
        return {
          results: (await db.call(`${name}.read`)).value,
          entries: own.map(({ id }) => entriesOf(id)),
          view: (await sql.query(`SELECT * FROM ${name}.row ORDER BY id`)).rows,
        }
      }),
    )
    expect(lazy, context).toEqual(eager)
    expect(lazy?.view).toHaveLength(records.size)
    if (isUnion) expect(lazy?.entries.flat().length).toBeGreaterThan(records.size)
  }
  await mirrors.stop()
}

const SEEDS = Array.from({ length: rounds(10, 1) }, (_, n) => SEED + n)

test('on a cluster, defaults give the same results, index entries and views as a migration', async () => {
  for (const seed of SEEDS) await compare(site.cluster.addresses, site.db, seed)
})

test('on PostgreSQL too', async () => {
  site.postgres.query('CREATE DATABASE store')
  await using servers = ProcessCluster.gateways(await freeAddresses(1), site.postgres.url('store'))
  await using db = await connect({ servers: servers.addresses })
  for (const seed of SEEDS) await compare(servers.addresses, db, seed + SEEDS.length)
})
