import {
  type Accepted as RecordAccepted,
  type Ballot as RecordBallot,
  type Change as RecordChange,
  Config as RecordConfig,
  Decree as RecordDecree,
} from '../../proto/gen/decree/v1/record.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import { encoded } from '../../proto/wire/encode.ts'
import {
  type Accepted,
  type Ballot,
  type Config,
  type Decree,
  type Member,
  type MemberChange,
  NO_BALLOT,
} from '../core/types.ts'
import { ProtocolError } from './protocol-error.ts'

/** The header format of ordinary decrees. */
const DECREE_FORMAT = 1
/** The header format of decrees that change the configuration. */
const CHANGE_FORMAT = 2

// Every decode function throws a ProtocolError with a one-sentence message if a required field is missing or malformed.
// The checks are needed because protobuf decodes a missing field as its default value, which could be mistaken for real
// data from a peer or the disk.

/** Decodes a ballot, or throws if the field is missing. `what` names the field in error messages. */
export function decodeBallot(record: RecordBallot | undefined, what = 'ballot'): Ballot {
  if (record === undefined) throw new ProtocolError(`the ${what} is missing.`)
  if (record.counter === 0 && record.node === '') return NO_BALLOT
  if (record.counter === 0) throw new ProtocolError(`the ${what} of node ${record.node} has no counter.`)
  return { counter: record.counter, node: decodeNodeId(record.node, `node of the ${what}`) }
}

/** Checks that `id` is 16 lower-case hexadecimal digits, so that text order equals numeric order. */
export function decodeNodeId(id: string, what = 'node id'): string {
  if (!NODE_ID.test(id)) {
    throw new ProtocolError(`the ${what} is ${JSON.stringify(id.slice(0, 40))}, not 16 lower-case hexadecimal digits.`)
  }
  return id
}

export function encodeConfig({ members, change, removed = [], ...config }: Config): RecordConfig {
  const { add, remove } = change ?? {}
  return {
    ...config,
    members: [...members],
    change: change === undefined ? undefined : { ...change, add: add ?? undefined, remove: remove ?? '' },
    removed: [...removed],
  }
}

export function decodeConfig(record: RecordConfig | undefined, what = 'configuration'): Config {
  if (record === undefined) throw new ProtocolError(`the ${what} is missing.`)
  if (record.cluster === '') throw new ProtocolError(`the ${what} has no cluster id.`)
  if (record.version === 0) throw new ProtocolError(`the ${what} has no version.`)
  if (record.members.length === 0) throw new ProtocolError(`the ${what} has no members.`)
  const members = record.members.map((member) => decodeMember(member, what))
  // Reject duplicate members, because their votes would be counted twice.
  for (const [index, member] of members.entries()) {
    const before = members[index - 1]
    if (before !== undefined && before.id >= member.id) {
      throw new ProtocolError(`the ${what} lists ${member.id} after ${before.id}; members must be sorted and unique.`)
    }
  }
  const { cluster, version, change } = record
  const removed = record.removed.map((removal) => ({ ...decodeMember(removal, what), timeMs: removal.timeMs }))
  return {
    cluster,
    version,
    members,
    ...(change === undefined ? {} : { change: decodeChange(change, what) }),
    ...(removed.length === 0 ? {} : { removed }),
  }
}

function decodeChange({ add, remove, timeMs }: RecordChange, what: string): MemberChange {
  if (add === undefined && remove === '') throw new ProtocolError(`the change in the ${what} is empty.`)
  return {
    add: add === undefined ? null : decodeMember(add, what),
    remove: remove === '' ? null : decodeNodeId(remove, 'id of the leaving member'),
    timeMs,
  }
}

function decodeMember(record: { readonly id: string; readonly address: string }, what = 'configuration'): Member {
  if (record.address === '') throw new ProtocolError(`a member in the ${what} has no address.`)
  return { id: decodeNodeId(record.id, `id of a member in the ${what}`), address: record.address }
}

