// The module that the tests of indexes use, and a model of its indexes that shares no code with the store.
import { expect } from 'vitest'
import { credentialsOf } from '../../client/access.ts'
import type { DataSource } from '../../client/admin/backup/copy-target.ts'
import { openCluster } from '../../client/admin/backup/copy-target.ts'
import type { Database } from '../../client/index.ts'
import { decodeValue } from '../../client/value.ts'

export type User = { email: string; team: string; age: number; tags: string[] }

/** The etcd port writes only strings, so `seat` has an index on a part of its key. */
export const SHOP = `module shop;
type User = {email: string, team: string, age: int, tags: [string]};
type Page = {items: [User], next: string?};
key user("user", org: string, id: string): User;
key seat("seat", room: string, name: string): string;
unique index byEmail of user(email);
index byTeam of user(org, team, age);
index byTag of user(tags);
unique index byName of seat(name);
export program save(org: string, id: string, value: User) { put user(org, id) value; }
export program find(email: string): User? { return get byEmail(email); }
export program team(org: string, name: string, cursor: string?, size: int): Page {
  return page byTeam(org, name) after cursor limit size;
}
export program tagged(tag: string): [string] {
  found = [];
  for k, ignored in scan byTag(tag) { found += [k]; }
  return found;
}
export program dropTeam(org: string, name: string) { delete scan byTeam(org, name) limit 3; }
`

/** A second module, whose index the tests build and remove while `SHOP` is in use. */
export const AGES = `module ages;
key user("user", org: string, id: string): {age: int};
index byAge of user(age);
`

export const user = (email: string, more: Partial<User> = {}): User => ({
  email,
  team: 'a',
  age: 30,
  tags: [],
  ...more,
})

/** Returns records whose keys sort in the order of their numbers. */
export function users(count: number, more: (n: number) => Partial<User> = () => ({})): [string, User][] {
  return Array.from({ length: count }, (_, n) => [
    `user/o/u${1_000 + n}`,
    user(`m${n}`, { age: n % 7, tags: [`t${n % 3}`], ...more(n) }),
  ])
}

/** A record whose entry in `byTag` has the largest possible size. */
export const LARGEST = ['user/o/'.padEnd(1_024, 'k'), user('e'.repeat(766), { tags: ['t'.repeat(766)] })] as const

export const tags = (count: number) => Array.from({ length: count }, (_, n) => `tag${n}`)

export const call = async (db: Database, name: string, parameters: Parameters<Database['call']>[1]) =>
  (await db.call(`shop.${name}`, parameters)).value

export async function keysIn(entries: AsyncIterable<{ readonly key: string }>): Promise<string[]> {
  const keys: string[] = []
  for await (const { key } of entries) keys.push(key)
  return keys
}

/** All of a store's rows, including the hidden ones. */
export type Rows = ReadonlyMap<string, unknown>

/** Reads the rows through a backup, and closes the source. */
export async function readRows(source: DataSource): Promise<Rows> {
  const rows = new Map<string, unknown>()
  try {
    for await (const { entries } of source.read())
      for (const { key, value } of entries) rows.set(key, decodeValue(value))
    return rows
  } finally {
    await source.close()
  }
}

export const rowsOf = (servers: readonly string[], token?: string) =>
  readRows(openCluster({ servers, credentials: credentialsOf({ token }) }))

export const indexKeys = (rows: Rows) => [...rows.keys()].filter((key) => key.startsWith('\0x'))

const forUsers = (values: (org: string, value: User) => unknown[][]) => (parts: string[], value: unknown) =>
  parts[0] === 'user' ? values(parts[1]!, value as User) : []

/** For each index, the values of a record's entries. */
const MODELS: Record<string, (parts: string[], value: unknown) => unknown[][]> = {
  'shop.byEmail': forUsers((_, { email }) => [[email]]),
  'shop.byTeam': forUsers((org, { team, age }) => [[org, team, age]]),
  'shop.byTag': forUsers((_, value) => [...new Set(value.tags)].map((tag) => [tag])),
  'shop.byName': ([first, , name]) => (first === 'seat' ? [[name]] : []),
  'ages.byAge': forUsers((_, { age }) => [[age]]),
}
const UNIQUE = ['shop.byEmail', 'shop.byName']

