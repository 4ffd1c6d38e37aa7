import { Server, type ServerWritableStream } from '@grpc/grpc-js'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { AdminService, type BackupPiece, type BackupRequest } from '../../../proto/gen/decree/v1/store.ts'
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
async function beginBackup() {
  const server = new Server()
  onTestFinished(() => server.forceShutdown())
  const calls: ServerWritableStream<BackupRequest, BackupPiece>[] = []
  const send = () => calls[0]?.write(CHUNK)
  const backup = (call: (typeof calls)[number]) => {
    calls.push(call)
    send()
  }
  server.addService({ backup: AdminService.backup }, { backup })
  const addresses = [await listen(server)]
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const chunks = receiveBackup({ servers: addresses, credentials: PLAIN_CREDENTIALS }, { addresses, revision: 0 })
  await chunks.next()
  return { chunks, send }
}

describe('a backup', () => {
  it('times out if the node sends nothing on a live connection', async () => {
    const { chunks } = await beginBackup()
    const next = chunks.next()
    await nextTurn()
    vi.advanceTimersByTime(90_000)
    await expect(next).rejects.toMatchObject({ code: 'unreachable', message: expect.stringContaining('for 90 s') })
  })

  it('does not time out because its consumer is slow', async () => {
    const { chunks, send } = await beginBackup()
    vi.advanceTimersByTime(200_000)
    send()
    expect(await chunks.next()).toMatchObject({ done: false })
    await chunks.return(undefined)
  })
})
