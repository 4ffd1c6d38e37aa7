import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { freeAddresses } from '../../../proto/testing/addresses.ts'
import { connect } from '../../../test/support/patience.ts'
import type { Database } from '../../database.ts'
import { startServer } from '../../server.ts'
import { runClient } from '../../testing/run-client.ts'

let directory: string
let address: string
let db: Database

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'decree-forms-'))
  ;[address = ''] = await freeAddresses(1)
  const server = await startServer({ myIp: address, nodeIps: [address], memory: true, logLevel: 'silent' })
  db = await connect(address)
  return async () => {
    await db.close()
    await server.stop()
    rmSync(directory, { recursive: true })
  }
})

/**
 * Imports a file into an empty store, and then exports the store. Returns the import's exit status and messages, and
 * the exported text.
 */
async function importFile(name: string, content: string | Uint8Array, ...args: readonly string[]) {
  await db.run('for name, value in scan "" { delete name; }')
  const file = join(directory, name)
  writeFileSync(file, content)
  const run = (...all: readonly string[]) => runClient(['--server-ip', address, ...all])
  const { status, stderr } = await run('import', file, ...args)
  const exported = (await run('export')).stdout
  return { status, messages: stderr.replaceAll(`${directory}/`, ''), exported }
}

const TABLE = `id,name,age,city,member,note
ann,Ann,30,Zürich,true,"says ""hi"", then leaves"
007,Ben,41.5,Köln,false,"two

lines"
cleo,Cleo,,São Paulo,true,5" nails
`
const ROWS = TABLE.trimEnd().split(/\n(?!\n|lines)/)

const ENTRIES = `{"key":"007","value":{"age":41.5,"city":"Köln","member":false,"name":"Ben","note":"two\\n\\nlines"}}
{"key":"ann","value":{"age":30,"city":"Zürich","member":true,"name":"Ann","note":"says \\"hi\\", then leaves"}}
{"key":"cleo","value":{"city":"São Paulo","member":true,"name":"Cleo","note":"5\\" nails"}}
`

/** Builds a variant of the test table, formatting each cell with `write`. */
function tableVariant(write: (cell: string) => string, delimiter = ','): string {
  const cells = [
    ['id', 'name', 'age', 'city', 'member', 'note'],
    ['ann', 'Ann', '30', 'Zürich', 'true', 'says "hi", then leaves'],
    ['007', 'Ben', '41.5', 'Köln', 'false', 'two\n\nlines'],
    ['cleo', 'Cleo', '', 'São Paulo', 'true', '5" nails'],
  ]
  return `${cells.map((row) => row.map(write).join(delimiter)).join('\n')}\n`
}

