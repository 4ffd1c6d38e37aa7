import { expect, test } from 'vitest'
import { compileModule } from '../../../lang/module/module.ts'
import { openApiOf } from './openapi.ts'

function schemasOf(declarations: string): Record<string, unknown> {
  return JSON.parse(JSON.stringify(openApiOf(compileModule(`module m; ${declarations}`)))).components.schemas
}

test('the document lists the abort codes that can reach a caller', () => {
  const { AbortCode, Aborted } = schemasOf(`program inner() { abort "caught"; }
    program helper() { abort {code: "poor", missing: 1}; }
    export program f(n: int) { try { inner(); } catch _ { helper(); } if n > 0 { abort "gone"; } abort "poor"; }`)
  expect(AbortCode).toEqual({ type: 'string', enum: ['poor', 'gone'] })
  const code = { $ref: '#/components/schemas/AbortCode' }
  expect(Aborted).toMatchObject({ properties: { value: { anyOf: [code, { properties: { code } }, {}] } } })
})

test('a computed abort code can be any string', () => {
  expect(schemasOf('export program f(why: string) { abort why == "" ? "empty" : why; }').AbortCode).toEqual({
    anyOf: [{ type: 'string', enum: ['empty'] }, { type: 'string' }],
  })
})

test('the document contains only the types that exported programs accept or return', () => {
  const schemas = schemasOf(`type Out = {lines: [Line]?}; type Line = {[string]: Cents}; type Cents = int;
    type In = Id; type Id = string; type Secret = {hash: Hash, id: Id}; type Hash = bytes;
    key secret("secret"): Secret; program helper(): Secret? { return get secret(); }
    export program f(id: In): Out { return {}; }`)
  const names = ['Aborted', 'Cents', 'Id', 'In', 'Line', 'Out', 'Problem', 'fCommitted', 'fRequest']
  expect(Object.keys(schemas).sort()).toEqual(names)
})

test('a default is optional only in a request, a union has a discriminator, and fields have their comments', () => {
  const schemas = schemasOf(`type Grant = {
      /// What it pays for.
      scope: string = "*",
    };
    export program f(grant: Grant, size: int = 5): {status: "ok", grant: Grant} | {status: "no_credit" | "closed"} { abort 1; }`)
  const to = (name: string) => `#/components/schemas/${name}`
  const scope = { type: 'string', description: 'What it pays for.' }
  expect(schemas.Grant).toEqual({ type: 'object', required: ['scope'], properties: { scope } })
  expect(schemas.GrantInput).toEqual({
    type: 'object',
    required: [],
    properties: { scope: { ...scope, default: '*' } },
  })
  expect(schemas.fRequest).toMatchObject({ required: ['grant'], properties: { grant: { $ref: to('GrantInput') } } })
  const mapping = { ok: to('fResultOk'), no_credit: to('fResultNoCredit'), closed: to('fResultNoCredit') }
  const oneOf = [{ $ref: mapping.ok }, { $ref: mapping.closed }]
  expect(schemas.fCommitted).toMatchObject({
    properties: { value: { anyOf: [{ oneOf, discriminator: { propertyName: 'status', mapping } }, { type: 'null' }] } },
  })
  expect(schemas.fResultOk).toMatchObject({ properties: { grant: { $ref: to('Grant') } } })
})