export function encodeDecree(decree: Decree): RecordDecree {
  const { config, next, collectable, count } = decree.header
  const format = next === undefined ? DECREE_FORMAT : CHANGE_FORMAT
  const nextRecord = next === undefined ? undefined : encodeConfig(next)
  return {
    header: { format, config: encodeConfigCached(config), collectable, count, next: nextRecord },
    body: asBuffer(decree.body),
  }
}

export function decodeDecree(record: RecordDecree | undefined, what = 'decree'): Decree {
  if (record === undefined) throw new ProtocolError(`the ${what} is missing.`)
  const { header, body } = record
  if (header === undefined) throw new ProtocolError(`the ${what} has no header.`)
  if (header.format !== DECREE_FORMAT && header.format !== CHANGE_FORMAT) {
    throw new ProtocolError(`the ${what} has format ${header.format}; this node reads formats up to ${CHANGE_FORMAT}.`)
  }
  const config = decodeConfigCached(header.config, `configuration of the ${what}`)
  const { collectable, count } = header
  if (header.format === DECREE_FORMAT) return { header: { config, collectable, count }, body: asBytes(body) }
  const next = decodeConfig(header.next, `next configuration of the ${what}`)
  return { header: { config, next, collectable, count }, body: asBytes(body) }
}

// Cache encoded configurations. Every decree contains the configuration, which rarely changes.
const encodings = new WeakMap<Config, Buffer>()
let latest: { readonly bytes: Buffer; readonly config: Config } | null = null

function encodeConfigCached(config: Config): Buffer {
  let bytes = encodings.get(config)
  if (bytes === undefined) {
    bytes = asBuffer(encoded(RecordConfig, encodeConfig(config)))
    encodings.set(config, bytes)
  }
  return bytes
}

function decodeConfigCached(bytes: Buffer, what: string): Config {
  if (latest?.bytes.equals(bytes)) return latest.config
  const config = decodeConfig(bytes.length === 0 ? undefined : readConfig(bytes, what), what)
  // Copy `bytes`, because it is a view into a larger frame and would keep the whole frame in memory.
  latest = { bytes: Buffer.from(bytes), config }
  return config
}

function readConfig(bytes: Buffer, what: string): RecordConfig {
  try {
    return RecordConfig.decode(bytes)
  } catch (error) {
    throw new ProtocolError(`the ${what} cannot be read: ${reasonOf(error)}.`)
  }
}

/** Whether two decrees have the same content. */
export function isSameDecree(a: Decree, b: Decree): boolean {
  if (a === b) return true
  if (a.body.length !== b.body.length || Buffer.compare(a.body, b.body) !== 0) return false
  if (a.header === b.header) return true
  const bytesOf = ({ header }: Decree): Uint8Array => encoded(RecordDecree, encodeDecree({ header, body: NO_BODY }))
  return Buffer.compare(bytesOf(a), bytesOf(b)) === 0
}

/** Decodes the record of an accepted proposal. The decree is stored separately, so the caller supplies it. */
export function decodeAccepted(record: Pick<RecordAccepted, 'ballot' | 'slot' | 'origin'>, decree: Decree): Accepted {
  const ballot = decodeBallot(record.ballot, 'ballot of the accepted decree')
  const origin = decodeBallot(record.origin, 'origin of the accepted decree')
  return { ballot, slot: decodeSlot(record.slot, 'slot of the accepted decree'), origin, decree }
}

/** Returns `slot`, or throws if it is 0. Slots are numbered from 1, so 0 means that the field was missing. */
export function decodeSlot(slot: number, what = 'slot'): number {
  if (slot === 0) throw new ProtocolError(`the ${what} is missing.`)
  return slot
}

/** Wraps the bytes in a `Buffer` without copying them. The generated protobuf types require a `Buffer`. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

/**
 * Returns a plain `Uint8Array` view of the bytes. Test frameworks treat a `Buffer` differently from a `Uint8Array` when
 * they compare and print values.
 */
export function asBytes(buffer: Buffer): Uint8Array {
  return new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.byteLength)
}

const NO_BODY = new Uint8Array()

const NODE_ID = /^[0-9a-f]{16}$/
