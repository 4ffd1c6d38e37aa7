import { escapeInvisible, quoted } from '../../lang/tools/visible.ts'
import type { KeyChange } from '../../proto/gen/decree/v1/store.ts'
import type { DecreeError } from '../errors.ts'
import { lifetimeOf, writesIn } from '../program/dry-run.ts'
import { notesIn } from '../program/notes.ts'
import type { ProgramResult } from '../session/call.ts'
import type { EncodedLiveResult } from '../watch/live-query.ts'
import type { WholeBatch } from '../watch/parts.ts'
import { formatPosition } from '../watch/position.ts'
import { formatEntries, formatValue } from './value.ts'

/**
 * Formats a watch's batch of changes as one line of JSON, without the newline. The text can be large, so it is yielded
 * in parts.
 */
export function* batchJson(batch: WholeBatch): Generator<string> {
  const [opening, closing] = batchFrame(batch)
  yield opening
  for (const [index, change] of batch.changes.entries()) yield `${index === 0 ? '' : ','}${changeJson(change)}`
  yield closing
}

/** Returns the JSON before and after a batch's changes. */
export function batchFrame(batch: WholeBatch): readonly [string, string] {
  const { revision, merged, reset, part } = batch
  const marks = part === undefined ? '' : `,"first":${part.first},"last":${part.last}`
  const position = JSON.stringify(formatPosition(batch))
  return [
    `{"revision":${revision},"changes":[`,
    `],"merged":${merged},"reset":${reset},"position":${position}${marks}}`,
  ]
}

export function liveJson({ status, value }: EncodedLiveResult): string {
  return `{"status":"${status}","value":${formatValue(value, 'compact')}}`
}

/** Formats an entry or a change. */
export function changeJson(change: KeyChange): string {
  const { key, version, revision, previous } = change
  const replaced = previous === undefined ? '' : `,"previous":${valueJson(previous)}`
  return `{"key":${quoted(key)},"value":${valueJson(change)},"version":${version},"revision":${revision}${replaced}}`
}

function valueJson({ value }: KeyChange): string {
  return value === undefined ? 'null' : formatValue(value, 'compact')
}

export function responseJson(response: ProgramResult): string {
  const { value } = response.value
  const reads = formatEntries(response.value.reads, 'compact')
  const found = notesIn(response.value)
  const { cost, warning, abortedAt, profile } = response.value.usage ?? {}
  const remarks =
    member('notes', found.length === 0 ? undefined : found) +
    member('abortedAt', abortedAt) +
    member('cost', cost) +
    member('profile', profile) +
    member('warning', warning) +
    member('logs', response.value.logs?.lines)
  if (response.$case === 'aborted') {
    return `{"status":"aborted","value":${formatValue(value, 'compact')},"reads":${reads}${remarks}}`
  }
  const { revision, complete } = response.value
  const result = complete ? `"value":${formatValue(value, 'compact')}` : '"value":null,"complete":false'
  const writes = writesIn(response)?.map(
    (change) => `{"key":${quoted(change.key)},"before":${entryJson(change.previous)},"after":${entryJson(change)}}`,
  )
  if (writes !== undefined)
    return `{"status":"dry_run","reads":${reads},${result},"writes":[${writes.join()}]${remarks}}`
  return `{"status":"committed","revision":${revision},"reads":${reads},${result}${remarks}}`
}

/** Formats an optional member of an object, including the comma before it. */
function member(name: string, value: unknown): string {
  return value === undefined ? '' : `,"${name}":${escapeInvisible(JSON.stringify(value))}`
}

function entryJson(change: KeyChange | undefined): string {
  if (change?.value === undefined) return 'null'
  const lifetime = Object.entries(lifetimeOf(change)).map(([name, value]) => member(name, value))
  return `{"value":${valueJson(change)}${lifetime.join('')}}`
}

export function errorJson({ code, message, outcome, notes, logs, profile, readable, partial }: DecreeError): string {
  return escapeInvisible(
    JSON.stringify({ status: 'error', code, message, outcome, notes, logs, profile, readable, ...partial }),
  )
}

/** The chunk size for large output, in characters. */
const CHUNK_LENGTH = 64 * 1024

/** Joins short strings into chunks. */
export function* joinIntoChunks(parts: Iterable<string>): Generator<string> {
  let chunk = ''
  for (const part of parts) {
    chunk += part
    if (chunk.length < CHUNK_LENGTH) continue
    yield chunk
    chunk = ''
  }
  if (chunk !== '') yield chunk
}
