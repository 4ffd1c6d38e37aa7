import type { LogWrite } from '../../../proto/gen/decree/v1/record.ts'
import {
  asBuffer,
  asBytes,
  decodeBallot,
  decodeConfig,
  decodeDecree,
  decodeNodeId,
  decodeSlot,
  encodeConfig,
  encodeDecree,
  isSameDecree,
} from '../../codec/records.ts'
import type { Accepted, ChosenDecree, Decree, Write } from '../../core/index.ts'
import type { IdentityWrite } from '../store.ts'

// Encodes the Paxos core's writes for the write-ahead log. A decree usually appears in two writes: one when it is
// accepted, and one when it is merged into the data. To save space, we log the decree only the first time.

/**
 * Encodes one write. If the write contains the node's last accepted decree (`accepted`), the encoding omits that decree
 * to avoid storing it twice.
 */
export function encodeWrite(write: Write | IdentityWrite, accepted: Accepted | null): LogWrite {
  switch (write.type) {
    case 'identity':
      return { write: { $case: 'identity', value: write.id } }
    case 'pledge':
      return { write: { $case: 'pledge', value: encodeConfig(write.config) } }
    case 'formed':
      return { write: { $case: 'formed', value: encodeConfig(write.config) } }
    case 'promised':
      return { write: { $case: 'promised', value: write.ballot } }
    case 'accepted': {
      const { ballot, slot, origin } = write
      return {
        write: { $case: 'accepted', value: { ballot, slot, origin, decree: encodeUnlessAccepted(write, accepted) } },
      }
    }
    case 'merge':
      return { write: { $case: 'merge', value: { slot: write.slot, decree: encodeUnlessAccepted(write, accepted) } } }
    case 'marks':
      return { write: { $case: 'marks', value: write } }
    case 'chunk': {
      const { after, chunk, sync, whole } = write
      const value = { after, chunk: asBuffer(chunk), sync: sync ?? undefined, whole: whole ?? undefined }
      return { write: { $case: 'chunk', value } }
    }
    case 'forget':
      return { write: { $case: 'forget', value: write.through } }
    default:
      return write satisfies never
  }
}

/**
 * Decodes one write, or throws an Error if it is invalid. `accepted` must be the same decree that was passed to
 * `encodeWrite`, because the encoding may omit that decree.
 */
export function decodeWrite({ write }: LogWrite, accepted: Accepted | null): Write | IdentityWrite {
  if (write === undefined) throw new Error('a write of an unknown type')
  switch (write.$case) {
    case 'identity':
      return { type: 'identity', id: decodeNodeId(write.value) }
    case 'pledge':
      return { type: 'pledge', config: decodeConfig(write.value, 'pledge') }
    case 'formed':
      return { type: 'formed', config: decodeConfig(write.value) }
    case 'promised':
      return { type: 'promised', ballot: decodeBallot(write.value, 'promise') }
    case 'accepted': {
      const slot = decodeSlot(write.value.slot)
      const ballot = decodeBallot(write.value.ballot)
      const origin = decodeBallot(write.value.origin, 'origin')
      return { type: 'accepted', ballot, slot, origin, decree: decodeOrUseAccepted(write.value.decree, slot, accepted) }
    }
    case 'merge': {
      const slot = decodeSlot(write.value.slot)
      return { type: 'merge', slot, decree: decodeOrUseAccepted(write.value.decree, slot, accepted) }
    }
    case 'marks':
      return { type: 'marks', ...write.value }
    case 'chunk': {
      const { after, chunk, sync = null, whole = null } = write.value
      return { type: 'chunk', after, chunk: asBytes(chunk), sync, whole }
    }
    case 'forget':
      return { type: 'forget', through: write.value }
    default:
      return write satisfies never
  }
}

function encodeUnlessAccepted({ slot, decree }: ChosenDecree, accepted: Accepted | null) {
  if (accepted?.slot === slot && isSameDecree(accepted.decree, decree)) return undefined
  return encodeDecree(decree)
}

function decodeOrUseAccepted(
  decree: Parameters<typeof decodeDecree>[0],
  slot: number,
  accepted: Accepted | null,
): Decree {
  if (decree !== undefined) return decodeDecree(decree, `decree of slot ${slot}`)
  if (accepted?.slot !== slot) throw new Error(`the decree of slot ${slot} was not accepted before`)
  return accepted.decree
}
