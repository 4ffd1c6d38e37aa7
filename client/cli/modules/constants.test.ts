import ts from 'typescript'
import { expect, test } from 'vitest'
import { compileModule } from '../../../lang/index.ts'
import { typeScriptOf } from './typescript.ts'

test('a generated client exports the constants, and sends those that a program needs', async () => {
  const module = compileModule(`module bank;
const FEE = -1_000; const class = "a\\"b"; const __proto__ = true; const LARGE = 9007199254740993; const RATE = 0.5;
export program fee() { return FEE; }`)
  const generated: Record<string, unknown> = {}
  new Function(
    'exports',
    ts.transpile(typeScriptOf(module), { module: ts.ModuleKind.CommonJS, target: ts.ScriptTarget.ES2022 }),
  )(generated)
  expect(Object.entries(generated.bankConstants as object)).toEqual([
    ['FEE', -1000],
    ['class', 'a"b'],
    ['__proto__', true],
    ['LARGE', 9007199254740993n],
    ['RATE', 0.5],
  ])
  const bank = generated.bank as (db: object) => { fee(): unknown }
  expect(bank({ call: (program: unknown) => program }).fee()).toEqual({ text: module.programs[0]?.text })
})
