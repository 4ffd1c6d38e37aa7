import { createConfig, lintFromString } from '@redocly/openapi-core'
import openapiTS, { astToString } from 'openapi-typescript'
import { expect, test } from 'vitest'
import { compileModule } from '../../../lang/module/module.ts'
import { openApiOf } from './openapi.ts'

const SHOP = `module shop;
type Status = "new" | "paid";
type Problem = {status: Status, before: Status?, "x-y": "a" | "b"};
export program save(problem: Problem): Problem { return problem; }
/// Places an order.
export program order(items: [{id: int, price: float?}], flags: {[string]: bool}, photo: bytes?, extra: any): string { abort 1; }
export program ping() {}`

const source = JSON.stringify(openApiOf(compileModule(SHOP)))

test('the generated document is valid OpenAPI', async () => {
  const problems = await lintFromString({ source, config: await createConfig({ extends: ['recommended'] }) })
  expect(problems.filter(({ severity }) => severity === 'error')).toEqual([])
})

test('a standard generator derives the types of arguments and results', async () => {
  const generated = astToString(await openapiTS(source))
  expect(generated).toContain('Places an order.')
  const code = generated.replace(/\/\*\*.*?\*\//gs, '').replace(/\s+/g, ' ')
  for (const part of [
    '"/v1/call/shop.order"',
    '"Idempotency-Key"?: string',
    'items: { id: number; price?: number | null; }[];',
    'flags: { [key: string]: boolean; };',
    'photo?: { $bytes: string; } | null;',
    'extra: unknown;',
    'Status: "new" | "paid";',
    'before?: components["schemas"]["Status"] | null; "x-y": "a" | "b";',
    'saveRequest: { problem: components["schemas"]["Problem_"]; }',
    '"application/json": components["schemas"]["saveRequest"]',
    'orderCommitted: { status: "committed"; revision: number; value: string | null; complete?: boolean; }',
    'components["schemas"]["orderCommitted"] | components["schemas"]["Aborted"]',
  ]) {
    expect(code).toContain(part)
  }
})

test('only programs that write list the unique indexes', () => {
  const module = compileModule(`${SHOP} key k("k", id: int): {a: int}; unique index byA of k(a);
    export program add() { put k(1) {a: 1}; }`)
  expect(JSON.stringify(openApiOf(module)).match(/"409":.*?"content"/g)).toEqual([expect.stringContaining('shop.byA')])
})
