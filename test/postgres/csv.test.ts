// PostgreSQL's CSV in both directions, and the warnings of the other formats about changed or overwritten input.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { runClient } from '../../client/testing/run-client.ts'
import { startWithFrontends } from '../support/frontends.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { Random } from '../support/random.ts'
import { rounds, SEED } from '../support/rounds.ts'

const directory = mkdtempSync(join(tmpdir(), 'decree-csv-'))
const FORMAT = ['--format', 'postgres-csv']
let postgres: PostgresServer
let node: Awaited<ReturnType<typeof startWithFrontends>>
let tables = 0

beforeAll(async () => {
  ;[postgres, node] = await Promise.all([PostgresServer.start(), startWithFrontends()])
})
afterAll(async () => {
  rmSync(directory, { recursive: true })
  await Promise.all([postgres.stop(), node.stop()])
})

const client = (...args: string[]) => runClient(['--server-ip', node.address, ...args])

function save(name: string, text: string): string {
  writeFileSync(join(directory, name), text)
  return join(directory, name)
}

/** Declares a key under a new prefix. */
function declare(type: string, parts = 'id: int') {
  const name = `t${++tables}`
  const keys = `key row("${name}", ${parts}): ${type}; key child("${name}", ${parts}, "child"): int;`
  const module = save(`${name}.decree`, `module ${name}; ${keys} export program p() {}`)
  const as = ['--module', module, '--as', 'row']
  return {
    name,
    module,
    as,
    load: (text: string, ...args: string[]) => client('import', save('in.csv', text), ...as, ...args),
    dump: (...args: string[]) => client('export', ...FORMAT, ...as, ...args),
    values: async () =>
      JSON.parse((await client('export', `${name}/`, '--format', 'json')).stdout).map(
        ({ value }: { value: unknown }) => value,
      ),
  }
}

const PIECES = [
  ...'",\r\n\t \\{}\'/%\ufeff😀é',
  '\r\n',
  '\\.',
  '\n\\.\n',
  '\\N',
  'null',
  'NULL',
  '007',
  '1',
  '=A1',
  't',
]
const literal = (text: string) => `convert_from('\\x${Buffer.from(text).toString('hex')}', 'UTF8')`

