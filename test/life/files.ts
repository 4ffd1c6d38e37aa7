import fs from 'node:fs'
import { Readable } from 'node:stream'
import type { Process } from './process.ts'
import { replace } from './replace.ts'

// The files are real. Each asynchronous call happens at once, after a simulated delay, and can be a process's last.

/** The condition of the disk under `path`. All other disks are fast and empty. */
export const backupDisk = {
  path: '\0',
  /** The longest delay of a call. */
  delayMs: 0,
  /** A disk that is `secretlyFull` reports free space, as under a quota. */
  space: 'free' as 'free' | 'full' | 'secretlyFull',
}

const pathByDescriptor = new Map<number, string>()
const isOnBackupDisk = (file: unknown): boolean =>
  String(typeof file === 'number' ? pathByDescriptor.get(file) : file).startsWith(backupDisk.path)

function call<T>(process: Process, file: unknown, act: () => T): Promise<T> {
  const delayMs = process.environment.random.between(0.01, 0.2 + (isOnBackupDisk(file) ? backupDisk.delayMs : 0))
  return new Promise<void>((resolve) => process.after(delayMs, resolve)).then(act)
}

/** Writes in two steps, so that a kill or a full disk can leave a torn end. */
async function write(process: Process, descriptor: number, data: string | Uint8Array): Promise<number> {
  const bytes = Buffer.from(data)
  const half = process.environment.random.below(bytes.length)
  await call(process, descriptor, () => fs.writeSync(descriptor, bytes.subarray(0, half)))
  return call(process, descriptor, () => {
    if (backupDisk.space !== 'free' && isOnBackupDisk(descriptor) && bytes.length > 0)
      throw Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC', errno: -28 })
    return half + fs.writeSync(descriptor, bytes.subarray(half))
  })
}

const closers = new Map<number, () => void>()

function open(process: Process, path: string, flags: string | number = 'r', mode?: number): Promise<number> {
  return call(process, path, () => {
    const descriptor = fs.openSync(path, flags, mode)
    const close = (): void => {
      process.onKill.delete(close)
      closers.delete(descriptor)
      pathByDescriptor.delete(descriptor)
      fs.closeSync(descriptor)
    }
    pathByDescriptor.set(descriptor, path)
    closers.set(descriptor, close)
    process.onKill.add(close)
    return descriptor
  })
}

const close = (process: Process, descriptor: number): Promise<void> =>
  call(process, descriptor, () => (closers.get(descriptor) ?? (() => fs.closeSync(descriptor)))())

/** The part of a `FileHandle` that the product uses. */
function handleOf(process: Process, fd: number) {
  const sync = () => call(process, fd, () => undefined)
  const read = (buffer: Buffer, position: number) =>
    call(process, fd, () => ({ buffer, bytesRead: fs.readSync(fd, buffer, 0, buffer.length, position) }))
  async function* chunks(): AsyncGenerator<Buffer> {
    for (let position = 0; ; ) {
      const { buffer, bytesRead } = await read(Buffer.allocUnsafe(16_384), position)
      if (bytesRead === 0) return
      position += bytesRead
      yield buffer.subarray(0, bytesRead)
    }
  }
  let closing: Promise<void> | undefined
  return {
    fd,
    sync,
    datasync: sync,
    stat: () => call(process, fd, () => fs.fstatSync(fd)),
    chmod: (mode: number) => call(process, fd, () => fs.fchmodSync(fd, mode)),
    appendFile: (data: Uint8Array) => write(process, fd, data),
    writeFile: (data: Uint8Array) => write(process, fd, data),
    read: (first: Buffer | { buffer: Buffer; position: number }, _?: number, __?: number, position = 0) =>
      Buffer.isBuffer(first) ? read(first, position) : read(first.buffer, first.position),
    write: (buffer: Buffer, offset: number, length: number, position: number) =>
      call(process, fd, () => ({ bytesWritten: fs.writeSync(fd, buffer, offset, length, position) })),
    createReadStream: () => Readable.from(chunks()),
    close: () => {
      closing ??= close(process, fd)
      return closing
    },
  }
}

export function replaceFileCalls(): void {
  const { promises } = fs
  for (const name of [
    'rename',
    'rm',
    'stat',
    'readdir',
    'readFile',
    'appendFile',
    'readlink',
    'utimes',
    'chmod',
  ] as const) {
    const real = fs[`${name}Sync`] as (...args: unknown[]) => unknown
    replace(promises, name, (process, ...args: unknown[]) => call(process, args[0], () => real(...args)))
  }
  replace(promises, 'open', async (process, ...args: [string, string?, number?]) =>
    handleOf(process, await open(process, ...args)),
  )
  replace(promises, 'writeFile', async (process, path: string, data: string) => {
    const descriptor = await open(process, path, 'w')
    await write(process, descriptor, data).finally(() => close(process, descriptor))
  })
  replace(promises, 'statfs', (process, path: string) =>
    call(process, path, () => ({ bsize: 4_096, blocks: 2 ** 24, bavail: backupDisk.space === 'full' ? 0 : 2 ** 23 })),
  )
  // Write streams, the write-ahead log and sorted files use callbacks.
  const withCallback = (name: keyof typeof fs, act: (process: Process, ...args: never[]) => Promise<unknown>) =>
    replace(fs, name, (process, ...args: never[]) => {
      const done = (typeof args.at(-1) === 'function' ? args.pop() : () => {}) as (...outcome: unknown[]) => void
      act(process, ...args).then((value) => done(null, value), done)
    })
  withCallback('open', open)
  withCallback('close', close)
  withCallback('write', (process, descriptor: number, data: Buffer) => write(process, descriptor, data))
  withCallback('writev', (process, descriptor: number, data: Buffer[]) =>
    write(process, descriptor, Buffer.concat(data)),
  )
  for (const name of ['fsync', 'fdatasync'] as const) {
    withCallback(name, (process, descriptor: number) => call(process, descriptor, () => undefined))
    replace(fs, `${name}Sync`, () => undefined)
  }
}