/** Decodes a string, or a number that is not negative. */
function decodeColumn(text: string): unknown {
  return text.startsWith('s') ? text.slice(1) : -Buffer.from(text.slice(1, 17), 'hex').readDoubleBE()
}

/**
 * Checks the stored entries against the records, and returns the state of each index. Queries cannot replace this
 * check, because they skip outdated entries.
 */
export function checkEntries(rows: Rows): Record<string, string> {
  const catalog: { id: number; name: string; state: string }[] = JSON.parse(String(rows.get('\0x') ?? '[]'))
  const unexplained = new Set(indexKeys(rows).filter((key) => key !== '\0x'))
  for (const { id, name, state } of catalog) {
    const prefix = `\0x/${id}/`
    if (state !== 'ready') unexplained.delete(`\0x/${id}`)
    const stored = [...unexplained]
      .filter((key) => key.startsWith(prefix))
      .map((key) => {
        unexplained.delete(key)
        const columns = key.slice(prefix.length).split('\0')
        const record = columns.pop() || rows.get(key)
        return JSON.stringify([columns.map(decodeColumn), record])
      })
    // A unique index has room for only one of two records with the same value, so a duplicate fails the comparison.
    const expected = [...rows].flatMap(([key, value]) =>
      MODELS[name]!(key.split('/'), value).map((values) => JSON.stringify([values, key])),
    )
    if (state === 'ready') expect(stored.sort(), name).toEqual(expected.sort())
    if (state === 'building')
      expect(
        stored.filter((entry) => !expected.includes(entry)),
        name,
      ).toEqual([])
    if (state !== 'ready' || !UNIQUE.includes(name)) continue
    const values = expected.map((entry) => JSON.stringify(JSON.parse(entry)[0]))
    expect(new Set(values).size, `the distinct values in ${name}`).toBe(values.length)
  }
  expect([...unexplained], 'hidden keys without an index').toEqual([])
  return Object.fromEntries(catalog.map(({ name, state }) => [name, state]))
}

export const READY = { 'shop.byEmail': 'ready', 'shop.byTeam': 'ready', 'shop.byTag': 'ready', 'shop.byName': 'ready' }

/** Reads all pages of a team. */
export async function pagesOf(db: Database, org: string, name: string, size: number): Promise<User[][]> {
  const pages: User[][] = []
  for (let cursor: string | null = ''; cursor !== null; ) {
    const page = (await call(db, 'team', { org, name, cursor, size })) as { items: User[]; next?: string | null }
    pages.push(page.items)
    cursor = page.next ?? null
  }
  return pages
}

/** Checks the results of queries against the records in `rows`, which must not change meanwhile. */
export async function checkQueries(db: Database, rows: Rows): Promise<void> {
  const records = [...rows].filter(([key]) => key.startsWith('user/')) as [string, User][]
  const found = await Promise.all(records.map(([, { email }]) => call(db, 'find', { email })))
  expect(found).toEqual(records.map(([, value]) => value))
  const groupOf = ([key, { team }]: [string, User]) => `${key.split('/')[1]} ${team}`
  for (const group of new Set(records.map(groupOf))) {
    const members = records.filter((record) => groupOf(record) === group)
    const [org = '', name = ''] = group.split(' ')
    const sorted = members.map(([, value]) => value).sort((a, b) => a.age - b.age)
    expect((await pagesOf(db, org, name, 70)).flat()).toEqual(sorted)
  }
  for (const tag of [...new Set(records.flatMap(([, value]) => value.tags))].slice(0, 10)) {
    const keys = records.filter(([, value]) => value.tags.includes(tag)).map(([key]) => key)
    expect(await call(db, 'tagged', { tag })).toEqual(keys)
  }
}