test.for(Array.from({ length: rounds(20, 1) }, (_, n) => SEED + n))(
  'random table %i survives a round trip',
  async (seed) => {
    const random = new Random(seed)
    const some = <T>(make: () => T, length = random.below(4)) => Array.from({ length }, make)
    const text = () => some(() => random.pick(PIECES)).join('')
    const orNull = (make: () => string) => () => (random.chance(0.2) ? 'NULL' : make())
    const array = (make: () => string, length?: number) => `ARRAY[${some(orNull(make), length)}]`
    const string = () => literal(text())
    const int = () => `'${random.pick([0, -1, 2n ** 63n - 1n, -(2n ** 63n), 2n ** 53n + 1n, random.below(1e9)])}'`
    const float = () => random.pick([0, 5, 1e300, 5e-324, random.between(-1e6, 1e6)])
    const time = () => `'${new Date(random.between(-5e12, 5e12)).toISOString()}'`
    const bytes = () => `convert_to(${string()}, 'UTF8')`
    const json = () => literal(JSON.stringify(random.pick([text(), float(), { [text()]: [float(), null, text()] }])))
    const columns = random.shuffled<[name: string, sql: string, type: string, make: () => string]>([
      ['Text', 'text', 'string?', string],
      ['Int', 'bigint', 'int?', int],
      ['Float', 'float8', 'float?', () => `'${float()}'`],
      ['Price', 'numeric(8,2)', 'float?', () => `${random.between(0, 1e5)}`],
      ['Bool', 'boolean', 'bool?', () => `${random.chance(0.5)}`],
      ['Bytes', 'bytea', 'bytes?', bytes],
      ['Time', 'timestamptz', 'int?', time],
      ['Local', 'timestamp', 'int?', time],
      ['Day', 'date', 'int?', time],
      ['Json', 'jsonb', 'any', json],
      ['Tags', 'jsonb', '[string]?', () => literal(JSON.stringify(some(text)))],
      ['Texts', 'text[]', '[string?]?', () => array(string)],
      ['Blobs', 'bytea[]', '[bytes?]?', () => array(bytes)],
      ['Times', 'timestamptz[]', '[int?]?', () => array(time)],
      ['Grid', 'bigint[][]', '[[int?]]?', () => `ARRAY[${some(() => array(int, 2))}]`],
    ])
    const { name, as, dump } = declare(
      `{${columns.map(([name, , type]) => `a${name}: ${type}`)}}`,
      'org: string, rowID: int',
    )
    const rowOf = (n: number) =>
      `(${string()}, ${2n ** 63n - 1n - BigInt(n) * 2n ** 55n}, ${columns.map(([, sql, , make]) => `${orNull(make)()}::${sql}`)})`
    const file = join(directory, 'copy.csv')
    // 400 rows span several chunks of the file.
    postgres.query(`SET timezone = '${random.pick(['UTC', 'Asia/Kolkata', 'America/St_Johns'])}';
    CREATE TABLE ${name} (org text, row_id bigint, ${columns.map(([name, sql]) => `a_${name} ${sql}`)});
    INSERT INTO ${name} VALUES ${Array.from({ length: 400 }, (_, n) => rowOf(n))};
    \\copy ${name} TO '${file}' (FORMAT csv, HEADER${seed % 2 === 0 ? ', FORCE_QUOTE *' : ''})`)
    expect(await client('import', file, ...FORMAT, ...as, '--time-zone', 'UTC')).toMatchObject({
      status: 0,
      stderr: '',
    })
    const exported = await dump('--timestamps', 'a_time,a_local,a_day,aTimes', '--jsonb', 'a_tags')
    expect(exported).toMatchObject({ status: 0, stderr: '' })
    postgres.query(`CREATE TABLE ${name}_back (LIKE ${name});
    \\copy ${name}_back FROM '${save('copy.csv', exported.stdout)}' (FORMAT csv, HEADER MATCH)`)
    const rows = (table: string) => postgres.query(`SELECT t FROM ${table} t ORDER BY row_id`)
    expect(rows(`${name}_back`)).toBe(rows(name))
    const before = await client('export', `${name}/`)
    expect(await client('import', file, ...FORMAT, ...as)).toMatchObject({ status: 0, stderr: '' })
    expect(await client('export', `${name}/`)).toEqual(before)
  },
)

test.for(['Europe/Berlin', 'America/St_Johns'])('times imported in %s are exported unchanged', async (zone) => {
  const { name, as, dump } = declare('{local: int, instant: int, day: int, locals: [int?], days: [int]}')
  const file = join(directory, 'copy.csv')
  // The series cover the hours that each zone repeats. In 1880, both zones had offsets with seconds.
  postgres.query(`SET timezone = 'UTC';
    CREATE TABLE ${name} AS
      SELECT row_number() OVER () AS id, t AS local, t::timestamptz AS instant, t::date AS day,
        ARRAY[t, NULL] AS locals, ARRAY[t::date] AS days
      FROM (
        SELECT unnest('{2026-07-01 12:00:00.123, 1880-01-01, 0001-01-01, 9999-12-31 23:59:59}'::timestamp[])
        UNION SELECT start + n * interval '30 min'
          FROM unnest('{2026-10-25, 2026-11-01}'::timestamp[]) start, generate_series(0, 12) n
      ) times (t);
    \\copy ${name} TO '${file}' (FORMAT csv, HEADER)`)
  expect(await client('import', file, ...FORMAT, ...as, '--time-zone', zone)).toMatchObject({ status: 0, stderr: '' })
  const exported = await dump('--timestamps', 'local,instant,locals', '--dates', 'day,days', '--time-zone', zone)
  expect(exported).toMatchObject({ status: 0, stderr: '' })
  postgres.query(`SET timezone = 'Asia/Tokyo';
    CREATE TABLE ${name}_back (LIKE ${name});
    \\copy ${name}_back FROM '${save('copy.csv', exported.stdout)}' (FORMAT csv, HEADER MATCH)`)
  const rows = (table: string) => postgres.query(`SELECT t FROM ${table} t ORDER BY id`)
  expect(rows(`${name}_back`)).toBe(rows(name))
})

