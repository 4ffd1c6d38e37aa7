import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { runClient } from '../../testing/run-client.ts'

const BANK = 'module bank;\n\n/// Grüße\nexport program greet(): string {\n  return "two\nlines";\n}\n'
const PASSED = { status: 0, stdout: '', stderr: '' }
let directory: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-check-'))
})

afterEach(() => rmSync(directory, { recursive: true }))

function save(name: string, content: string | Uint8Array): string {
  writeFileSync(join(directory, name), content)
  return join(directory, name)
}

const asOnWindows = (text: string) => `\ufeff${text.replaceAll('\n', '\r\n')}`

test('check reports the errors of all files as file:line:column', async () => {
  const module = save('a.decree', asOnWindows('module a;\nexport program f() {\n  return 1 +;\n}\n'))
  const bare = save('b.decree', asOnWindows('return nothing;'))
  const { status, stderr } = await runClient(['check', module, save('c.decree', BANK), bare])
  expect(status).toBe(1)
  expect(stderr.replace(/error: .*/g, 'error')).toBe(
    `${module}:3:13: error\n  return 1 +;\n            ^\n${bare}:1:8: error\nreturn nothing;\n       ^\n`,
  )
})

test.each([
  ['put "k" 1 ttl 30;', 'note', 0],
  ['module a; export program f() { put "k" 1 ttl 30; }', 'error', 1],
])('the compiler note for %s has severity %s', async (text, severity, expected) => {
  const file = save('a.decree', text)
  const { status, stdout } = await runClient(['check', '--json', file])
  expect(JSON.parse(stdout).problems).toMatchObject([{ file, line: 1, severity }])
  expect(status).toBe(expected)
})

test.each([
  ['.ts', []],
  ['.openapi.json', ['--openapi']],
])('check fails if the generated %s file is out of date, ignoring line endings', async (suffix, flags) => {
  const file = save('bank.decree', BANK)
  expect(await runClient(['types', ...flags, file])).toMatchObject({ status: 0, stdout: `wrote ${file}${suffix}\n` })
  save('bank.decree', Buffer.from(asOnWindows(BANK), 'utf16le'))
  save(`bank.decree${suffix}`, asOnWindows(readFileSync(file + suffix, 'utf8')))
  expect(await runClient(['check', file])).toEqual(PASSED)
  save('bank.decree', BANK.replace('greet', 'welcome'))
  const stderr = expect.stringContaining(`${file}${suffix}:1:1: error: this file is out of date`)
  expect(await runClient(['check', file])).toEqual({ status: 1, stdout: '', stderr })
})

test("check accepts another release's file until the module changes, but not an edited file of this release", async () => {
  const file = save('bank.decree', BANK)
  await runClient(['types', file])
  const edited = readFileSync(`${file}.ts`, 'utf8').replace(/^\$brand.*\n/gm, '')
  save('bank.decree.ts', edited)
  expect((await runClient(['check', file])).status).toBe(1)
  save('bank.decree.ts', edited.replace(/^\/\/ Generator.*\n/m, ''))
  expect(await runClient(['check', file])).toEqual(PASSED)
  save('bank.decree', BANK.replace('two', 'six'))
  expect((await runClient(['check', file])).status).toBe(1)
})

test('types recommends a .gen.ts file, and updates an existing one with its options', async () => {
  const file = save('bank.decree', BANK)
  const out = join(directory, 'bank.gen.ts')
  expect((await runClient(['types', file])).stderr).toContain(`prefer --out ${out}`)
  await runClient(['types', '--int', 'number', '--out', out, file])
  save('bank.decree', BANK.replace('greet', 'welcome'))
  expect(await runClient(['types', file])).toEqual({ ...PASSED, stdout: `wrote ${out}\nwrote ${file}.ts\n` })
  expect(readFileSync(out, 'utf8')).toMatch(/--int number.*welcome/s)
  rmSync(`${file}.ts`)
  expect(await runClient(['types', file])).toEqual({ ...PASSED, stdout: `wrote ${out}\n` })
})

test.each(['', 'return 1;', 'module a;', 'module a; export', 'module a; export program f() { put "k" 1 ttl 30; }'])(
  'types writes nothing for %j',
  async (text) => {
    expect((await runClient(['types', save('a.decree', text)])).status).toBe(1)
    expect(readdirSync(directory)).toEqual(['a.decree'])
  },
)

test.each([
  ['bank.gen.ts', ['--int', 'number'], true],
  ['bank.gen.ts', ['--int', 'bigint'], true],
  ['bank.json', ['--openapi'], true],
  ['src/{name}.ts', [], false],
])('check verifies the output file %s', async (name, flags, isFound) => {
  const file = save('bank.decree', BANK)
  const out = ['--out', join(directory, name)]
  const check = () => runClient(['check', ...(isFound ? [] : out), file])
  save('bank.ts', 'export {}')
  expect((await runClient(['check', ...out, file])).stderr).toContain('this file is missing')
  await runClient(['types', ...flags, ...out, file])
  expect(await check()).toEqual(PASSED)
  save('bank.decree', BANK.replace('greet', 'welcome'))
  const command = ['types', ...flags, ...out, file].map((word) => word.replace('{name}', 'bank'))
  expect((await check()).stderr).toContain(`out of date; run: decree-client ${command.join(' ')}\n`)
  await runClient(command)
  expect(await check()).toEqual(PASSED)
})

