import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import {
  closeSync,
  constants,
  fstatSync,
  openSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
} from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { reasonOf } from '../../../proto/util/reason.ts'
import { StoreError } from '../errors.ts'
import { isMissing } from './directory.ts'

// Only one process may use a data directory, and the lock must be released even if that process crashes. Node.js has no
// flock, so the mechanism depends on the platform.
//
// On macOS and the BSDs, the process opens a file with O_EXLOCK, which is equivalent to flock.
//
// On Linux, the process listens on a Unix socket in the directory. The kernel accepts connections while the process is
// alive, even if it is busy or stopped, and refuses them once it dies. This also works across containers. A pid file
// would be unreliable because pids are reused, and an abstract socket is invisible from other network namespaces.
//
// Only the kernel that created a socket can tell whether its owner is alive. On a shared file system, the lock
// therefore counts as held if the socket was created on another machine or before the last reboot.

const PREFIX = 'held-by-'
const FLOCK_FILE = `${PREFIX}flock`

/** Whether `name` is the name of a lock file in a data directory. */
export function isLockFile(name: string): boolean {
  return name.startsWith(PREFIX)
}

/** A locked directory. */
export interface Lock {
  /** Whether the lock file still exists. If someone deletes the file, the lock no longer keeps other processes out. */
  isHeld(): boolean
  /** Releases the lock. Idempotent. */
  unlock(): Promise<void>
}

/**
 * Locks the directory for this process.
 *
 * Rejects with a StoreError: `locked` if another process, or another part of this one, holds the lock; `unusable` if
 * the file system does not support the lock.
 */
export async function lockDirectory(directory: string): Promise<Lock> {
  return process.platform === 'linux' ? lockBySocket(directory) : lockByFlock(directory)
}

/** Rejects with a StoreError `locked` if a process on this machine uses the directory. Creates no file. */
export async function throwIfLocked(directory: string): Promise<void> {
  const descriptor = openSync(directory, constants.O_RDONLY)
  try {
    for (const name of readdirSync(directory).filter(isLockFile)) {
      if (name === FLOCK_FILE && process.platform !== 'linux') await (await lockByFlock(directory)).unlock()
      else if (await isAlive(`/proc/self/fd/${descriptor}/${name}`))
        throw new StoreError('locked', 'it is in use; stop the node first')
    }
  } finally {
    closeSync(descriptor)
  }
}

/**
 * The boot id used in socket names. All processes on a machine, including those in containers, see the same id until
 * the machine reboots.
 */
function bootId(): string {
  return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').slice(0, 8)
}

/**
 * Locks the directory by listening on a Unix socket inside it. Three rules prevent races:
 *
 * - Each process creates its own socket before it looks for others. If two processes start concurrently, at least one
 *   sees the other.
 * - A socket gets its final name only once it is listening. Otherwise, another process could mistake it for a stale
 *   socket.
 * - Socket names are never reused, so cleaning up a stale socket cannot remove a live one.
 */
export async function lockBySocket(
  directory: string,
  isShared: (directory: string) => boolean = isOnNetwork,
): Promise<Lock> {
  const boot = bootId()
  const own = `${PREFIX}${process.pid}-${boot}-${randomBytes(6).toString('hex')}`
  const server = createServer((connection) => connection.destroy())
  let held: number | null = null
  const unlock = async (): Promise<void> => {
    if (held === null) return
    const descriptor = held
    held = null
    try {
      for (const name of [own, `${own}.new`]) rmSync(join(directory, name), { force: true })
    } finally {
      if (server.listening) await new Promise((resolve) => server.close(resolve))
      closeSync(descriptor)
    }
  }
  try {
    // Socket paths are limited to 108 bytes, so refer to the directory through `/proc/self/fd`, which keeps the path
    // short.
    const descriptor = openSync(directory, constants.O_RDONLY)
    held = descriptor
    const short = (name: string): string => `/proc/self/fd/${descriptor}/${name}`
    // Without `exclusive`, workers of Node's cluster module would share one socket.
    server.listen({ path: short(`${own}.new`), exclusive: true }).unref()
    await once(server, 'listening')
    renameSync(join(directory, `${own}.new`), join(directory, own))
    for (const name of readdirSync(directory).filter((name) => isLockFile(name) && name !== own)) {
      if (!name.includes(`-${boot}-`) && isShared(directory)) throw lockedElsewhere(directory, name)
      if (await isAlive(short(name))) throw lockedBy(directory, name.slice(PREFIX.length).split('-')[0])
      rmSync(join(directory, name), { force: true })
    }
    return { isHeld: () => held !== null && !isMissing(join(directory, own)), unlock }
  } catch (thrown) {
    // If unlocking fails too, report the first failure.
    await unlock().catch(() => undefined)
    if (thrown instanceof StoreError) throw thrown
    throw new StoreError('unusable', `the data directory ${directory} cannot be locked: ${reasonOf(thrown)}.`, thrown)
  }
}

