import ts from 'typescript'
import { expect, test } from 'vitest'
import { compileModule } from '../../../lang/index.ts'
import { openLocal } from '../../local.ts'
import { typeScriptOf, typeScriptOrigin } from './typescript.ts'

const SOURCE = `module bank;
const FEE = 5; const RATE = 2.0;
type Cents = int;
type Line = {cents: Cents, rate: float, tip: int?, "__proto__": int, extra: any, photo: bytes};
export program echo(lines: {[string]: [Line?]}): {[string]: [Line?]} { return lines; }
export program fee(): int { return FEE; }
export program one(r: {k: "int", n: int} | {k: "float", n: float}): {k: "int", n: int} | {k: "float", n: float} { return r; }
export program fail(): int { abort 7; }`

interface Generated {
  bankConstants: object
  bankClient(db: object): Record<'echo' | 'one' | 'fee' | 'fail', (args?: object) => Promise<unknown>>
  bankLive(db: object): { fee(): AsyncIterable<unknown> }
}

test('with --int bigint, every declared int is a bigint, and nothing else is', async () => {
  const text = typeScriptOf(compileModule(SOURCE), { int: 'bigint' })
  expect(typeScriptOrigin(text)).toEqual({ name: 'bank', int: 'bigint' })
  expect(text).toContain('export type Cents = bigint\n')
  const generated = {} as Generated
  const code = ts.transpile(text, { module: ts.ModuleKind.CommonJS, target: ts.ScriptTarget.ES2022 })
  new Function('exports', code)(generated)
  expect(generated.bankConstants).toEqual({ FEE: 5n, RATE: 2 })

  await using db = await openLocal()
  const bank = generated.bankClient(db)
  const line = { cents: 1n, rate: 2, ['__proto__']: 3n, extra: { cents: 4 }, photo: expect.any(Uint8Array) }
  const lines = (photo: unknown) => ({
    a: [{ ...line, photo }, null],
    b: [{ ...line, photo, cents: 2n ** 63n - 1n, tip: 0n }],
  })
  expect(await bank.echo({ lines: lines(new Uint8Array(1)) })).toEqual(lines(line.photo))
  expect(await bank.one({ r: { k: 'int', n: 1 } })).toEqual({ k: 'int', n: 1n })
  expect(await bank.one({ r: { k: 'float', n: 1 } })).toEqual({ k: 'float', n: 1 })
  expect(await bank.fee()).toBe(5n)
  await expect(bank.fail()).rejects.toMatchObject({ value: 7 })
  const live = generated.bankLive(db).fee()[Symbol.asyncIterator]()
  expect((await live.next()).value).toBe(5n)
  await live.return?.()
})
