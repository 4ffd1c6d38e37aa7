import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { explain, format, program } from '../index.ts'
import { runClient as run } from '../testing/run-client.ts'
import { UsageError } from './usage.ts'

let directory: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-tools-'))
})

afterEach(() => {
  rmSync(directory, { recursive: true })
  vi.unstubAllEnvs()
})

function file(name: string, text: string | Uint8Array): string {
  const path = join(directory, name)
  writeFileSync(path, text)
  return path
}

test('an environment variable that points to a missing file is reported by name, except by offline commands', async () => {
  vi.stubEnv('DECREE_TLS_CA', 'nowhere.pem')
  await expect(run(['status'])).rejects.toThrow('DECREE_TLS_CA: nowhere.pem cannot be read: there is no such file.')
  await expect(run(['--ca', 'other.pem', 'status'])).rejects.toThrow('--ca: other.pem cannot be read')
  expect(await run(['explain', '-e', 'get "a";'])).toMatchObject({ status: 0 })
  await expect(run(['cert', 'client', 'not/a/name'])).rejects.not.toThrow('nowhere.pem')
})

describe('client explain', () => {
  test('prints keys, parameters, cost and shape without contacting a server', async () => {
    const { status, stdout } = await run(['explain', '-e', 'put "a" get $k; for x in scan "s/" { get (x); }'])
    expect(status).toBe(0)
    expect(stdout.split('\n').map((line) => line.replace(/ {2,}/g, ' '))).toEqual([
      'kind: can write',
      'reads: $k, keys computed at run time',
      'scans: "s/"…',
      'writes: "a"',
      'parameters: $k (a key)',
      'variables: x',
      expect.stringMatching(/^cost: at least \d+ of 100,000; loops cost .*; scans cost .*; values of .*$/),
      'size: 47 of 65,536 bytes, 17 of 8,000 tokens, nested 2 of 64 levels',
      'shape:',
      ' put ‹string› get $k;',
      ' for x in scan ‹string› {',
      ' get x;',
      ' }',
      '',
    ])
  })

  test('reads the program from a file or standard input, and supports --json', async () => {
    const path = file('p', 'get "a";')
    for (const given of [
      await run(['explain', '--file', path, '--json']),
      await run(['--json', 'explain'], 'get "a";'),
    ]) {
      expect(given.status).toBe(0)
      expect(JSON.parse(given.stdout)).toMatchObject({
        status: 'explained',
        canWrite: false,
        reads: { keys: ['a'], parameters: [], computed: false },
        cost: { least: 26, most: 26, max: 100_000 },
        shape: 'get ‹string›;\n',
      })
    }
  })

  test('warns about likely mistakes', async () => {
    const { stdout } = await run(['explain', '-e', 'get "a"; return get "b/" + $c;'])
    expect(stdout).toMatch(/^note: {7}this reads the key "b\/" .* \(line 1, column 17\)$/m)
  })

  test('reports a compile error with its position and exits with status 1', async () => {
    const wrong = await run(['explain', '-e', 'put "a"'])
    expect(wrong).toMatchObject({ status: 1, stdout: '' })
    expect(wrong.stderr).toMatch(/^error: expected .* \(line 1, column 8\)\nput "a"\n {7}\^\n$/)
    const json = await run(['explain', '--json', '-e', 'x = y;'])
    expect(JSON.parse(json.stdout)).toMatchObject({ status: 'error', code: 'unknown_name', outcome: 'none' })
    expect(json.status).toBe(1)
  })
})

