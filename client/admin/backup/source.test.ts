import { Server, type ServerWritableStream } from '@grpc/grpc-js'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { AdminService, type BackupPiece, type BackupRequest, BackupState } from '../../../proto/gen/decree/v1/store.ts'
import { listen } from '../../../proto/testing/addresses.ts'
import { PLAIN_CREDENTIALS } from '../../../proto/transport/channel.ts'
import { nextTurn } from '../../../proto/util/timers.ts'
import { receiveBackup } from './source.ts'

afterEach(() => void vi.useRealTimers())

const CHUNK: BackupPiece = { state: undefined, entries: [] }

/**
 * Starts a backup from a fake server and receives the first chunk. The server keeps answering pings, but sends another
 * chunk only when the test calls `send`.
 */
async function beginBackup(chunk = CHUNK, aheadMs = 0) {
  const server = new Server()
  onTestFinished(() => server.forceShutdown())
  const calls: ServerWritableStream<BackupRequest, BackupPiece>[] = []
  const send = () => calls[0]?.write(chunk)
  const backup = (call: (typeof calls)[number]) => {
    calls.push(call)
    send()
  }
  server.addService({ backup: AdminService.backup }, { backup })
  const addresses = [await listen(server)]
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const access = { servers: addresses, credentials: PLAIN_CREDENTIALS }
  const chunks = receiveBackup(access, { addresses, revision: 0, aheadMs })
  return { chunks, send, first: await chunks.next() }
}

describe('a backup', () => {
  it('times out if the node sends nothing on a live connection', async () => {
    const { chunks } = await beginBackup()
    const next = chunks.next()
    await nextTurn()
    vi.advanceTimersByTime(90_000)
    await expect(next).rejects.toMatchObject({ code: 'unreachable', message: expect.stringContaining('for 90 s') })
  })

  it("corrects the cluster's time even if the node does not answer a status request", async () => {
    const state = { ...BackupState.decode(new Uint8Array()), timeMs: 9_000 }
    const { chunks, first } = await beginBackup({ ...CHUNK, state }, 2_000)
    expect(first.value).toMatchObject({ state: { timeMs: 7_000, timeAheadMs: 2_000 } })
    await chunks.return(undefined)
  })

  it('does not time out because its consumer is slow', async () => {
    const { chunks, send } = await beginBackup()
    vi.advanceTimersByTime(200_000)
    send()
    expect(await chunks.next()).toMatchObject({ done: false })
    await chunks.return(undefined)
  })
})
