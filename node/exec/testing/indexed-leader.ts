// A leader with indexes, and the requests that tests send to it.
import { beforeEach, expect, onTestFinished, vi } from 'vitest'
import { compileModule } from '../../../lang/index.ts'
import { definitionOf } from '../../../lang/indexes/definition.ts'
import type { Module } from '../../../lang/module/module.ts'
import { IndexReport, type IndexRequest } from '../../../proto/gen/decree/v1/store.ts'
import type { ModuleRequest } from '../../../proto/wire/modules.ts'
import { callerWith, type Token } from '../../access/index.ts'
import { LostEntryError } from '../../store/index.ts'
import type { AdminRequest } from '../admin/administer.ts'
import type { Respond, Response } from '../requests.ts'
import { createTestLeader, type TestLeader } from './lead.ts'

export const ADMIN = callerWith('admin secret')
export const SERVICE = callerWith('service secret')

export const COMMITTED = { type: 'committed' }

export let leader: TestLeader
let requests = 0
export const audit = vi.fn()

let declarations = ''

/** Gives each test a new `leader`. `source` contains a module's header and declarations. */
export function useDeclarations(source: string): void {
  beforeEach(async () => {
    declarations = source
    audit.mockClear()
    leader = await createTestLeader({ audit })
    return leader.close
  })
}

async function responseTo(send: (respond: Respond) => void): Promise<Response> {
  const responses: Response[] = []
  send((response) => responses.push(response))
  while (leader.jobs.length > 0) leader.parse()
  await leader.decree()
  expect(responses).toHaveLength(1)
  return responses[0] as Response
}

export const administer = (request: AdminRequest) =>
  responseTo((respond) => leader.executor.administer(request, respond, 0))
export const manage = (request: ModuleRequest) => administer({ type: 'modules', request, caller: ADMIN })

export function indexRequest(action: string, definition: string, more: Partial<IndexRequest> = {}): ModuleRequest {
  const name = `app.${indexesOf(declarations).find((index) => definitionOf(index) === definition)?.name ?? 'other'}`
  return { type: 'index', action, definition, name, limit: 1_000, after: '', repairs: false, ...more }
}

export async function step(...args: Parameters<typeof indexRequest>): Promise<IndexReport> {
  const response = await manage(indexRequest(...args))
  expect(response).toMatchObject(COMMITTED)
  return IndexReport.decode((response as { value: Uint8Array }).value)
}

export async function finish(action: 'build' | 'remove', definition: string): Promise<void> {
  for (let steps = 0; steps < 10; steps += 1) if ((await step(action, definition)).after === undefined) return
  throw new Error(`${action} did not finish`)
}

/** Runs statements that can use the declarations. */
export function run(body: string, caller = ADMIN, isDryRun = false): Promise<Response> {
  return responseTo((respond) => submit(body, respond, caller, isDryRun))
}

/** Like `run`, but does not wait. */
export function submit(body: string, respond: Respond, caller = ADMIN, isDryRun = false): void {
  const text = `${declarations} export program run() { ${body} }`
  const kind = { type: 'program', text, parameters: new Map(), ...(isDryRun && { isDryRun }) } as const
  const request = { session: `xrequest ${++requests}`, number: 1, acked: 0, deadlineMs: 1_000, caller, kind }
  leader.executor.submit(request, respond, 0)
}

export const keysUnder = (prefix: string) => Array.from(leader.view.scan(prefix, ''), ([key]) => key)

/** Makes the stored row unreadable until it is written again. */
export function lose(lost: string): void {
  const { view } = leader
  for (const read of [view.get, view.scan]) if (vi.isMockFunction(read)) read.mockRestore()
  const get = view.get.bind(view)
  const scan = view.scan.bind(view)
  const revision = get(lost)?.revision
  const check = (key: string): void => {
    if (key === lost && get(key)?.revision === revision) throw new LostEntryError('memory', key)
  }
  const spies = [
    vi.spyOn(view, 'get').mockImplementation((key) => {
      check(key)
      return get(key)
    }),
    vi.spyOn(view, 'scan').mockImplementation(function* (...range) {
      for (const found of scan(...range)) {
        check(found[0])
        yield found
      }
    }),
  ]
  for (const spy of spies) onTestFinished(() => spy.mockRestore())
}

/** Adds the tokens of `ADMIN` and `SERVICE`. */
export async function addTokens(rights: Partial<Token>): Promise<void> {
  const tokens = [
    { name: 'admin', hash: ADMIN.hash, isAdmin: true },
    { name: 'service', hash: SERVICE.hash, isAdmin: false, ...rights },
  ]
  for (const each of tokens) {
    const token = { read: [], write: [], expiresMs: null, ...each }
    await administer({ type: 'tokens', request: { type: 'add', token }, caller: ADMIN })
  }
}

const compiled = new Map<string, Module>()

function indexesOf(source: string): Module['indexes'] {
  const module = compiled.get(source) ?? compileModule(source)
  compiled.set(source, module)
  return module.indexes
}