test('an import rejects a time that a clock change skips, or warns about it even after another warning for the column', async () => {
  const { load, dump } = declare('{at: int}')
  const zone = ['--time-zone', 'Europe/Berlin']
  const text = 'id,at\n1,2026-01-01 00:00:00.000001\n2,2026-03-29 02:30:00\n'
  expect((await load(text, ...FORMAT, ...zone)).stdout).toContain('1 line was rejected')
  const { stderr } = await load(text, ...FORMAT, ...zone, '--allow', 'skipped-times')
  expect(stderr).toMatch(/rounded down.*"2026-03-29 02:30:00", which a clock change skips/s)
  expect((await dump('--timestamps', 'at', ...zone)).stdout).toContain('2,2026-03-29T03:30:00.000+02:00\n')
})

test.for([
  ['--time-zone UTC', '--time-zone needs --timestamps'],
  ['--timestamps at --time-zone Berlin', 'there is no time zone "Berlin"'],
  ['--timestamps at --dates at', 'only one of'],
  ['--dates note', '--dates takes int columns'],
] as const)('an export rejects %s', async ([args, message]) => {
  await expect(declare('{at: int, note: string}').dump(...args.split(' '))).rejects.toThrow(message)
})

test('cells become values of the declared types', async () => {
  const { load, values } = declare('{id: int, dueAt: [int], ok: bool, tags: [string?], note: string?}')
  const times = '"{1970-01-02,""1970-01-01 01:00:01"",""1970-01-01 00:00:00.001999+00""}"'
  const csv = `\ufeffno,due_at,ok,tags,note,more\r\n1,${times},f,"{NULL,""NULL""}","",12\r\n`
  const { stderr } = await load(csv, ...FORMAT, '--time-zone', 'Europe/Berlin', '--key', 'no')
  expect(stderr).toMatch(/"more" is stored as text.*"due_at" .* rounded down/s)
  expect(await values()).toEqual([
    { id: 1, dueAt: [86_400_000, 1_000, 1], ok: false, tags: [null, 'NULL'], note: '', more: '12' },
  ])
})

test.for([
  ['int', '4.99', '* 100)::bigint'],
  ['int', '5.00', '* 100)::bigint'],
  ['float', '"$1,000.00"', '* 100)::bigint'],
  ['int', '9223372036854775808', 'not a valid int'],
  ['int', '2026-01-01 10:00:00', '--time-zone'],
  ['int', 'infinity', 'years 1 to 9999'],
  ['int', '0044-03-15 BC', 'years 1 to 9999'],
  ['float', 'NaN', 'not a valid float'],
  ['string', '', 'not null'],
  ['string', 'a,b', 'the row has 3'],
  ['[int]', '{NULL}', 'not null'],
  ['[int]', '{{1}}', 'not an array'],
  ['[int]', '{1', 'not an array'],
  ['[int]', '[0:0]={1}', 'index 1'],
  ['any', 'word', 'to_jsonb'],
] as const)('%s rejects the cell %s', async ([type, cell, message]) => {
  const result = await declare(`{a: ${type}}`).load(`id,a\n1,${cell}\n`, ...FORMAT)
  expect(result).toMatchObject({ status: 1, stderr: expect.stringContaining(message) })
})

test.for([
  ['{userId: int?, userID: int?}', 'id,user_id\n1,1\n', 'ambiguous'],
  ['{userId: int?}', 'id,user_id,userid\n1,1,1\n', 'ambiguous'],
  ['{priceCents: int}', 'id,price\n1,1\n', 'AS price_cents'],
  ['int', 'id,value,more\n1,1,1\n', 'not a record'],
  ['string', 'id,value\n1,a\n2,"b\n3,c\n', ':3: a quotation mark is not closed'],
] as const)('%s imports nothing from %j', async ([type, csv, message]) => {
  const { load, values } = declare(type)
  await expect(load(csv, ...FORMAT)).rejects.toThrow(message)
  expect(await values()).toEqual([])
})