describe('client format', () => {
  test('prints the formatted program from a file, standard input or -e', async () => {
    const path = file('p', 'get"a" ;// c')
    const expected = { status: 0, stdout: 'get "a"; // c\n', stderr: '' }
    expect(await run(['format', path])).toEqual(expected)
    expect(await run(['format'], 'get"a" ;// c')).toEqual(expected)
    expect(await run(['format', '-e', 'get"a" ;// c'])).toEqual(expected)
  })

  test('--check lists unformatted files, and --write formats them', async () => {
    const good = file('good', 'get "a";\n')
    const bad = file('bad', 'get"a";')
    expect(await run(['format', '--check', good])).toEqual({ status: 0, stdout: '', stderr: '' })
    expect(await run(['format', '--check', good, bad])).toMatchObject({
      status: 1,
      stdout: `${bad} is not formatted\n`,
    })
    expect(readFileSync(bad, 'utf8')).toBe('get"a";')
    expect(await run(['format', '--write', good, bad])).toMatchObject({ status: 0, stdout: `${bad} was formatted\n` })
    expect(readFileSync(bad, 'utf8')).toBe('get "a";\n')
    expect(await run(['format', '--check'], 'get"a";')).toMatchObject({
      status: 1,
      stdout: 'the program is not formatted\n',
    })
  })

  test('reports and skips a file with a syntax error, and formats the rest', async () => {
    const wrong = file('wrong', 'put"a"')
    const bad = file('bad', 'get"a";')
    const { status, stderr } = await run(['format', '--write', wrong, bad])
    expect(status).toBe(1)
    expect(stderr).toContain(`${wrong}: error: expected`)
    expect([readFileSync(wrong, 'utf8'), readFileSync(bad, 'utf8')]).toEqual(['put"a"', 'get "a";\n'])
  })

  test("--write preserves a file's encoding, and does not touch a file that it cannot decode or encode", async () => {
    const utf16 = file('utf16', Buffer.from('\ufeffput"city" "Zürich";', 'utf16le'))
    await run(['format', '--write', utf16])
    expect(readFileSync(utf16).toString('utf16le')).toBe('\ufeffput "city" "Zürich";\n')

    const bytes = Buffer.from('put"city" "Zürich";', 'latin1')
    const page = file('page', bytes)
    await expect(run(['format', '--write', page])).rejects.toThrow(/page is not UTF-8 \(line 1, column 13\)/)
    const named = ['format', '--encoding', 'windows-1252']
    await expect(run([...named, '--write', page])).rejects.toThrow(/in windows-1252, which --write cannot write/)
    expect(readFileSync(page).equals(bytes)).toBe(true)
    expect(await run([...named, page])).toMatchObject({ status: 0, stdout: 'put "city" "Zürich";\n' })
  })

  test('--json prints all results on one line', async () => {
    const wrong = file('wrong', 'put"a"')
    const bad = file('bad', 'get"a";')
    expect(JSON.parse((await run(['format', '--json', bad])).stdout)).toEqual({
      status: 'formatted',
      programs: [{ file: bad, changed: true, text: 'get "a";\n' }],
    })
    const both = await run(['--json', 'format', '--check', wrong, bad])
    expect(both.status).toBe(1)
    expect(JSON.parse(both.stdout)).toMatchObject({
      status: 'error',
      programs: [
        { file: wrong, code: 'syntax_error' },
        { file: bad, changed: true },
      ],
    })
  })

  test.each([
    [['format', '--check', '--write', 'a'], /cannot be used together/],
    [['format', '--write'], /--write needs files/],
    [['format', 'a', 'b'], /several files need/],
    [['format', '-e', '', 'a'], /cannot be used together/],
    [['format', '--file', 'a'], /--file cannot be used with format/],
    [['format', '--param', 'a=1'], /--param cannot be used with format/],
    [['format', '/nowhere/at/all'], /cannot be read/],
    [['explain', '--repl'], /--repl cannot be used with explain/],
    [['explain', 'get'], /too many arguments/],
    [['explain', '-e', '', '--file', 'x'], /cannot be used together/],
  ])('rejects %j with a one-line usage error', async (args, message) => {
    const error = await run(args).catch((thrown: unknown) => thrown)
    expect(error).toBeInstanceOf(UsageError)
    expect(error).toMatchObject({ status: 2, message: expect.stringMatching(message) })
    expect((error as UsageError).message).not.toContain('\n')
  })
})

describe('the library', () => {
  test('explains and formats programs', async () => {
    expect(await explain(program`put ${'k'} ${1};`)).toMatchObject({
      parameters: [
        { name: 'p0', isKey: true },
        { name: 'p1', isKey: false },
      ],
      writes: { keys: [], parameters: ['p0'], computed: false },
    })
    expect(await format('get("a");')).toBe('get "a";\n')
  })

  test('rejects invalid input with an error code', async () => {
    const place = { code: 'syntax_error', outcome: 'none', position: { line: 1, column: 4 } }
    await expect(explain('get')).rejects.toMatchObject(place)
    await expect(format('get')).rejects.toMatchObject(place)
    await expect(explain(1 as unknown as string)).rejects.toMatchObject({ code: 'invalid_argument' })
  })
})
