import { hash } from 'node:crypto'
import { LOST, limits, orLost, type Value, valueBytes } from '../../../lang/index.ts'
import { opened } from '../../../lang/value.ts'
import type {
  DeployModuleRequest,
  GetModuleRequest,
  RemoveModuleRequest,
  StoredModule,
} from '../../../proto/gen/decree/v1/store.ts'
import { LEVEL, MODULE_MARKER } from '../../../proto/wire/features.ts'
import { ARCHIVES_PREFIX, MODULE_LIMITS, type ModuleRequest, moduleIn, NO_MODULE } from '../../../proto/wire/modules.ts'
import { type Caller, isName } from '../../access/index.ts'
import {
  decodeModule,
  encodeModule,
  FULL_MODULE_PREFIX,
  GRANTS_KEY,
  keysOfModule,
  SUMMARY_PREFIX,
  summaryOf,
} from '../../codec/modules.ts'
import { encodeFullResult } from '../../codec/result.ts'
import { sessionName } from '../../codec/session-name.ts'
import { checkAdminAccess } from '../admission/access.ts'
import { checkLevel } from '../admission/features.ts'
import { overloadedFailure } from '../admission/rejections.ts'
import { STORAGE_FULL_RETRY_MS } from '../admission/storage-full.ts'
import type { ChangeContext } from '../host.ts'
import type { LeaderState } from '../leader-state.ts'
import { type Layers, resultBytes, sessionBytes } from '../pending/layers.ts'
import { entryBytes } from '../pending/patch-size.ts'
import { type Failure, failed, type Respond, type Result } from '../requests.ts'
import { decodeResult } from '../sessions/result-encoding.ts'
import { lookUp, recordResult } from '../sessions/session-records.ts'
import { type Change, manageIndexes } from './manage-indexes.ts'
import { withOnlyDeclarations } from './module-declarations.ts'
import { checkNotRestoring } from './restore.ts'

/** The number of removals that a retried deployment cannot undo. */
const REMOVALS_MAX = 64

/**
 * Lists, fetches, deploys or removes modules, and manages their indexes. A change takes effect for all subsequent program
 * calls. On success, the response contains a list of encoded modules, or an encoded `IndexReport` (see `ModulesResponse`).
 */
export function manageModules(
  leaderState: LeaderState,
  request: ModuleRequest,
  caller: Caller | undefined,
  respond: Respond,
  context: ChangeContext,
): void {
  const { layers, tokens, reads } = leaderState
  context.keepAlive?.()
  const session = sessionOfChange(request)
  const isForMirror = request.type === 'get' && request.declarationsOnly
  const decision =
    checkAdminAccess(tokens, caller, context, isForMirror ? ARCHIVES_PREFIX : undefined) ??
    recordedResult(layers, session) ??
    checkNotRestoring(leaderState) ??
    decide(layers, request, context)
  context.keepAlive?.()
  if (decision.type !== 'change') return reads.add(respond, decision, layers.newestUnchosen)
  const { writes, value, needsSpace } = decision
  const { building } = layers
  const bytes = writes.reduce((sum, write) => sum + entryBytes(...write), 0)
  if (writes.length === 0) return reads.add(respond, committed(layers, value), layers.newestUnchosen)
  if (needsSpace && context.shortage !== null)
    return reads.add(respond, overloadedFailure(context.shortage, STORAGE_FULL_RETRY_MS), layers.newestUnchosen)
  const response = committed({ revision: building.revision + 1 }, value)
  const record = encodeFullResult(response)
  const recordBytes = session === undefined ? 0 : sessionBytes(session) + resultBytes(record)
  if (building.bytes + bytes + recordBytes > context.batchBytesMax)
    return reads.add(respond, BATCH_FULL, layers.newestUnchosen)
  building.revision += 1
  building.bytes += bytes
  building.count += 1
  for (const [key, written] of writes) {
    layers.put(key, { revision: building.revision, version: 0, value: written })
    if (key.startsWith(SUMMARY_PREFIX)) leaderState.modules.delete(key.slice(SUMMARY_PREFIX.length))
  }
  building.responses.push({ respond, response })
  if (session === undefined) return
  recordResult(building, session, 1, 1, record)
  building.bytes += resultBytes(record)
  building.opened += 1
}

