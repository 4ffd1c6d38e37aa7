import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import ts from 'typescript'
import { expect, onTestFinished, test, vi } from 'vitest'
import { compileModule } from '../../../lang/index.ts'
import { ROOT } from '../../../test/docs/blocks.ts'
import { compilerOptions, formatDiagnostics } from '../../../test/docs/snippets.ts'
import type { CallResult, Database, ModuleOptions } from '../../index.ts'
import { openLocal } from '../../local.ts'
import { failure } from '../../testing/connections.ts'
import { typeScriptOf } from './typescript.ts'

const BANK = `module bank;
/// Pays into accounts/*/balance.
export program pay(to: string, cents: int, memo: string?): int { put to get to + cents; return get to; }
export program find(tags: [string?], rates: {[string]: float}): {name: string, photo: bytes?}? { return null; }
export program quote(): string { return "\`\${1}\\\\\r"; }
export program fail(n: int) { return 1 / n; }`

const ODD_NAMES = `module class;
export program then() { return 1; }
export program then_() { return 2; }
export program __proto__(__proto__: int) { return __proto__; }
export program new(this: any, default: {}) { return 4; }`

type Methods = Record<string, (args?: object, options?: object) => Promise<CallResult>>

function load(source: string): Record<string, (db: Pick<Database, 'call'>, options?: ModuleOptions) => Methods> {
  const exports = {}
  const options = { module: ts.ModuleKind.CommonJS, target: ts.ScriptTarget.ES2022 }
  new Function('exports', ts.transpile(typeScriptOf(compileModule(source)), options))(exports)
  return exports
}

test('generated code runs without a deployment, and its errors point into the source', async () => {
  await using db = await openLocal()
  const bank = load(BANK).bank!(db)
  expect((await bank.pay!({ to: 'ann', cents: 2n ** 60n, memo: undefined })).value).toBe(2n ** 60n)
  expect((await bank.quote!()).value).toBe(`\`\${1}\\\r`)
  const error = await failure(bank.fail!({ n: 0 }))
  expect(error).toMatchObject({ code: 'division_by_zero', program: 'bank.fail', position: { line: 7, column: 40 } })
})

test('with the `stored` option, generated code calls programs by name', async () => {
  const call = vi.fn()
  await load(BANK).bank!({ call }, { stored: true }).fail!({ n: 1 }, { timeoutMs: 7 })
  expect(call.mock.calls).toEqual([['bank.fail', { n: 1 }, { timeoutMs: 7 }]])
})

test('handles names that are special in JavaScript', async () => {
  await using db = await openLocal()
  const methods = load(ODD_NAMES).class_!(db)
  expect(Object.keys(methods)).toEqual(['then__', 'then_', '__proto__', 'new'])
  const args = [{}, {}, JSON.parse('{"__proto__": 3}'), { this: null, default: {} }]
  const results = await Promise.all(Object.values(methods).map((method, index) => method(args[index])))
  expect(results.map(({ value }) => value)).toEqual([1, 2, 3, 4])
})

test('documentation comments are kept', () => {
  expect(typeScriptOf(compileModule(BANK))).toContain('/** Pays into accounts/*\\/balance. */\n    pay(')
})

const APPLICATION = `import { connect } from 'decree'
import { bank } from './bank.mts'
const programs = bank(await connect())
await programs.quote()
const paid = await programs.pay({ to: 'ann', cents: 1n, memo: undefined }, { timeoutMs: 1 })
if (paid.complete) paid.value satisfies number | bigint
const found = await programs.find({ tags: ['a', null], rates: { eur: 1.5 } })
if (found.complete && found.value) found.value.name satisfies string
// @ts-expect-error: a misspelled program
programs.pya({ to: 'ann', cents: 1 })
// @ts-expect-error: a wrong type
programs.pay({ to: null, cents: 1 })
// @ts-expect-error: a missing argument
programs.pay({ to: 'ann' })
// @ts-expect-error: an unknown argument
programs.quote({ to: 'ann' })
// @ts-expect-error: the program may have aborted
paid.value satisfies number | bigint | null
// @ts-expect-error: the result may be incomplete
if (paid.status === 'committed') paid.value satisfies number | bigint
// @ts-expect-error: an int may be a bigint
if (paid.complete) paid.value satisfies number
// @ts-expect-error: an optional field may be absent
if (found.complete && found.value) found.value.photo satisfies Uint8Array | null
`

test('the compiler accepts generated code and correct calls, and rejects wrong ones', () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-types-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const texts = { bank: typeScriptOf(compileModule(BANK)), odd: typeScriptOf(compileModule(ODD_NAMES)), APPLICATION }
  const files = Object.entries(texts).map(([name, text]) => {
    const file = join(directory, `${name}.mts`)
    writeFileSync(file, text)
    return file
  })
  const paths = { decree: [join(ROOT, 'client/index.ts')] }
  const program = ts.createProgram(files, compilerOptions({ noEmit: true, rootDir: undefined, paths }))
  expect(
    formatDiagnostics(files.flatMap((file) => ts.getPreEmitDiagnostics(program, program.getSourceFile(file)))),
  ).toEqual([])
})
