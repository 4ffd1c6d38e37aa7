import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createConfig, lintFromString } from '@redocly/openapi-core'
import openapiTS, { astToString } from 'openapi-typescript'
import ts from 'typescript'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { ROOT } from '../docs/blocks.ts'
import { runCommand } from '../support/commands.ts'
import { type HttpNode, startHttpNode } from '../support/http-node.ts'

interface Description {
  readonly openapi: string
  readonly info: { readonly version: string }
  readonly components: { readonly schemas: object }
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>
}

interface Operation {
  readonly operationId: string
  readonly summary: string
  readonly parameters?: readonly { readonly name: string; readonly in: string; readonly description: string }[]
  readonly responses: Readonly<Record<string, { readonly description: string; readonly content?: object }>>
}

let node: HttpNode
let description: Description

beforeAll(async () => {
  node = await startHttpNode()
  description = (await node.app.inject('/v1/openapi.json')).json()
})

afterAll(() => node?.stop())

it('the OpenAPI document describes every route, parameter, response and error', () => {
  expect([description.openapi, description.info.version]).toEqual(['3.1.0', '1.2.3'])
  const operations = Object.entries(description.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ name: `${method} ${path}`, ...operation })),
  )
  const brief = operations.map(({ name, parameters = [], responses }) =>
    [name, ...parameters.map((each) => each.name), ...Object.keys(responses)].join(' '),
  )
  expect(brief).toEqual(
    expect.arrayContaining([
      'get /v1/kv/{key} timeoutMs at key if-match if-none-match 200 304 404 410 412 default',
      'put /v1/kv/{key} timeoutMs ttlMs owner raw key if-match if-none-match idempotency-key 200 201 409 412 422 default',
      'delete /v1/kv/{key} timeoutMs key if-match if-none-match idempotency-key 200 412 422 default',
      'put /v1/kv key timeoutMs ttlMs owner raw if-match if-none-match idempotency-key 200 201 409 412 422 default',
      'delete /v1/kv key timeoutMs if-match if-none-match idempotency-key 200 412 422 default',
      'get /v1/kv prefix after limit delimiter at timeoutMs 200 410 default',
      'get /v1/count prefix after at timeoutMs 200 410 default',
      'post /v1/run timeoutMs warnings idempotency-key 200 409 422 default',
      'post /v1/live 200 422 default',
      'get /v1/watch prefix after ids previous parts lastEventId last-event-id 200 default',
    ]),
  )
  expect(Object.keys(description.components.schemas)).toEqual(
    expect.arrayContaining(['Entry', 'List', 'Result', 'Changes', 'Problem']),
  )
  expect(new Set(operations.map(({ operationId }) => operationId)).size).toBe(operations.length)
  for (const { summary, parameters = [], responses } of operations) {
    expect(summary).not.toBe('')
    for (const each of [...parameters, ...Object.values(responses)]) expect(each.description).toMatch(/./)
  }
})

it("the OpenAPI document passes the linter's recommended rules", async () => {
  const config = await createConfig({ extends: ['recommended'] })
  const problems = await lintFromString({ source: JSON.stringify(description), config })
  expect(problems.filter(({ severity }) => severity === 'error')).toEqual([])
  expect(Object.keys(description.paths)).toEqual(expect.arrayContaining(['/api/{key}', '/v0/kv']))
})

const PROGRAM = `
import createClient from 'openapi-fetch'
import type { components, paths } from './api.js'

declare const process: { readonly argv: string[] }
const api = createClient<paths>({ baseUrl: process.argv[2] ?? '' })
const path = { key: 'user/né 1' }
const put = await api.PUT('/v1/kv/{key}', { params: { path, header: { 'if-none-match': '*' } }, body: { age: 30 } })
const revision: number | undefined = put.data?.revision
const again = await api.PUT('/v1/kv/{key}', { params: { path, header: { 'if-none-match': '*' } }, body: { age: 31 } })
const problem: components['schemas']['Problem'] | undefined = again.error
const got = await api.GET('/v1/kv/{key}', { params: { path } })
const list = await api.GET('/v1/kv', { params: { query: { prefix: 'user/', limit: 10 } } })
const keys: string[] | undefined = list.data?.entries.map(({ key }) => key)
const program = 'put $key (get $key).age + $by; return get $key;'
const ran = await api.POST('/v1/run', { body: { program, parameters: { key: path.key, by: 1 } } })
const status: 'committed' | 'aborted' | undefined = ran.data?.status
// @ts-expect-error A limit is a number.
await api.GET('/v1/kv', { params: { query: { limit: 'ten' } } })
// @ts-expect-error There is no such path.
await api.GET('/v1/keys')
console.log(JSON.stringify([
  put.response.status, revision === got.data?.revision, problem?.code, problem?.revision === revision, got.data?.value, keys, status, ran.data?.value,
]))
`

it('a client generated from the OpenAPI document compiles and works', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-openapi-'))
  try {
    symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'))
    writeFileSync(join(directory, 'package.json'), '{"type": "module"}')
    // Generating the types also validates the OpenAPI description.
    writeFileSync(join(directory, 'api.ts'), astToString(await openapiTS(JSON.stringify(description))))
    const file = join(directory, 'program.ts')
    writeFileSync(file, PROGRAM)
    expect(typeErrorsIn(file)).toEqual([])

    const { outputText } = ts.transpileModule(PROGRAM, {
      compilerOptions: { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ESNext },
    })
    writeFileSync(join(directory, 'program.js'), outputText)
    const url = await node.app.listen({ host: '127.0.0.1', port: 0 })
    const { status, stdout, stderr } = await runCommand([process.execPath, 'program.js', url], { cwd: directory })
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
    expect(JSON.parse(stdout)).toEqual([
      201,
      true,
      'precondition_failed',
      true,
      { age: 30 },
      ['user/né 1'],
      'committed',
      31,
    ])
  } finally {
    rmSync(directory, { recursive: true })
  }
})

function typeErrorsIn(file: string): readonly string[] {
  const program = ts.createProgram([file], {
    strict: true,
    noEmit: true,
    // Checking the dependencies' declarations takes most of the time, and they are not under test.
    skipLibCheck: true,
    target: ts.ScriptTarget.ES2022,
    module: ts.ModuleKind.NodeNext,
    types: [],
  })
  return ts.getPreEmitDiagnostics(program).map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, '\n'))
}
