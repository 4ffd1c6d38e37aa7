import type { Value } from '../../lang/index.ts'
import { endOfScan, maxKey } from '../../lang/keys.ts'
import { limits } from '../../lang/limits.ts'
import { compareKeys } from '../../lang/value-operations.ts'
import { IdempotentTag, OutcomeTag, ParameterTag, ProgramTag } from '../../proto/gen/decree/v1/store.tags.ts'
import { RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import type { WireReader } from '../../proto/wire/reader.ts'
import { readUntrusted } from '../codec/encoded-value.ts'
import { withSubject } from '../codec/result.ts'
import { BeyondLimit, quoted, shortened, ValueReader } from '../codec/value-reader.ts'
import { kindOfText } from '../exec/program-text.ts'
import { type ErrorCode, type Failure, failed, type Request } from '../exec/requests.ts'
import { LIMITS } from '../shared/limits.ts'

/**
 * The error for a request that violates the protocol or exceeds a limit. The request has had no effect. The error
 * message is a single sentence.
 */
export class BadRequest extends Error {
  override readonly name = 'BadRequest'
  readonly code: ErrorCode
  readonly subject: string | undefined

  constructor(code: ErrorCode, sentence: string, subject?: string) {
    super(sentence)
    this.subject = subject
    this.code = code
  }

  get failure(): Failure {
    return withSubject(failed(this.code, this.message), this.subject)
  }
}

/** The decoded `kind` field of a `decree.v1.Request`. */
export interface RequestBody extends Pick<Request, 'kind' | 'claim'> {
  readonly managesLeases?: boolean
}

const READERS = {
  program: readProgram,
  idempotent: readIdempotent,
  rows: (reader, end) => ({ kind: { type: 'rows', query: readQuery(reader.source.subarray(reader.pos, end)) } }),
  open: () => ({ kind: { type: 'open' } }),
  outcome: (reader, end) => ({
    kind: { type: 'outcome', number: readSoleField(reader, end, OutcomeTag.number, () => reader.count()) },
  }),
} satisfies Record<string, (reader: WireReader, end: number) => RequestBody>

export type WireKind = keyof typeof READERS

/**
 * Decodes the message between the reader's position and `end`, without validating a program's source text. Throws a
 * BadRequest if the message is malformed or exceeds a limit. Oversized parameters are rejected before they are decoded.
 */
export function readBody(kind: WireKind, reader: WireReader, end: number): RequestBody {
  try {
    return READERS[kind](reader, end)
  } catch (error) {
    if (error instanceof BadRequest) throw error
    throw protocolViolation(`the ${kind === 'program' ? kind : 'request'} cannot be decoded: ${reasonOf(error)}.`)
  }
}

/** Returns the effective timeout in ms. `allowedMs` is the caller's timeout, or 0 to use the default. */
export function timeoutMs(allowedMs: number | bigint): number {
  if (allowedMs <= 0) return LIMITS.requestTimeoutMs
  return allowedMs > LIMITS.requestTimeoutMsMax ? LIMITS.requestTimeoutMsMax : Number(allowedMs)
}

/** The response to requests that arrive while the node is shutting down. */
export const STOPPING: Failure = failed('closed', 'this node is stopping.')

function readIdempotent(reader: WireReader, end: number): RequestBody {
  const claim = { id: '', fingerprint: '' }
  let programAt: number | null = null
  reader.message(end, (tag) => {
    if (tag === IdempotentTag.program) programAt = reader.skipMessage(end)
    else if (tag === IdempotentTag.id) claim.id = reader.string()
    else if (tag === IdempotentTag.fingerprint) claim.fingerprint = reader.string()
    else return false
    return true
  })
  if (programAt === null || claim.id === '' || claim.fingerprint === '')
    throw protocolViolation('the request needs a program, an id and a fingerprint.')
  if (Buffer.byteLength(claim.id + claim.fingerprint) >= LIMITS.requestIdBytesMax)
    throw protocolViolation(
      `the id and the fingerprint must be shorter than ${LIMITS.requestIdBytesMax} bytes together.`,
    )
  reader.pos = programAt
  return { kind: readProgram(reader, reader.partEnd(end)).kind, claim }
}

function readProgram(reader: WireReader, end: number): RequestBody {
  const parameters = new Map<string, Value>()
  const values = new ValueReader(reader)
  let textAt: number | null = null
  let count = 0
  let omitsReads = false
  let warnsOfLimits: boolean | undefined
  let managesLeases = false
  while (reader.pos < end) {
    const tag = reader.uint32()
    if (tag === ProgramTag.parameters) {
      count += 1
      // A program cannot use more parameters than there are tokens in its source text.
      if (count > limits.programTokensMax)
        throw protocolViolation('a request has more parameters than any program can use.')
      readParameter(reader, reader.partEnd(end), values, parameters)
      continue
    }
    if (tag === ProgramTag.text) textAt = reader.skipMessage(end)
    else if (tag === ProgramTag.omitReads) omitsReads = reader.bool()
    else if (tag === ProgramTag.warnsOfLimits) warnsOfLimits = reader.bool()
    else if (tag === ProgramTag.managesLeases) managesLeases = reader.bool()
    else if (tag === ProgramTag.rows) throw new BadRequest('version_mismatch', 'this client is too old; upgrade it.')
    else reader.skipUnknownField(tag, end)
  }
  reader.expectEnd(end)
  const text = textAt === null ? '' : stringAt(reader, textAt)
  return { kind: kindOfText(text, parameters, omitsReads, warnsOfLimits), managesLeases }
}

function readQuery(bytes: Uint8Array): RowsQuery {
  const { queryBytesMax, queryRangesMax } = LIMITS
  const query = bytes.length > queryBytesMax ? null : RowsQuery.decode(bytes)
  if (query === null || query.ranges.length > queryRangesMax) {
    throw new BadRequest(
      'limit_exceeded',
      `a query can have up to ${queryRangesMax} ranges and ${queryBytesMax} bytes.`,
    )
  }
  let lastEnd = ''
  for (const { prefix, from, to } of query.ranges) {
    const start = maxKey(prefix, from)
    const end = endOfScan(prefix, to)
    if (compareKeys(start, end) >= 0) continue
    if (compareKeys(start, lastEnd) < 0)
      throw protocolViolation('the ranges of a query must be in key order, and must not overlap.')
    lastEnd = end
  }
  return query
}

function readParameter(reader: WireReader, end: number, values: ValueReader, parameters: Map<string, Value>): void {
  let nameAt: number | null = null
  let valueAt: number | null = null
  while (reader.pos < end) {
    const tag = reader.uint32()
    if (tag === ParameterTag.name) nameAt = reader.skipMessage(end)
    else if (tag === ParameterTag.value) valueAt = reader.skipMessage(end)
    else reader.skipUnknownField(tag, end)
  }
  reader.expectEnd(end)
  const name = nameAt === null ? '' : stringAt(reader, nameAt)
  if (parameters.has(name)) throw protocolViolation(`the parameter ${quoted(name)} is given twice.`)
  if (valueAt === null) throw protocolViolation(`the parameter ${quoted(name)} has no value.`)
  reader.pos = valueAt
  try {
    parameters.set(name, readUntrusted(reader, reader.partEnd(end), values))
  } catch (error) {
    if (error instanceof BeyondLimit) throw limitViolation(error, name)
    throw protocolViolation(`the parameter ${quoted(name)} cannot be read: ${reasonOf(error)}.`)
  }
  reader.pos = end
}

/**
 * Decodes the string field at offset `at`, without moving the reader. Protobuf allows a field to appear several times,
 * and the last occurrence wins. This function lets callers skip over every occurrence and then decode only the last.
 */
export function stringAt(reader: WireReader, at: number): string {
  const after = reader.pos
  reader.pos = at
  const text = reader.string()
  reader.pos = after
  return text
}

/** The error for a parameter that exceeds a limit. */
function limitViolation({ limit, asked }: BeyondLimit, name: string): BadRequest {
  const parameter = `the parameter $${shortened(name)}`
  const subjects = {
    parametersBytesMax: `the size of the parameters, ${asked} bytes or more,`,
    valueNestingMax: `the nesting of ${parameter}, ${asked} levels or more,`,
    elementsMax: `${parameter} with ${asked} elements or more`,
  }
  return new BadRequest('limit_exceeded', `${subjects[limit]} exceeds ${limit}, which is ${limits[limit]}`, limit)
}

/** The error for a request that violates the protocol. */
export function protocolViolation(sentence: string): BadRequest {
  return new BadRequest('protocol_error', sentence)
}

/** Returns the only field of a message, using `read` to decode it. A missing field counts as 0. */
export function readSoleField(reader: WireReader, end: number, fieldTag: number, read: () => number): number {
  let number = 0
  reader.message(end, (tag) => {
    if (tag !== fieldTag) return false
    number = read()
    return true
  })
  return number
}