test('in a single column, an empty line is NULL, and no text is special', async () => {
  const { load, dump } = declare('{id: string}', 'id: string')
  expect((await load('id\n""\n\n"\\."\nid\n', ...FORMAT)).stderr).toContain(':3: the part id of the key is null')
  expect((await dump()).stdout).toBe('id\n""\n"\\."\nid\n')
})

test('an export by declaration skips other keys, and reports what it cannot write', async () => {
  const { name, dump } = declare('{id: string?, aB: string?, a_b: [[int]]?}', 'id: string')
  const put = (key: string, value: unknown, $expires?: number) =>
    client('import', save('in.jsonl', JSON.stringify({ key: `${name}/${key}`, value, $expires })))
  const end = Date.now() + 3_600_000
  await put('x/child', 1, end)
  await put('x', { aB: '80331', more: 1 })
  expect(await dump()).toMatchObject({ status: 1, stderr: expect.stringContaining('the field "more"') })
  expect(await dump('--columns', 'id,aB,a_b')).toEqual({ status: 0, stdout: 'id,aB,a_b\nx,80331,\n', stderr: '' })
  await put('x', { aB: '' }, end)
  expect((await dump('--columns', 'aB,id')).stdout).toBe(`aB,id,$expires\n"",x,${new Date(end).toISOString()}\n`)
  for (const [value, message] of [
    [{ aB: 1 }, 'verify'],
    [{ aB: '\0' }, 'U+0000'],
    [{ id: 'y' }, 'differs'],
    [{ a_b: [[1], [1, 2]] }, '--jsonb'],
  ] as const) {
    await put('x', value)
    expect(await dump()).toMatchObject({ status: 1, stderr: expect.stringContaining(message) })
  }
})

test.for([
  ['""', 'becomes null'],
  ['null', 'becomes null'],
  [' padded', 'loses its outer spaces'],
  ['"""1984"""', 'loses its quotation marks'],
  ['"a\r\nb"', 'loses a carriage return'],
])('ordinary CSV warns that the declared string %j %s', async ([cell, how]) => {
  const { name, module, load } = declare('{a: string?, b: string?, n: int?}', 'id: string')
  const rows = (prefix: string) => `id,a,b,n\r\n${prefix}x,," a\nb ", 1\r\n${prefix}y,"p,""\nq",${cell},null\r\n`
  const expected = { status: 0, stderr: expect.stringMatching(`^.*"b" has text that ${how} on line 4; .*\n$`) }
  expect(await load(rows(''))).toMatchObject(expected)
  const withKeys = ['import', save('in.csv', rows(`${name}/`)), '--key', 'id']
  expect(await client(...withKeys, '--module', module)).toMatchObject(expected)
  await client('deploy', module)
  expect(await client(...withKeys)).toMatchObject(expected)
})

test.for([
  ['csv', 'id,value\n1,1\n1,2\n'],
  ['postgres-csv', 'id,value\n1,1\n01,2\n'],
  ['jsonl', '[1,1]\n\n["1",2]\n'],
] as const)('%s rejects a row that would overwrite an earlier one, unless that is allowed', async ([format, text]) => {
  const { load, values } = declare('int')
  const { stdout, stderr } = await load(text, '--format', format, '--json')
  expect(JSON.parse(stdout)).toMatchObject({ rejected: 1 })
  expect(stderr).toMatch(/:3: the key .* is repeated/)
  expect(await values()).toEqual([1])
  const allowed = await load(text, '--format', format, '--json', '--allow', 'repeats')
  expect(JSON.parse(allowed.stdout)).toMatchObject({ rejected: 0, overwritten: 1 })
  expect(await values()).toEqual([2])
})