/** Returns the session that records the request's result for retries, if the request has an id. */
export function sessionOfChange(request: ModuleRequest): string | undefined {
  const id = 'requestId' in request ? request.requestId : undefined
  return id === undefined ? undefined : sessionName('execute', `admin ${id}`)
}

function recordedResult(layers: Layers, session: string | undefined): Result | null {
  const status = session === undefined ? undefined : lookUp(layers, session, 1)
  const result = status?.type === 'recorded' ? decodeResult(status.result) : null
  return result?.type === 'committed' ? committed(result, opened(result.value)) : null
}

function decide(layers: Layers, request: ModuleRequest, context: ChangeContext): Result | Change {
  switch (request.type) {
    case 'list':
      return listing(layers, summaries(layers))
    case 'get':
      return checkName(request.name) ?? get(layers, request)
    case 'deploy':
      return deploy(layers, request, context)
    case 'remove':
      return checkName(request.name) ?? remove(layers, request)
    case 'index':
      return manageIndexes(layers, request, context)
    default:
      return request satisfies never
  }
}

function get(layers: Layers, { name, declarationsOnly }: GetModuleRequest): Result {
  const stored = layers.get(FULL_MODULE_PREFIX + name)?.value ?? null
  return listing(layers, [stored !== null && declarationsOnly ? withOnlyDeclarations(stored) : stored])
}

function deploy(layers: Layers, request: DeployModuleRequest, context: ChangeContext): Result | Change {
  const { leveledModule, expectedHash, unchangedSince } = request
  const module = moduleIn(request)
  const level = leveledModule?.level ?? 0
  if (module === undefined || level > LEVEL) return failed('invalid_argument', NO_MODULE)
  const invalid = checkModule(module) ?? checkSummaries(layers, module)
  if (invalid !== null) return invalid
  const { name, source } = module
  const found = (leveledModule?.indexes ?? []).map((text) => layers.indexes.find(text))
  const indexes = found.flatMap((index) => (index?.state === 'ready' ? index.id : []))
  if (indexes.length < found.length) return INDEX_NOT_READY
  const stored = { ...module, indexes, hash: hash('sha256', source, 'hex'), deployedMs: context.timeMs() }
  const current = currentSummary(layers, name)
  // Succeed without writing if the same source is already deployed, since this may be a retry without an id.
  if (current?.hash === stored.hash && String(current.indexes) === String(indexes))
    return listing(layers, [encodeModule(current)])
  context.keepAlive?.()
  const whole = encodeModule(stored)
  const count = current === null ? summaries(layers).length + 1 : 0
  const rejection =
    checkUnchanged(layers, name, unchangedSince) ??
    checkHash(name, current, expectedHash) ??
    checkLimit('the size of the compiled module in bytes', whole.byteLength, MODULE_LIMITS.storedBytesMax) ??
    checkLimit('the number of modules', count, MODULE_LIMITS.modulesMax) ??
    checkLevel(level, context.memberBelow)
  if (rejection !== null) return rejection
  if (request.ifPrepared === true && context.stage?.(stored) === false) return listing(layers, [])
  const [summaryKey, wholeKey] = keysOfModule(name)
  const summary = encodeModule(summaryOf(stored))
  return {
    type: 'change',
    writes: [
      [summaryKey, summary],
      [wholeKey, whole],
      [MODULE_MARKER, true],
    ],
    value: [summary],
    // A new version may be the fix for whatever has filled the store. It replaces the old one, so the growth is bounded.
    needsSpace: current === null,
  }
}

function remove(layers: Layers, { name, expectedHash, unchangedSince }: RemoveModuleRequest): Result | Change {
  const current = orLost(() => currentSummary(layers, name))
  if (current === null) return listing(layers, [])
  const rejection =
    current === LOST ? null : (checkUnchanged(layers, name, unchangedSince) ?? checkHash(name, current, expectedHash))
  if (rejection !== null) return rejection
  const others = removalsIn(layers).filter(([removed]) => removed !== name)
  const removals = [...others, [name, BigInt(layers.building.revision + 1)]].slice(-REMOVALS_MAX)
  const deletions = keysOfModule(name).map((key) => [key, null] as const)
  return { type: 'change', writes: [...deletions, [GRANTS_KEY, removals]], value: [], needsSpace: false }
}

