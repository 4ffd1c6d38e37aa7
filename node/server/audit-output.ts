import { constants, fstatSync, statSync, writeSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { LogOutput, standardOutput, writerTo } from './log-output.ts'

const FLAGS = constants.O_APPEND | constants.O_CREAT | constants.O_NONBLOCK
/** How far to search back for the start of a torn line. */
const TAIL_BYTES_MAX = 16 * 1024 * 1024
const LINE_START = '{"time":'

/** The destination of the audit log. */
export interface AuditOutput {
  /** Appends whole lines. Waits for a slow reader, and rejects if lines were lost. */
  append(text: string, isLast: boolean): Promise<void>
  close?(): Promise<void>
  readonly isFile?: boolean
}

/** Opens a file, a named pipe, standard output or standard error. */
export async function openAuditOutput(path: string): Promise<AuditOutput> {
  const found = statSync(path, { throwIfNoEntry: false })
  const [isStdout, isStderr] = [1, 2].map((fd) => fstatSync(fd).ino === found?.ino && fstatSync(fd).dev === found.dev)
  // A socket cannot be opened by its path, and a second writer would interrupt the lines of the node's log.
  if (isStdout) return standardOutput()
  if (isStderr) return new LogOutput(writerTo(process.stderr.fd))
  const handle = await open(path, FLAGS | constants.O_WRONLY, 0o600)
  if (found !== undefined && !found.isFile()) {
    const pipe = new LogOutput((bytes, offset) => writeSync(handle.fd, bytes, offset))
    return { append: (text) => pipe.append(text), close: () => handle.close() }
  }
  await handle.close()
  // Repair only after a start or a failure, because a repair races with `copytruncate` and with other writers.
  let mayBeTorn = true
  const append = async (text: string, isLast: boolean) => {
    if (mayBeTorn) await repairFile(path)
    mayBeTorn = true
    await appendToFile(path, text, isLast)
    mayBeTorn = false
  }
  return { append, isFile: true }
}

/** Appends all lines or none. Each call opens the file again, so that it can be rotated by renaming. */
async function appendToFile(path: string, text: string, isLast: boolean): Promise<void> {
  const file = await open(path, FLAGS | constants.O_WRONLY, 0o600)
  try {
    const { size } = await file.stat()
    await file.appendFile(text).catch(async (error: unknown) => {
      await file.truncate(size)
      throw error
    })
    if (isLast) await file.datasync()
  } finally {
    await file.close()
  }
}

/** Makes the file end with a whole line, unless the node may only write to the file. */
async function repairFile(path: string): Promise<void> {
  const file = await open(path, FLAGS | constants.O_RDWR, 0o600).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EACCES') throw error
  })
  if (file) await removeTornLine(file).finally(() => file.close())
}

/** Removes the partial line that a crash may leave. Foreign text, or an append-only file, gets a line break instead. */
async function removeTornLine(file: FileHandle): Promise<void> {
  const { size } = await file.stat()
  const readTail = async (bytes: number) => (await file.read(Buffer.alloc(bytes), 0, bytes, size - bytes)).buffer
  if (size === 0 || (await readTail(1)).includes('\n')) return
  const tail = await readTail(Math.min(size, TAIL_BYTES_MAX))
  const torn = tail.subarray(tail.lastIndexOf('\n') + 1)
  if (!LINE_START.startsWith(torn.toString('utf8', 0, LINE_START.length))) return file.appendFile('\n')
  await file.truncate(size - torn.length).catch(() => file.appendFile('\n'))
}
