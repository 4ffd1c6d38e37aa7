import { expect } from 'vitest'
import { DecreeError } from '../../client/index.ts'
import { encodeProgram } from '../../client/program/program.ts'
import type { ProgramResult } from '../../client/session/call.ts'
import type { Session } from '../../client/session/session.ts'
import { float, type Input } from '../../client/value.ts'
import { type LanguageErrorCode, type Limit, limits, type Value } from '../../lang/index.ts'
import { decodeValue } from '../../node/codec/testing/wire-value.ts'
import type { Entry as WireEntry } from '../../proto/gen/decree/v1/store.ts'
import {
  type Case,
  type Effects,
  type Entry,
  expectedEffects,
  type Failure,
  formatEffects,
  revisionOf,
} from './case.ts'
import { parseCases } from './parse-cases.ts'

/**
 * Runs a test case through a client session, checks the results, and then empties the store again. The store must start
 * out empty and have no other writers. Set `hasGaps` if the store does not assign consecutive revisions to writes.
 */
export async function checkOnSession(session: Session, one: Case, { hasGaps = false } = {}): Promise<void> {
  const pageSize = isLarge(one) ? 1 : 1_000
  try {
    // `revisions[n]` is the actual store revision that corresponds to revision `n` in the case.
    const revisions = [await currentRevision(session), ...(await prepare(session, one.before))]
    const last = revisions.length - 1
    const ran = await run(session, one.program, withRevisions(one, revisions).parameters)
    if (one.writes.size > 0 && ran.revision !== undefined) revisions.push(ran.revision)
    const [start = 0] = revisions
    const ordinal = (revision: number): number =>
      hasGaps ? revisions.filter((each) => each < revision).length : revision - start
    const entries = [...(await readStore(session, pageSize))]
    const state = new Map(entries.map(([key, entry]) => [key, { ...entry, revision: ordinal(entry.revision) }]))
    // A program that writes nothing reports the store's current revision. If the store skips revisions, we cannot
    // predict that number, so do not check it.
    const revision = ran.revision === undefined || (hasGaps && one.writes.size === 0) ? last : ordinal(ran.revision)
    expect(formatEffects({ ...ran, revision, state }), one.place).toBe(
      formatEffects(expectedOf(withRevisions(one, revisions))),
    )
  } finally {
    await clear(session, pageSize)
  }
}

/** Parses the case again, replacing the placeholders `@1`, `@2` and so on with the store's actual revisions. */
function withRevisions({ source, place }: Case, revisions: readonly number[]): Case {
  const [parsed] = parseCases(source, place, revisions)
  if (parsed === undefined) throw new Error(`there is no case at ${place}`)
  return parsed
}

function expectedOf(one: Case): Effects {
  const { outcome, ...rest } = expectedEffects(one)
  // Expect only what a client can observe. A response does not distinguish compile errors from runtime errors, and it
  // does not yet list a program's writes.
  return {
    outcome: outcome.type === 'uncompiled' ? { ...outcome, type: 'failed' } : outcome,
    reads: rest.reads,
    revision: rest.revision,
    state: rest.state,
  }
}

/** Whether the case's values are so large that only one fits in a result. */
function isLarge({ source }: Case): boolean {
  return / × \d{5,}⟩/.test(source)
}

async function currentRevision(session: Session): Promise<number> {
  return revisionIn(await session.execute(encodeProgram('return null;'), false))
}

function revisionIn(answer: ProgramResult): number {
  if (answer.$case !== 'committed') throw new Error('a program without `abort` was aborted')
  return answer.value.revision
}

/**
 * Stores a test case's initial entries, using one transaction per revision. Each key is written repeatedly until it
 * reaches the required version. Returns the revisions that the store actually assigned.
 */
async function prepare(session: Session, entries: ReadonlyMap<string, Entry>): Promise<readonly number[]> {
  const revisions: number[] = []
  for (let revision = 1; revision <= revisionOf(entries); revision += 1) {
    const parameters = new Map<string, Value>()
    let text = ''
    for (const [key, entry] of entries) {
      if (entry.revision !== revision) continue
      const number = parameters.size
      parameters.set(`k${number}`, key).set(`v${number}`, entry.value)
      text += `put $k${number} $v${number}; `.repeat(entry.version + 1)
    }
    revisions.push(revisionIn(await session.execute(encodeProgram(text, toInputs(parameters)), true)))
  }
  return revisions
}

async function run(
  session: Session,
  program: string,
  parameters: ReadonlyMap<string, Value>,
): Promise<Pick<Effects, 'outcome' | 'reads'> & { readonly revision?: number }> {
  try {
    const { $case, value } = await session.execute(encodeProgram(program, toInputs(parameters)), true)
    const outcome = { type: $case, value: decode(value) }
    const reads = new Map(value.reads.map((entry) => [entry.key, decode(entry)]))
    return 'revision' in value ? { outcome, reads, revision: value.revision } : { outcome, reads }
  } catch (error) {
    return { outcome: toFailure(error), reads: new Map() }
  }
}

function toFailure(error: unknown): Failure {
  if (!(error instanceof DecreeError)) throw error
  expect(error.outcome, `a failed program must have no effect (${error.message})`).toBe('none')
  const { code, message, position } = error
  const limit = Object.keys(limits).find((name): name is Limit => new RegExp(`\\b${name}\\b`).test(message))
  const named = code === 'limit_exceeded' ? (limit ?? null) : null
  return { type: 'failed', code: code as LanguageErrorCode, limit: named, position: position ?? null }
}

/** Reads the whole store, `pageSize` entries at a time. */
async function readStore(session: Session, pageSize: number): Promise<ReadonlyMap<string, Entry>> {
  const text = `
    page = [];
    for k, v in scan "" after $after limit $limit { get k; page = append(page, [k, version k, revision k]); }
    return page;`
  const found = new Map<string, Entry>()
  for (let after = ''; ; ) {
    const answer = await session.execute(encodeProgram(text, { after, limit: pageSize }), false)
    const values = new Map(answer.value.reads.map((entry) => [entry.key, decode(entry)]))
    const page = decode(answer.value) as readonly (readonly [string, bigint, bigint])[]
    for (const [key, version, revision] of page) {
      found.set(key, { value: values.get(key) ?? null, version: Number(version), revision: Number(revision) })
      after = key
    }
    if (page.length < pageSize) return found
  }
}

async function clear(session: Session, pageSize: number): Promise<void> {
  const keys = [...(await readStore(session, pageSize)).keys()]
  await Promise.all(keys.map((key) => session.execute(encodeProgram('delete $key;', { key }), true)))
}

function decode({ value }: Pick<WireEntry, 'value'>): Value {
  if (value === undefined) throw new Error('the response has no value')
  return decodeValue(value)
}

function toInputs(parameters: ReadonlyMap<string, Value>): { readonly [name: string]: Input } {
  return Object.fromEntries([...parameters].map(([name, value]) => [name, toInput(value)]))
}

function toInput(value: Value): Input {
  if (typeof value === 'number') return float(value)
  if (value instanceof Map) {
    return Object.fromEntries([...value].map(([key, item]: [string, Value]) => [key, toInput(item)]))
  }
  if (Array.isArray(value)) return value.map(toInput)
  return value as Input
}
