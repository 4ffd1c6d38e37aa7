import type { FilePart, FileRequest, PeerMessage, SyncChunk, SyncRequest } from '../../proto/gen/decree/v1/peer.ts'
import { asBuffer, asBytes } from '../codec/records.ts'
import type { MessageBody } from '../core/index.ts'

/** Encoded rows. The fields have the same meaning as in a `syncChunk`. */
type Rows = Pick<Extract<MessageBody, { type: 'syncChunk' }>, 'upTo' | 'floor' | 'chunk'>

/** A member of 0.9.0 asks for copies of its damaged rows. The response repeats the asker's configuration `version` and `complete` mark. */
export type RepairBody = { readonly version: number; readonly after: number } & (
  | { readonly type: 'repairRequest'; readonly rows: readonly string[] }
  | ({ readonly type: 'repairCopies' } & Rows)
)

/** Asks for the rows after `cursor`, which should reflect `slotMin`. The response has the next chunk's cursor. */
export type ComparisonBody = { readonly id: number; readonly cursor: string } & (
  | { readonly type: 'compareRequest'; readonly slotMin: number }
  | ({ readonly type: 'compareChunk' } & Rows)
)

/** Transfers files to a new node. `id` identifies the node's attempt, and is less than 2 ** 40. */
export type FileBody = { readonly id: number } & (
  | ({ readonly type: 'fileRequest' } & FileRequest)
  | ({ readonly type: 'filePart'; readonly chunk: Uint8Array } & FilePart)
  | { readonly type: 'fileDeclined' }
)

/** Everything that members send to each other, except pings. */
export type MemberBody = MessageBody | RepairBody | ComparisonBody | FileBody

// On the wire, these protocols use the messages for catching up, which all releases understand. The responses differ
// only in their nonces. The core's nonces are below all of these ranges.
const FILE_NONCE_MIN = 2 ** 52 - 2 ** 40
const COMPARISON_NONCE_MIN = 2 ** 52
const REPAIR_NONCE_MIN = 2 ** 53 - 2 ** 32

/** Converts a message of repair or comparison to its wire form. */
export function encodeRowMessage(body: RepairBody | ComparisonBody): NonNullable<PeerMessage['body']> {
  const nonce = 'id' in body ? COMPARISON_NONCE_MIN + body.id : REPAIR_NONCE_MIN + body.version
  const common = { nonce, after: 0, cursor: '' }
  if ('chunk' in body) return { $case: 'syncChunk', value: { ...common, ...body, chunk: asBuffer(body.chunk) } }
  const [compares, rows] = body.type === 'compareRequest' ? [body.slotMin, []] : [0, [...body.rows]]
  return { $case: 'syncRequest', value: { ...common, ...body, everything: false, whole: true, compares, rows } }
}

export function encodeFileMessage(body: FileBody): NonNullable<PeerMessage['body']> {
  const common = { nonce: FILE_NONCE_MIN + body.id, after: 0, cursor: '' }
  if (body.type === 'fileRequest')
    return { $case: 'syncRequest', value: { ...common, everything: false, whole: true, rows: [], file: body } }
  const part = body.type === 'filePart' ? { chunk: asBuffer(body.chunk), file: body } : { chunk: Buffer.alloc(0) }
  return { $case: 'syncChunk', value: { ...common, upTo: 0, floor: 0, ...part } }
}

/** Determines which protocol a request belongs to. */
export function decodeSyncRequest({ compares, rows, file, ...request }: SyncRequest): MemberBody {
  const { nonce, after, cursor } = request
  if (file !== undefined) return { type: 'fileRequest', id: nonce - FILE_NONCE_MIN, ...file }
  if (rows.length > 0) return { type: 'repairRequest', version: nonce - REPAIR_NONCE_MIN, after, rows }
  if (compares === undefined) return { type: 'syncRequest', ...request }
  return { type: 'compareRequest', id: nonce - COMPARISON_NONCE_MIN, cursor, slotMin: compares }
}

/** Determines which protocol a response belongs to. */
export function decodeSyncChunk({ nonce, after, cursor, upTo, floor, chunk, file, ...series }: SyncChunk): MemberBody {
  const rows = { upTo, floor, chunk: asBytes(chunk) }
  if (nonce >= REPAIR_NONCE_MIN) return { type: 'repairCopies', version: nonce - REPAIR_NONCE_MIN, after, ...rows }
  if (nonce >= COMPARISON_NONCE_MIN) return { type: 'compareChunk', id: nonce - COMPARISON_NONCE_MIN, cursor, ...rows }
  if (nonce < FILE_NONCE_MIN) return { type: 'syncChunk', nonce, after, cursor, ...rows, ...series }
  const id = nonce - FILE_NONCE_MIN
  return file === undefined ? { type: 'fileDeclined', id } : { type: 'filePart', id, ...file, chunk: rows.chunk }
}