/** Returns the names and revisions of the latest removals, oldest first. */
export function removalsIn(layers: Layers): readonly (readonly [string, bigint])[] {
  const { value = null, revision = 0 } = layers.replacedEntry(GRANTS_KEY) ?? {}
  const list = opened(value)
  const pairs = Array.isArray(list) ? list.map(opened).filter((pair) => Array.isArray(pair)) : []
  // An entry that was copied from another store can contain revisions that this store has not reached.
  return pairs.map(([name, at]) => [String(name), BigInt(Math.min(Number(at), revision))])
}

function currentSummary(layers: Layers, name: string): StoredModule | null {
  const value = layers.get(SUMMARY_PREFIX + name)?.value ?? null
  return value === null ? null : decodeModule(value)
}

function summaries(layers: Layers): readonly Value[] {
  return Array.from(layers.scan(SUMMARY_PREFIX, ''), ([, { value }]) => value)
}

function listing(layers: Layers, modules: readonly Value[]): Result {
  return committed(
    layers,
    modules.filter((module) => module !== null),
  )
}

function committed({ revision }: Pick<Layers, 'revision'>, value: Value): Result {
  return { type: 'committed', revision, reads: new Map(), value, complete: true }
}

/**
 * Validates a module's names and sizes. Its programs are not compiled here, because that could take seconds. An invalid
 * program fails when it is called.
 */
function checkModule({ name, source, programs }: StoredModule): Failure | null {
  return (
    checkName(name) ??
    checkLimit('the size of the source in bytes', Buffer.byteLength(source), limits.moduleBytesMax) ??
    checkLimit('the number of exported programs', programs.length, limits.exportsMax) ??
    (programs.every((program) => isName(program.name)) ? null : INVALID_NAME)
  )
}

function checkSummaries(layers: Layers, module: StoredModule): Failure | null {
  let bytes = encodeModule(summaryOf(module)).byteLength
  for (const [key, { value }] of layers.scan(SUMMARY_PREFIX, ''))
    if (key !== SUMMARY_PREFIX + module.name) bytes += valueBytes(value)
  return checkLimit("the size of all programs' names in bytes", bytes, MODULE_LIMITS.summariesBytesMax)
}

function checkName(name: string): Failure | null {
  return isName(name) ? null : INVALID_NAME
}

function checkLimit(what: string, amount: number, max: number): Failure | null {
  return amount <= max ? null : failed('limit_exceeded', `${what} would be ${amount}, but the limit is ${max}.`)
}

/** Keeps a retried or delayed request from undoing a rollback, which restores the hash that the request expects. */
function checkUnchanged(layers: Layers, name: string, since: number | undefined): Failure | null {
  const changedAt =
    layers.get(SUMMARY_PREFIX + name)?.revision ?? removalsIn(layers).find(([removed]) => removed === name)?.[1] ?? 0
  if (since === undefined || changedAt <= since) return null
  return failed(
    'invalid_argument',
    `another request changed the module ${name} in the meantime, and its change stays in effect.`,
  )
}

function checkHash(name: string, current: StoredModule | null, expected: string | undefined): Failure | null {
  if (expected === undefined || expected === (current?.hash ?? '')) return null
  const state = current === null ? 'is not deployed' : `has the hash ${current.hash}`
  return failed('invalid_argument', `the module ${name} ${state}, which is not what the request expected.`)
}

const BATCH_FULL = overloadedFailure('the change does not fit into the next decree', 0)

const INDEX_NOT_READY = failed(
  'invalid_argument',
  'an index of the module is not ready, or was removed in the meantime; deploy again.',
)

const INVALID_NAME = failed(
  'invalid_argument',
  `the name of a module or program consists of up to ${limits.nameLengthMax} letters, digits and underscores, and does not start with a digit.`,
)
