import { context, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { BasicTracerProvider, InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-base'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import type { Database } from '../database.ts'
import { openLocal } from '../local.ts'
import { program } from './program.ts'

const exporter = new InMemorySpanExporter()
const provider = new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] })
let db: Database

beforeAll(async () => {
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  db = await openLocal()
  // Register the provider after opening the database, to check that late registration still produces spans.
  trace.setGlobalTracerProvider(provider)
})

beforeEach(() => exporter.reset())

afterAll(async () => {
  await db.close()
  trace.disable()
  context.disable()
  await provider.shutdown()
})

const COMMON = { 'db.system.name': 'decree', 'server.address': 'local', 'server.port': 50_051 }

/** Runs `call` and returns the names of the spans that it created. */
async function spansOf(call: () => Promise<unknown>): Promise<readonly string[]> {
  exporter.reset()
  await call()
  return exporter.getFinishedSpans().map(({ name }) => name)
}

describe('a call', () => {
  it('creates a child of the active span that records the program text but no data', async () => {
    const tracer = trace.getTracer('test')
    await tracer.startActiveSpan('handler', async (span) => {
      await db.run(program`put "ann" ${'secret'}; // private`)
      span.end()
    })
    const [call, handler] = exporter.getFinishedSpans()
    expect(call).toMatchObject({ name: 'run', kind: SpanKind.CLIENT, status: { code: SpanStatusCode.UNSET } })
    expect(call?.attributes).toEqual({ ...COMMON, 'db.operation.name': 'run', 'db.query.text': 'put ? $p0;' })
    expect(call?.parentSpanContext?.spanId).toBe(handler?.spanContext().spanId)
    expect(call?.instrumentationScope.name).toBe('decree')
  })

  it('records the name of a named program instead of its text', async () => {
    const text = 'module bank; export program audit() { return 1; }'
    expect(await spansOf(() => db.call({ text }))).toEqual(['call bank.audit'])
    const attributes = { ...COMMON, 'db.operation.name': 'call', 'db.stored_procedure.name': 'bank.audit' }
    expect(exporter.getFinishedSpans()[0]?.attributes).toEqual(attributes)
    expect(await spansOf(() => expect(db.call('bank.absent')).rejects.toThrow())).toEqual(['call bank.absent'])
  })

  it('redacts single-quoted strings and template strings', async () => {
    await db.run(`return $'secret {1} secret {"secret"} secret' + 'secret';`)
    expect(exporter.getFinishedSpans()[0]?.attributes['db.query.text']).toMatch(/^return [^a-z]+$/)
  })

  it('creates one span, however many requests it needs', async () => {
    expect(await spansOf(() => db.put('a', 1))).toEqual(['put'])
    expect(await spansOf(() => db.get('a'))).toEqual(['get'])
    expect(await spansOf(() => db.change('a', (old) => Number(old) + 1))).toEqual(['change'])
    expect(await spansOf(() => db.transact(async (tx) => tx.put('b', await tx.get('a'))))).toEqual(['transact'])
    expect(await spansOf(() => db.load([['c', 1]]))).toEqual(['load'])
    expect(await spansOf(() => db.delete('c'))).toEqual(['delete'])
    expect(await spansOf(() => db.scan('').next())).toEqual(['scan'])
    expect(await spansOf(async () => (await db.lock('l')).release())).toEqual(['lock'])
    expect(await spansOf(async () => (await db.elect('e', 1)).release())).toEqual(['elect'])
  })

  it('is the parent of spans created in its callback', async () => {
    await db.transact(() => trace.getTracer('test').startSpan('work').end())
    const [work, call] = exporter.getFinishedSpans()
    expect(work?.parentSpanContext?.spanId).toBe(call?.spanContext().spanId)
  })

  it.each([
    ['type_error', () => db.run('return 1 + "secret";')],
    ['syntax_error', () => db.run('put "secret')],
    ['invalid_key', () => db.put('', 1)],
    ['RangeError', () => db.transact(() => Promise.reject(new RangeError('secret')))],
  ])('records the error type %s on failure, but not the message', async (type, call) => {
    await expect(call()).rejects.toThrow()
    const [span] = exporter.getFinishedSpans()
    expect(span).toMatchObject({ status: { code: SpanStatusCode.ERROR }, events: [] })
    expect(span?.attributes).toMatchObject({ 'error.type': type })
    expect(JSON.stringify([span?.attributes, span?.status])).not.toContain('secret')
  })
})
