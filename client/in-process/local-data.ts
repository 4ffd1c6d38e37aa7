import { DirectoryRestore, hasData, hasOldData, salvageBackup } from '../../node/runtime/local.ts'
import { BackupPiece, type RestoreRequest } from '../../proto/gen/decree/v1/store.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import { connectSession } from '../connect.ts'
import { DecreeError } from '../errors.ts'
import { SINGLE_NODE_ADDRESS } from './addresses.ts'
import { startSingleNode } from './local-cluster.ts'

export type LocalData = Awaited<ReturnType<typeof openLocalData>>

/**
 * Opens the data directory of an `openLocal` store for backup or restore, creating the directory if it is missing. No
 * other process can use it while it is open. Throws a DecreeError if the directory is in use or contains unrelated
 * data.
 */
export async function openLocalData(directory: string) {
  if (hasOldData(directory)) return oldDataIn(directory)
  const cluster = await startSingleNode(directory).catch((error: DecreeError) => {
    const { code, message } = error
    if (code === 'timeout') throw new DecreeError(code, `the data in ${directory} cannot be used: ${message}`)
    throw new DecreeError('invalid_argument', message, { cause: error })
  })
  const node = () => cluster.nodes[0]?.running?.administration
  return {
    async *backup(): AsyncGenerator<BackupPiece> {
      yield* decodeChunks(directory, node()?.backup() ?? [])
    },
    /** Restores entries from a backup and returns their count. Throws a DecreeError if the restore is rejected. */
    async restore(request: RestoreRequest): Promise<number> {
      const response = await node()?.restore(request)
      if (response?.why === '') return response.restored
      throw new DecreeError('invalid_argument', response?.why ?? 'the store was closed', { subject: response?.subject })
    },
    /**
     * Opens a session that runs programs on the data. The session must be closed before the data directory is closed.
     */
    connect: () => connectSession({ servers: SINGLE_NODE_ADDRESS }, undefined, cluster.dial),
    close: () => cluster.close(),
  }
}

/** Only reads the data of an earlier release, because its application could not open it after a conversion. */
function oldDataIn(directory: string) {
  const fail = (why: string): never => {
    const remedy = 'use the decree-client of that release, or first let the upgraded application convert the data'
    throw new DecreeError('invalid_argument', `${directory} was written by 0.9.0 or earlier, and ${why}; ${remedy}`)
  }
  const write = async () => fail('would have to be changed')
  return {
    async *backup(): AsyncGenerator<BackupPiece> {
      for await (const piece of salvageLocalData(directory))
        yield piece.damage === undefined ? piece : fail('is damaged or belongs to a cluster')
    },
    restore: write,
    connect: write,
    close: async () => undefined,
  }
}

/** Opens a directory as the target of a full restore. A directory without data is written directly. */
export async function openRestoreTarget(directory: string) {
  if (hasData(directory)) {
    const { restore, close } = await openLocalData(directory)
    return { write: restore, close, isDirect: false }
  }
  const fail = (cause: Error): never => {
    throw new DecreeError('invalid_argument', `nothing was restored into ${directory}: ${cause.message}`, { cause })
  }
  const restore = await DirectoryRestore.begin(directory, restoreOnNode).catch(fail)
  const write = (request: RestoreRequest): Promise<number> => restore.write(request).catch(fail)
  return { write, close: () => restore.close(), isDirect: true }
}

async function restoreOnNode(directory: string, request: RestoreRequest): Promise<void> {
  const data = await openLocalData(directory)
  try {
    // Opening a session takes the first decree. The restore comes last, so that the node's next start is no outage.
    const session = await data.connect()
    await session.execute({ text: '', parameters: [] }, true, { timeoutMs: 60_000 }).finally(() => session.close())
    await data.restore(request)
    // A backup waits until the node has merged the restore.
    for await (const _ of data.backup());
  } finally {
    await data.close()
  }
}

/** Yields a backup of what is readable in a stopped node's directory, without modifying it. Throws a DecreeError. */
export function salvageLocalData(directory: string): AsyncGenerator<BackupPiece> {
  return decodeChunks(directory, salvageBackup(directory))
}

async function* decodeChunks(directory: string, chunks: AsyncIterable<Uint8Array> | []): AsyncGenerator<BackupPiece> {
  try {
    for await (const chunk of chunks) yield BackupPiece.decode(chunk)
  } catch (cause) {
    throw new DecreeError('invalid_argument', `${directory} cannot be backed up: ${reasonOf(cause)}`, {
      cause,
    })
  }
}