const quoted = (cell: string) => `"${cell.replaceAll('"', '""')}"`
const quoteIfNeeded = (delimiter: string) => (cell: string) =>
  cell.includes(delimiter) || /["\n]/.test(cell) ? quoted(cell) : cell
const inLatin1 = (text: string) => Buffer.from(text, 'latin1')

describe('imports the same entries from a table', () => {
  test.each<[form: string, content: string | Uint8Array, ...args: string[]]>([
    ['in plain CSV', TABLE],
    ['with a byte-order mark', `\ufeff${TABLE}`],
    ['in UTF-16, little-endian', Buffer.from(`\ufeff${TABLE}`, 'utf16le')],
    ['in UTF-16, big-endian', Buffer.from(`\ufeff${TABLE}`, 'utf16le').swap16()],
    ['as Excel saves Unicode text', Buffer.from(`\ufeff${tableVariant(quoteIfNeeded('\t'), '\t')}`, 'utf16le')],
    ['in windows-1252', inLatin1(TABLE), '--encoding', 'windows-1252'],
    ['with CRLF', TABLE.replaceAll('\n', '\r\n')],
    ['with CR', TABLE.replaceAll('\n', '\r')],
    ['with mixed line endings', TABLE.replace('\n', '\r\n')],
    ['without a trailing newline', TABLE.trimEnd()],
    ['with semicolons', tableVariant(quoteIfNeeded(';'), ';')],
    ['with tabs', tableVariant(quoteIfNeeded('\t'), '\t')],
    ['with vertical bars', tableVariant(quoteIfNeeded('|'), '|')],
    ['with a line that tells Excel the separator', `sep=;\n${tableVariant(quoteIfNeeded(';'), ';')}`],
    ['with all cells in quotation marks', tableVariant(quoted)],
    ['with a space after each comma', tableVariant(quoted, ', ')],
    ['with spaces around cells', tableVariant((cell) => ` ${quoteIfNeeded(',')(cell)} `)],
    ['with title rows', `Members\n\n"Zürich, Köln",,,,,\n,,,,,\n${TABLE}`],
    ['with comment lines above', `# Exported: today\n# Source: members\n${TABLE}`],
    ['with group names above the header', `Person,,,Club,,\n${TABLE}`],
    ['with a header in capitals', TABLE.replace('id', 'ID')],
    ['with spaces in the header', TABLE.replace('id,name,age', '"id ", name ,age ')],
    ['with TRUE and False', TABLE.replaceAll('true', 'TRUE').replace('false', 'False')],
    ['with empty lines', `\n${ROWS.join('\n   \n\n')}\n\n\n`],
    ['with rows of commas', `${TABLE},,,,,\n,,,,,\n`],
    ['with empty columns', tableVariant(quoteIfNeeded(',')).replace(/^(id|ann|cleo)(.*)$|(lines")$/gm, '$1$2$3,,')],
  ])('%s', async (_, content, ...args) => {
    const { status, messages, exported } = await importFile('members.csv', content, '--key', 'id', ...args)
    expect({ status, messages }).toEqual({ status: 0, messages: '' })
    expect(exported).toBe(ENTRIES)
  })

  test('concatenated with itself, header included', async () => {
    expect(await importFile('members.csv', TABLE + TABLE, '--key', 'id', '--allow', 'repeats')).toEqual({
      status: 0,
      messages: '',
      exported: ENTRIES,
    })
  })
})

describe('rejects an unreadable table before writing anything', () => {
  test.each<[form: string, content: string | Uint8Array, message: string, ...args: string[]]>([
    [
      'in a legacy encoding',
      inLatin1(TABLE),
      'members.csv is not UTF-8 (line 2, column 13); save it as UTF-8, or specify',
    ],
    ['in UTF-16 without a BOM', Buffer.from(TABLE, 'utf16le'), 'members.csv is UTF-16 without a byte-order mark; '],
    [
      'without a header',
      ROWS.slice(1).join('\n'),
      'members.csv needs a header with the column "id" and at least one other column. It begins with: ann, Ann, 30',
    ],
    ['without the key column', TABLE, 'needs a header with the column "nr"', '--key', 'nr'],
    ['with duplicate column names', TABLE.replace('age', 'name'), 'members.csv:1: two columns have the name "name"'],
    ['empty', '', 'members.csv is empty.'],
    ['with an unknown --strings column', TABLE, 'members.csv:1: there is no column "zip"', '--strings', 'zip'],
  ])('%s', async (_, content, message, ...args) => {
    await expect(importFile('members.csv', content, '--key', 'id', ...args)).rejects.toThrow(message)
  })
})

describe('reports an invalid row by line number, and imports the other rows', () => {
  test.each<[form: string, row: string, message: string]>([
    ['with too many cells', 'x,X,1,2,3,4,5', 'there are more cells than the 6 of the header'],
    ['with one cell', '(3 rows)', 'there is only one cell'],
    ['without a key', ',Nobody,1,,,', 'the key is empty'],
    ['with an unclosed quotation mark', 'x,"X,1,,,', 'a cell has unbalanced quotation marks'],
    ['with text after a quotation mark', 'x,"X"y,1,,,', 'a cell has unbalanced quotation marks'],
    [
      'with a key that is too long',
      `${'x'.repeat(1_025)},X,1,,,`,
      'the key must not exceed keyBytesMax, 1024 bytes; it has 1025',
    ],
    ['with a NUL in the key', 'x\0,X,1,,,', 'the key must not contain U+0000'],
  ])('%s', async (_, row, message) => {
    const saved = join(directory, 'rejected.csv')
    const [head = '', ann = '', ...rest] = ROWS
    const content = `${[head, ann, row, ...rest].join('\n')}\n`
    const { status, messages, exported } = await importFile('members.csv', content, '--key', 'id', '--rejects', saved)
    expect({ status, messages }).toEqual({ status: 1, messages: `members.csv:3: ${message}\n` })
    expect(exported).toBe(ENTRIES)
    expect(readFileSync(saved, 'utf8')).toBe(`${head}\n${row}\n`)
  })

  test('summarizes many invalid rows by reason', async () => {
    const wrong = Array.from({ length: 30 }, (_, n) => (n < 25 ? `(${n} rows)` : `,nobody ${n}`))
    const { status, messages } = await importFile('members.csv', `${TABLE}${wrong.join('\n')}`, '--key', 'id')
    const lines = messages.trimEnd().split('\n')
    expect(status).toBe(1)
    expect(lines).toHaveLength(22)
    expect(lines.slice(19)).toEqual([
      'members.csv:26: there is only one cell',
      '5 more lines: there is only one cell',
      '5 more lines: the key is empty',
    ])
  })

  test('skips an unnamed column only if that is allowed', async () => {
    const content = ROWS.map((row, index) => `${index === 0 ? '' : index},${row}`).join('\n')
    expect(await importFile('members.csv', content, '--key', 'id')).toMatchObject({ status: 1, exported: '' })
    const { status, messages, exported } = await importFile(
      'members.csv',
      content,
      '--key',
      'id',
      '--allow',
      'omissions',
    )
    const note = 'members.csv: column 1 has cells, but no name in the header, so it is left out\n'
    expect({ status, messages, exported }).toEqual({ status: 0, messages: note, exported: ENTRIES })
  })
})

describe('number-like cells', () => {
  const table = 'key;zip;price;when\na;01067;12,5;2024-01-31\nb;80331;7;31.01.2024\n'

  test('are rejected by default, with a hint about decimal commas', async () => {
    expect(await importFile('prices.csv', table)).toEqual({
      status: 1,
      messages: expect.stringMatching(/^prices.csv:2: the column "price" has "12,5", .* without --decimal-comma/),
      exported: '{"key":"b","value":{"price":7,"when":"31.01.2024","zip":80331}}\n',
    })
  })

  test.each([
    [[], 1, ''],
    [['--allow', 'text'], 1, ''],
    [['--decimal-comma'], 0, '{"key":"a","value":12000}\n'],
    [['--decimal-point'], 0, '{"key":"a","value":12.0}\n'],
    [['--strings', 'value'], 0, '{"key":"a","value":"12.000"}\n'],
  ])('12.000 between semicolons, with %j', async (options, status, exported) => {
    expect(await importFile('prices.csv', 'key;value\na;12.000\n', ...options)).toMatchObject({ status, exported })
  })

  test('a decimal point is rejected with --decimal-comma', async () => {
    expect(await importFile('prices.csv', 'key;value\na;1.250,5\nb;12.5\n', '--decimal-comma')).toMatchObject({
      status: 1,
      exported: '{"key":"a","value":1250.5}\n',
    })
  })

  const spelled = ['1,234.5', '(20.25)', '20-', '−7', '1.234,5', '４１．５', "1'234.50", 'NaN', '-inf', '#DIV/0!']
  test.each(spelled)('%s stays text only if that is allowed, and its export can be imported', async (cell) => {
    const text = `key;price;n\na;${cell};1\nb;${cell};2\n`
    expect(await importFile('prices.csv', text)).toMatchObject({ status: 1, exported: '' })
    const { status, messages, exported } = await importFile('prices.csv', text, '--allow', 'text')
    expect([status, messages.match(/stays text/g)?.length]).toEqual([0, 1])
    const { stdout } = await runClient(['--server-ip', address, 'export', '--format', 'csv', '--columns', 'price,n'])
    expect(await importFile('export.csv', stdout)).toEqual({ status: 0, messages: '', exported })
  })

  test('are interpreted according to --strings and --decimal-comma', async () => {
    const { messages, exported } = await importFile('prices.csv', table, '--strings', 'zip', '--decimal-comma')
    expect(messages).toBe('')
    expect(exported).toBe(`{"key":"a","value":{"price":12.5,"when":"2024-01-31","zip":"01067"}}
{"key":"b","value":{"price":7,"when":"31.01.2024","zip":"80331"}}
`)
  })
})

const RECORDS = '[{"id":"ann","n":9007199254740993,"f":1.0},{"id":12,"tags":["a, b","{"]}]'
const RECORD_ENTRIES =
  '{"key":"12","value":{"tags":["a, b","{"]}}\n{"key":"ann","value":{"f":1.0,"n":9007199254740993}}\n'
const PAIRS = '{"ann":{"n":9007199254740993,"f":1.0},"12":{"tags":["a, b","{"]}}'

describe('imports the same entries from any JSON layout', () => {
  test.each<[form: string, name: string, content: string | Uint8Array, ...args: string[]]>([
    ['an array', 'x.json', RECORDS, '--key', 'id'],
    ['an array on multiple lines', 'x.json', RECORDS.replaceAll(',"', '\r\n  ,\r\n  "'), '--key', 'id'],
    ['an array with a trailing comma', 'x.json', RECORDS.replace(/]$/, ',\n]'), '--key', 'id'],
    ['an array in a .jsonl file', 'x.jsonl', RECORDS.replace('},', '},\n'), '--key', 'id'],
    ['JSON lines', 'x.jsonl', RECORDS.slice(1, -1).replace('},', '}\n'), '--key', 'id'],
    ['JSON lines in a .json file', 'x.json', RECORDS.slice(1, -1).replace('},', '}\n\n   \n'), '--key', 'id'],
    ['JSON lines in a .txt file', 'x.txt', RECORDS.slice(1, -1).replace('},', '}\r\n'), '--key', 'id'],
    [
      'objects on multiple lines',
      'x.json',
      RECORDS.slice(1, -1).replace('},', '}\n').replaceAll(',"', ',\n"'),
      '--key',
      'id',
    ],
    ['in UTF-16', 'x.json', Buffer.from(`\ufeff${RECORDS}`, 'utf16le'), '--key', 'id'],
    ['an object of keys and values', 'x.json', PAIRS],
    ['an object of keys and values on multiple lines', 'x.json', PAIRS.replaceAll(',"', ',\n"').replaceAll(':', ' : ')],
    ['a list of keys and values', 'x.json', '[["ann",{"n":9007199254740993,"f":1.0}],["12",{"tags":["a, b","{"]}]]'],
  ])('%s', async (_, name, content, ...args) => {
    const { status, messages, exported } = await importFile(name, content, ...args)
    expect({ status, messages }).toEqual({ status: 0, messages: '' })
    expect(exported).toBe(RECORD_ENTRIES)
  })

  test('reports invalid records by line number, and saves them to the --rejects file', async () => {
    const saved = join(directory, 'rejected.jsonl')
    const lines = [
      '{"key":"a","value":1}',
      '{"key":"b","value":}',
      '{"value":1}',
      '{"key":"c","value":null}',
      '{"key":"d"}',
      '7',
    ]
    const { status, messages, exported } = await importFile('x.jsonl', lines.join('\n'), '--rejects', saved)
    expect(status).toBe(1)
    expect(messages.split('\n')).toEqual([
      expect.stringMatching(/^x\.jsonl:2: invalid JSON: /),
      'x.jsonl:3: there is no field "key" with the key; name another one with --key',
      'x.jsonl:4: the value is null, which stands for an absent entry',
      'x.jsonl:5: there is a key, but no value',
      'x.jsonl:6: expected an object or a [key, value] pair',
      '',
    ])
    expect(exported).toBe('{"key":"a","value":1}\n')
    expect(readFileSync(saved, 'utf8')).toBe(`${lines.slice(1).join('\n')}\n`)
  })

  test('an invalid first line does not affect the others', async () => {
    const lines = ['{"key":"a",', '{"key":"b","value":2}', '{"key":"c","value":1}', '']
    const { messages, exported } = await importFile('x.jsonl', lines.join('\n'))
    expect(messages).toMatch(/^x\.jsonl:1: invalid JSON: .*\n$/)
    expect(exported).toBe(lines.slice(1).join('\n'))
  })

  test('accepts very long lines', async () => {
    const lines = ['a', 'b'].map((key) => `{"key":"${key}","value":"${'x'.repeat(400_000)}"}\n`).join('')
    expect(await importFile('x.json', lines)).toEqual({ status: 0, messages: '', exported: lines })
  })

  test.each<[form: string, content: string, message: string]>([
    ['with a comment', '// exported today\n[]', 'x.json is not JSON: it begins with "// exported today"'],
    ['that ends early', '[{"key":"a","value":1},\n{"key":"b","va', 'x.json:2: the file ends within this value'],
    ['with trailing text', '{"a":\n1}\n,', 'x.json:3: unexpected text after the JSON value'],
    ['with a duplicate field', '[\n{"key":"a","x":1,"x":2}]', 'x.json:2: the key "x" appears twice in an object'],
  ])('reports a file %s', async (_, content, message) => {
    const messages = await importFile('x.json', content).then(
      (done) => done.messages,
      (error: unknown) => String(error),
    )
    expect(messages).toContain(message)
  })
})

describe('imports exact numbers identically in all formats, and warns once per field about inexact ones', () => {
  const numbers = ['5e-05', '7.50E-01', '-0.25', '0.12345678901234567890', '12345678901234567890']
  const exportedWith = (long: string) =>
    ['0.00005', '0.75', '-0.25', long, '"12345678901234567890"']
      .map((value, index) => `{"key":"${index}","value":{"n":${value},"t":1}}\n`)
      .join('')

  test('a table', async () => {
    const rows = numbers.map((number, index) => `${index},${number},1\n`).join('')
    const what = 'has 0.12345678901234567890, which has more digits than a float and becomes text'
    const messages = `n.csv: the column "n" ${what}; --strings stores the column as text\n`
    const exported = exportedWith('"0.12345678901234567890"')
    expect(await importFile('n.csv', `key,n,t\n${rows}`)).toMatchObject({ status: 1 })
    expect(await importFile('n.csv', `key,n,t\n${rows}`, '--allow', 'text')).toEqual({ status: 0, messages, exported })
  })

  test.each([
    ['n.jsonl', '', '\n', ''],
    ['n.json', '[', ',\n', ']'],
  ])('%s', async (name, begin, between, end) => {
    const records = numbers.map((number, index) => `{"key":"${index}","n":${number},"t":1}`).join(between)
    const what = 'has 0.12345678901234567890, which becomes 0.12345678901234568, the nearest float'
    const large = 'has 12345678901234567890, which does not fit into 64 bits and becomes text'
    const messages = `${name}: the field "n" ${what}\n${name}: the field "n" ${large}\n`
    const exported = exportedWith('0.12345678901234568')
    const text = begin + records + end
    expect(await importFile(name, text, '--allow', 'text')).toMatchObject({ status: 1 })
    expect(await importFile(name, text, '--allow', 'text,rounding')).toEqual({ status: 0, messages, exported })
  })
})

describe('entries that expire', () => {
  test('keep the expiry time from the file, and are skipped if it has passed', async () => {
    const soon = new Date(Date.now() + 3_600_000)
    const table = `key,name,$expires\na,Ann,${soon.toISOString()}\nb,Ben,\nc,Cleo,1000\n`
    expect(await importFile('x.csv', table)).toEqual({
      status: 0,
      messages: '1 expired entry was left out\n',
      exported: `{"key":"a","value":{"name":"Ann"},"$expires":${soon.getTime()}}\n{"key":"b","value":{"name":"Ben"}}\n`,
    })
  })

  test('are rejected if the expiry time is invalid', async () => {
    const records = ['"soon"', 'true', '-1', '1.5', '"2030-01-01"'].map(
      (time) => `{"key":"a","value":1,"$expires":${time}}`,
    )
    const { status, messages } = await importFile('x.jsonl', records.join('\n'))
    expect({ status, lines: messages.split('\n').length }).toEqual({ status: 1, lines: records.length + 1 })
    expect(messages).toMatch(
      /^x\.jsonl:1: \$expires must be a time in ms since 1970, or one like 2030-12-31T23:59:59Z\n/,
    )
    const late = await importFile('x.jsonl', `{"key":"a","value":1,"$expires":${Date.parse('2999-01-01')}}\n`)
    expect(late.messages).toBe(
      'x.jsonl:1: the entry expires in more than 10 years; omit the expiry to keep it forever\n',
    )
  })
})

test('--strings removes the quotation marks that an export added', async () => {
  const table = 'key,zip\na,"""80331"""\nb,01067\nc,"""=1"""\nd,7\n'
  const { exported } = await importFile('x.csv', table, '--strings', 'zip')
  const zips = ['80331', '01067', '=1', '7']
  expect(exported).toBe(zips.map((zip, n) => `{"key":"${'abcd'.charAt(n)}","value":{"zip":"${zip}"}}\n`).join(''))
})

describe('reports truncated or incomplete input', () => {
  const etcd = (rest: string) => `{"header":{"cluster_id":1},"kvs":[{"key":"YQ==","value":"MQ=="}${rest}`
  test.each<[form: string, name: string, content: string, message: string]>([
    [
      'a JSON array cut off between two elements',
      'x.json',
      '[{"key":"a","value":"1"},\n',
      'x.json:2: the file ends before its last bracket',
    ],
    [
      'one page of a longer etcd listing',
      'x',
      etcd('],"more":true,"count":2}\n'),
      'x:1: further entries are missing ("more": true); call',
    ],
    ['a truncated etcd dump', 'x', etcd(','), 'x:1: the file ends before its last bracket'],
    ['an etcd dump cut off after its entries', 'x', etcd('],"cou'), 'x:1: the etcdctl output is truncated'],
    ['two etcd dumps', 'x', etcd(']}\n') + etcd(']}\n'), 'x:1: the etcdctl output is truncated, or followed by'],
  ])('%s', async (_, name, content, message) => {
    const { status, messages, exported } = await importFile(name, content)
    expect({ status, exported }).toEqual({ status: 1, exported: '{"key":"a","value":"1"}\n' })
    expect(messages).toContain(message)
  })

  test("rejects a database's text dump format before writing anything", async () => {
    const table = `key\tpath\n${'a\tC:\\\\x\n'.repeat(40_000)}b\t\\N\n`
    await expect(importFile('x.tsv', table)).rejects.toThrow('x.tsv:40002: the cell \\N indicates a database dump')
  })
})

describe("imports the output of other stores' clients", () => {
  const strings = `{"key":"counter","value":"12"}
{"key":"empty","value":""}
{"key":"lines","value":"two\\nlines"}
{"key":"session/1","value":"x"}
{"key":"user/ann","value":"{\\"age\\": 30}"}
{"key":"user/zoë","value":"Zoë, \\"the first\\""}
`
  test.each([
    ['etcdctl get --prefix "" -w json', 'etcdctl-get.txt', `{"key":"bytes","value":{"$bytes":"/wA="}}\n${strings}`],
    ['redis-cli --json EVAL …', 'redis-cli-eval.txt', strings],
  ])('%s', async (_, name, entries) => {
    const printed = readFileSync(new URL(`testing/${name}`, import.meta.url))
    expect(await importFile('printed', printed)).toEqual({ status: 0, messages: '', exported: entries })
  })

  const consul = `[
	{
		"key": "config/",
		"flags": 0,
		"value": ""
	},
	{
		"key": "config/a",
		"flags": 42,
		"value": "eyJhIjoxfQ=="
	}
]`
  const response = `[{"LockIndex":0,"Key":"config/","Flags":0,"Value":null,"CreateIndex":7,"ModifyIndex":7},
    {"LockIndex":0,"Key":"config/a","Flags":42,"Value":"eyJhIjoxfQ==","CreateIndex":8,"ModifyIndex":8}]`
  test.each([
    ['consul kv export', consul],
    ['the HTTP API of Consul', response],
  ])('%s', async (_, printed) => {
    expect(await importFile('kv.json', printed, '--allow', 'omissions')).toEqual({
      status: 0,
      messages: 'kv.json: the field "flags" has no counterpart and is left out\n',
      exported: '{"key":"config/","value":""}\n{"key":"config/a","value":"{\\"a\\":1}"}\n',
    })
  })

  test('decodes Consul entries without flags, or warns if they are ambiguous', async () => {
    const bare = '[{"key":"a","value":"aGk="}]'
    const decoded = { status: 0, messages: '', exported: '{"key":"a","value":"hi"}\n' }
    expect((await importFile('kv.json', bare)).messages).toContain('--format consul')
    expect(await importFile('kv.json', bare, '--format', 'consul')).toEqual(decoded)
    expect(await importFile('kv.json', '[{"Key":"a","Value":"aGk=","ModifyIndex":8}]')).toEqual(decoded)
  })

  test("does not decode records that only resemble Consul's", async () => {
    const record = '[{"key":"a","flags":0,"value":"hello"}]'
    expect((await importFile('kv.json', record)).exported).toBe('{"key":"a","value":{"flags":0,"value":"hello"}}\n')
    const exact = await importFile('kv.json', record.replace('hello', 'test'), '--format', 'json')
    expect(exact.exported).toBe('{"key":"a","value":{"flags":0,"value":"test"}}\n')
  })
})
