import {
  accessSync,
  chmodSync,
  closeSync,
  constants,
  fsyncSync,
  lchownSync,
  mkdirSync,
  openSync,
  readdirSync,
  statSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { reasonOf } from '../../../proto/util/reason.ts'
import { StoreError } from '../errors.ts'

/** Directory and file modes that restrict access to the user who runs the node. */
export const OWNER_ONLY = 0o700
export const OWNER_ONLY_FILE = 0o600
const GROUP_AND_OTHER_BITS = 0o077

/**
 * Matches the files and directories that a node must be able to access. Other entries in the data directory, such as
 * `lost+found`, may belong to another user.
 */
const NODE_FILE_PATTERN = /^(data\.mdb|journal-.*|list-.*|sorted-.*)$/

/** Releases up to 0.9.0 keep their tables in this file. Later ones keep a stub here, which makes those releases exit. */
export const DATA_FILE = 'data.mdb'

/** Damaged files are set aside in this subdirectory of the data directory. */
export const DAMAGED_DIRECTORY = 'damaged'

/**
 * Creates the directory and its parents if necessary. If the directory cannot be used, throws a StoreError with the
 * code `unusable`.
 */
export function prepareDirectory(path: string): void {
  try {
    if (process.platform === 'win32') throw new Error('storing data on disk needs Linux, macOS or WSL')
    createDirectories(path, OWNER_ONLY)
    if (!statSync(path).isDirectory()) throw new Error('it is a file')
    accessSync(path, constants.R_OK | constants.W_OK | constants.X_OK)
    for (const name of readdirSync(path).filter((name) => NODE_FILE_PATTERN.test(name))) {
      // Ignore ENOENT, because a node that is already running in this directory may have just deleted the file.
      ignoring(['ENOENT'], () => accessSync(join(path, name), constants.R_OK | constants.W_OK))
    }
  } catch (thrown) {
    const message = `the data directory ${path} cannot be used: ${reasonOf(thrown)}${permissionHint(thrown)}.`
    throw new StoreError('unusable', message, thrown)
  }
}

/**
 * Makes the node's files accessible only to their owner. Older versions created files with default permissions, so
 * other users could read the data unless the directory itself was private. The caller must hold the directory lock.
 */
export function restrictToOwner(directory: string): void {
  for (const name of readdirSync(directory)) {
    if (!NODE_FILE_PATTERN.test(name) && name !== DAMAGED_DIRECTORY) continue
    const path = join(directory, name)
    const { mode } = statSync(path)
    if ((mode & GROUP_AND_OTHER_BITS) !== 0)
      ignoring(UNCHANGEABLE, () => chmodSync(path, mode & ~GROUP_AND_OTHER_BITS & 0o7777))
  }
}

/**
 * If root has created a file in another user's store, as during a backup, gives the file to that user, who could otherwise not
 * open the store again.
 */
export function inheritOwner(path: string): void {
  if (process.getuid?.() !== 0) return
  const store = statSync(join(dirname(path), DATA_FILE), { throwIfNoEntry: false })
  if (store !== undefined && store.uid !== 0) ignoring(UNCHANGEABLE, () => lchownSync(path, store.uid, store.gid))
}

/**
 * Errors from `chmod` and `chown` that are ignored. Either the file is writable but belongs to another user, or the file system
 * does not support permissions.
 */
const UNCHANGEABLE = ['EPERM', 'ENOTSUP']

function ignoring(codes: readonly string[], act: () => void): void {
  try {
    act()
  } catch (thrown) {
    if (!codes.includes((thrown as NodeJS.ErrnoException).code ?? '')) throw thrown
  }
}

/**
 * Returns advice to append to a permission error, or an empty string for other errors. Permission errors occur if the
 * node was previously run by another user, such as root.
 */
function permissionHint(thrown: unknown): string {
  if ((thrown as NodeJS.ErrnoException).code !== 'EACCES') return ''
  const user = process.getuid === undefined ? '' : ` (now uid ${process.getuid()})`
  return `; the directory and all files in it must belong to the user who runs the node${user}`
}

/**
 * Creates the directory and its parents. We avoid the `recursive` option of `mkdirSync`, because it loops forever on
 * paths under /proc.
 */
function createDirectories(path: string, mode?: number): void {
  try {
    createDirectory(path, mode)
  } catch (thrown) {
    const parent = dirname(path)
    if ((thrown as NodeJS.ErrnoException).code !== 'ENOENT' || parent === path) throw thrown
    createDirectories(parent)
    createDirectory(path, mode)
  }
}

/** Creates one directory. An existing directory is not an error, because another process may create it concurrently. */
function createDirectory(path: string, mode?: number): void {
  ignoring(['EEXIST'], () => mkdirSync(path, { mode }))
  // Sync the parent, or the directory and all its data could be lost in a crash. Do this even if the directory already
  // existed, because its creator may have exited before syncing.
  ignoring(UNSYNCABLE, () => syncDirectory(dirname(path)))
}

/**
 * Returns the file's inode, or null if the file does not exist. Returns undefined if the directory cannot be read, for
 * example because of permissions.
 */
export function inodeOf(path: string): number | null | undefined {
  try {
    return statSync(path).ino
  } catch (thrown) {
    return ['ENOENT', 'ENOTDIR'].includes((thrown as NodeJS.ErrnoException).code ?? '') ? null : undefined
  }
}

/** Whether the file is known not to exist. */
export function isMissing(path: string): boolean {
  return inodeOf(path) === null
}

/**
 * Error codes that mean a directory cannot be synced. Either the user has write permission but no read permission, or
 * the file system does not support syncing directories.
 */
const UNSYNCABLE = ['EACCES', 'EPERM', 'EINVAL', 'ENOTSUP']

/** Syncs the directory, so that files recently created in it still exist after a crash. */
export function syncDirectory(path: string): void {
  const descriptor = openSync(path, constants.O_RDONLY)
  try {
    fsyncSync(descriptor)
  } finally {
    closeSync(descriptor)
  }
}
