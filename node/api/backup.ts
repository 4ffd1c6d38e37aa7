import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { type handleServerStreamingCall, type ServerWritableStream, status } from '@grpc/grpc-js'
import { AdminService, type BackupRequest } from '../../proto/gen/decree/v1/store.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import { asBuffer } from '../codec/records.ts'
import { RAW_RESPONSES } from '../shared/frames.ts'
import { limitRequestSize } from './unary.ts'

export interface BackupHandler {
  /**
   * Yields the encoded chunks of a backup. The consumer must finish or close the iterator, because the store cannot
   * reuse disk space while the iterator is open.
   */
  backup(request?: BackupRequest): AsyncIterable<Uint8Array>
}

/** A client that reads nothing for this long is considered dead or suspended, and its backup is aborted. */
const STALLED_MS_MAX = 60_000

type BackupCall = ServerWritableStream<BackupRequest, Buffer>

/** The definition of the Backup method. It skips response serialization, because the chunks are already encoded. */
export const backupMethod = {
  ...limitRequestSize(AdminService.backup),
  ...RAW_RESPONSES,
}

export function sendBackup(handler: BackupHandler): handleServerStreamingCall<BackupRequest, Buffer> {
  return async (call) => {
    try {
      for await (const chunk of handler.backup(call.request)) {
        if (call.cancelled) return
        if (!call.write(asBuffer(chunk))) await drained(call)
      }
      call.end()
    } catch (error) {
      call.emit('error', { code: status.UNAVAILABLE, details: reasonOf(error) })
    }
  }
}

/**
 * Waits until the client either reads the buffered data or disconnects. Rejects if neither happens within
 * `STALLED_MS_MAX`.
 */
async function drained(call: BackupCall): Promise<void> {
  const settled = new AbortController()
  const { signal } = settled
  const stalled = pause(STALLED_MS_MAX, undefined, { signal }).then(() => {
    throw new Error(`the client has read nothing for ${STALLED_MS_MAX / 1_000} s`)
  })
  try {
    await Promise.race([once(call, 'drain', { signal }), once(call, 'cancelled', { signal }), stalled])
  } finally {
    settled.abort()
  }
}