/**
 * Checks whether a lock socket's owner is alive by connecting to the socket. The owner counts as dead only if the
 * connection is refused or the file is missing. Other errors prove nothing: a live process may have a full connection
 * queue, for example.
 */
function isAlive(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const connection = connect(path)
    connection.once('connect', () => {
      connection.destroy()
      resolve(true)
    })
    connection.once('error', (error: NodeJS.ErrnoException) => {
      resolve(error.code !== 'ECONNREFUSED' && error.code !== 'ENOENT')
    })
  })
}

/** The value of O_EXLOCK on macOS and the BSDs; Node has no constant for it. */
const O_EXLOCK = 0x20

async function lockByFlock(directory: string): Promise<Lock> {
  const { O_RDWR, O_CREAT, O_NONBLOCK } = constants
  try {
    const descriptor = openSync(join(directory, FLOCK_FILE), O_RDWR | O_CREAT | O_NONBLOCK | O_EXLOCK)
    let isOpen = true
    return {
      isHeld: () => isOpen && fstatSync(descriptor).nlink > 0,
      unlock: async () => {
        if (isOpen) closeSync(descriptor)
        isOpen = false
      },
    }
  } catch (thrown) {
    const code = (thrown as NodeJS.ErrnoException).code
    if (code === 'EAGAIN' || code === 'EWOULDBLOCK') throw lockedBy(directory, undefined)
    throw new StoreError('unusable', `the data directory ${directory} cannot be locked: ${reasonOf(thrown)}.`, thrown)
  }
}

function lockedElsewhere(directory: string, name: string): StoreError {
  return new StoreError(
    'locked',
    `the data directory ${directory} is on a network file system, and may be in use by a node on another machine; if you are sure that node has stopped, delete the file ${name} there.`,
  )
}

function lockedBy(directory: string, pid: string | undefined): StoreError {
  const holder = pid === undefined ? 'another process' : pid === String(process.pid) ? 'this process' : `process ${pid}`
  return new StoreError('locked', `the data directory ${directory} is in use by ${holder}; two nodes cannot share one.`)
}

/** File system types that several machines can use concurrently, as named in Linux's mount list. */
const SHARED_FILE_SYSTEMS =
  /^(nfs4?|cifs|smb3|ceph|afs|lustre|beegfs|gpfs|gfs2|ocfs2|fuse\.(glusterfs|ceph|ceph-fuse|sshfs|juicefs))$/

/**
 * Whether the directory is on a file system that other machines may share, such as NFS. `mounts` is the content of
 * `/proc/self/mountinfo`.
 */
export function isOnNetwork(directory: string, mounts = readFileSync('/proc/self/mountinfo', 'utf8')): boolean {
  const path = `${realpathSync(directory)}/`
  let type = ''
  let length = 0
  for (const line of mounts.split('\n')) {
    // In a mountinfo line, the fifth field is the mount point, with spaces escaped as `\040`. The file system type
    // follows the ` - ` separator.
    const point = line
      .split(' ')[4]
      ?.replace(/\\(\d{3})/g, (_, octal) => String.fromCharCode(Number.parseInt(octal, 8)))
    if (point === undefined || !path.startsWith(point === '/' ? point : `${point}/`)) continue
    // The longest matching mount point wins. On a tie, use the later mount, because it hides the earlier one.
    if (point.length >= length) {
      type = / - (\S+)/.exec(line)?.[1] ?? ''
      length = point.length
    }
  }
  return SHARED_FILE_SYSTEMS.test(type)
}