test('types --out replaces neither a source file nor the output for another module', async () => {
  const files = [save('a.decree', BANK), save('b.decree', BANK.replace('bank', 'b'))]
  await expect(runClient(['types', '--out', save('a.ts', 'export {}'), ...files])).rejects.toThrow('not a generated')
  await expect(runClient(['types', '--out', join(directory, 'c.ts'), ...files])).rejects.toThrow('two modules')
})

test.each(['check', 'types'])('%s reports all type errors of a module', async (command) => {
  const file = save(
    'a.decree',
    `module a;\nexport program f(): int { return "x"; }\nexport program g(): bool { return 1; }`,
  )
  const { status, stdout } = await runClient([command, '--json', file])
  expect(JSON.parse(stdout).problems).toMatchObject([2, 3].map((line) => ({ line, severity: 'error' })))
  expect(status).toBe(1)
})

test.each([
  ['a guess', 'return exists like(to, from);', 'warning: .* \\[argument-order\\]', 0],
  ['an error', '_x: Like = merge(old, {when: 1});', 'error: .* \\[extra-field\\]', 1],
])('check and types name the rule of %s', async (_, body, line, status) => {
  const keys = 'type Like = {n: int}; key like("like", from: string, to: string): Like;'
  const file = save('a.decree', `module a; ${keys} export program f(from: string, to: string, old: Like) { ${body} }`)
  for (const command of ['check', 'types'])
    expect(await runClient([command, file])).toMatchObject({ status, stderr: expect.stringMatching(line) })
})

test('check rejects two files that declare one module, but accepts one file under two paths', async () => {
  const a = save('a.decree', BANK)
  const b = save('b.decree', BANK)
  const stderr = expect.stringContaining(`${b}:1:1: error: ${a} also declares the module bank`)
  expect(await runClient(['check', a, b])).toEqual({ status: 1, stdout: '', stderr })
  expect(await runClient(['check', a, `${directory}/./a.decree`])).toEqual(PASSED)
})

test.each([
  [0, 'exports no programs'],
  [40, 'the limit for a deployed module is 2097152'],
])('check rejects a module with %i large programs, as deploy would', async (length, message) => {
  const programs = Array.from({ length }, (_, index) => `export program f${index}() { return large(); }`)
  // Programs cannot share their copies of a helper if all are on one line.
  const file = save('a.decree', `module a;\nprogram large() { return "${'x'.repeat(60_000)}"; }${programs.join('')}`)
  expect(await runClient(['check', file])).toMatchObject({ status: 1, stderr: expect.stringContaining(message) })
})

test('format keeps CRLF line endings, including those in strings', async () => {
  const file = save('a.decree', asOnWindows(BANK))
  expect(await runClient(['format', '--check', file])).toEqual(PASSED)
  await runClient(['format', '--write', save('a.decree', asOnWindows(BANK.replace('  return', 'return')))])
  expect(readFileSync(file, 'utf8')).toBe(asOnWindows(BANK))
  expect((await runClient(['format'], 'return "a\nb";\r\n')).stdout).toBe('return "a\nb";\n')
})

test('the shop example is formatted, and its generated code is up to date', async () => {
  const shop = fileURLToPath(new URL('../../../docs/examples/shop/shop', import.meta.url))
  expect(await runClient(['check', shop])).toEqual(PASSED)
  expect(await runClient(['format', '--check', shop])).toEqual(PASSED)
})

test('only check warns about growing reads, and it still succeeds', async () => {
  const growing = [
    'n += len(scan post());',
    'n += len([p for _, p in scan byTag("a") reverse]);',
    'for _, _p in scan post() from key(1) { n += _p.likes; }',
    'n += len(scan "log/" to "m");',
    'n += len(scan byTag() groups);',
    'n += len(scan post() from key(1) to key(n));',
    'delete scan post();',
  ]
  const file = save(
    'blog.decree',
    `module blog; key post("post", id: int): {tag: string, likes: int};
    index byTag of post(tag) count(tag); export program p() { n = byTag("a").count;
      ${growing.join('\n')}
      n += len(scan post() limit 5);
      delete scan byTag("a"); // decree-ignore(growing-read)
      return [n, page post() limit 5];
    }`,
  )
  const { status, stdout } = await runClient(['check', '--json', file])
  expect(JSON.parse(stdout).problems).toMatchObject(
    growing.map((_, at) => ({ line: at + 3, severity: 'warning', rule: 'growing-read' })),
  )
  expect(status).toBe(0)
  expect(await runClient(['types', '--out', `${file}.ts`, file])).toMatchObject({ status: 0, stderr: '' })
})

test.each(['bench/applications/desk.decree', 'bench/applications/tpcc.decree', 'docs/examples/shop/shop'])(
  'check is silent on %s',
  async (path) => {
    expect(await runClient(['check', fileURLToPath(new URL(`../../../${path}`, import.meta.url))])).toEqual(PASSED)
  },
)

test('check warns once if modules disagree about a key, and fails with --strict', async () => {
  const a = save('a.decree', 'module a; key n("n"): float; export program p() { put n() 0.5; }')
  const b = save('b.decree', 'module b;\nkey n("n"): int; export program p() {}')
  const { status, stderr } = await runClient(['check', a, b, a])
  expect([status, stderr.match(/.* disagree/g)]).toEqual([0, [`${b}:2:1: warning: b and a disagree`]])
  expect(await runClient(['check', a, b, '--strict'])).toMatchObject({ status: 1 })
})
