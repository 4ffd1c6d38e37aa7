import { existsSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

/**
 * State of the `fsyncSync` mock. `inodes` records what was synced. To make `fsyncSync` fail, set `rejection` to an error
 * code.
 */
const sync = vi.hoisted(() => ({ inodes: [] as number[], rejection: '' }))

/** Set `freeKiB` to make every file system report that much free space. If it is null, the real value is reported. */
const disk = vi.hoisted(() => ({ freeKiB: null as number | null }))

/**
 * Simulates a permission error for paths that end in `access.refused`. Real permissions would not work, because the
 * tests may run as root.
 */
const access = vi.hoisted(() => ({ refused: '/nothing' }))

vi.mock('node:fs', async (importOriginal) => {
  const fs = await importOriginal<typeof import('node:fs')>()
  const fsyncSync = (descriptor: number) => {
    if (sync.rejection !== '') throw Object.assign(new Error(sync.rejection), { code: sync.rejection })
    sync.inodes.push(fs.fstatSync(descriptor).ino)
  }
  const accessSync: typeof fs.accessSync = (path, mode) => {
    if (String(path).endsWith(access.refused)) {
      throw Object.assign(new Error('EACCES: permission denied'), { code: 'EACCES' })
    }
    fs.accessSync(path, mode)
  }
  const statfsSync = (path: string) => {
    const { freeKiB } = disk
    return freeKiB === null ? fs.statfsSync(path) : { bavail: freeKiB, blocks: 2 ** 20, bsize: 1024 }
  }
  return { ...fs, fsyncSync, accessSync, statfsSync }
})

// Test files share a module cache. Clear the cache now, so that the imports below use the mock. Clear it again after
// the tests, so that the mock does not leak into other test files.
vi.resetModules()
const { isMissing, prepareDirectory } = await import('./directory.ts')
const { diskFullHint: lackOfRoom } = await import('./space.ts')
const { StoreError } = await import('../errors.ts')
afterAll(() => {
  vi.resetModules()
})

describe('the data directory', () => {
  let parent: string

  beforeEach(() => {
    parent = mkdtempSync(join(tmpdir(), 'decree-directory-'))
    Object.assign(sync, { inodes: [], rejection: '' })
    access.refused = '/nothing'
    disk.freeKiB = null
  })

  afterEach(() => rmSync(parent, { recursive: true }))

  it('is created with its parents, and may already exist', () => {
    const path = join(parent, 'a/b/c')
    prepareDirectory(path)
    prepareDirectory(path)
    expect(existsSync(path)).toBe(true)
  })

  it('is accessible only to its owner, unlike the parents created for it', () => {
    prepareDirectory(join(parent, 'a/b'))
    expect(statSync(join(parent, 'a/b')).mode & 0o777).toBe(0o700)
    expect(statSync(join(parent, 'a')).mode & 0o777).toBe(0o777 & ~process.umask())
  })

  it("is rejected with an explanation if it or one of the node's files belongs to another user", () => {
    for (const name of ['data.mdb', 'journal-7', 'lost+found']) writeFileSync(join(parent, name), '')
    for (const rejected of [parent, 'data.mdb', 'journal-7']) {
      access.refused = rejected
      expect(() => prepareDirectory(parent)).toThrow(/cannot be used: EACCES.*; the directory and all files in it must/)
    }
    access.refused = 'lost+found'
    // A dangling symlink is listed but cannot be accessed, just like a file that another node deletes concurrently.
    symlinkSync('nowhere', join(parent, 'journal-8'))
    prepareDirectory(parent)
  })

  it('has its directory entry synced, as do the parents created for it', () => {
    prepareDirectory(join(parent, 'a/b'))
    expect(sync.inodes).toEqual([parent, join(parent, 'a')].map((path) => statSync(path).ino))
  })

  it('has its directory entry synced even if it exists, in case an earlier start was interrupted', () => {
    prepareDirectory(parent)
    expect(sync.inodes).toEqual([statSync(tmpdir()).ino])
  })

  it('is rejected if the sync fails, but not if syncing directories is unsupported', () => {
    sync.rejection = 'EIO'
    expect(() => prepareDirectory(join(parent, 'a'))).toThrow(/cannot be used: EIO/)
    sync.rejection = 'EINVAL'
    prepareDirectory(join(parent, 'b'))
  })

  it('is rejected immediately if it cannot be created', () => {
    for (const path of ['/proc/decree', '/proc/decree/data', '/dev/null/data']) {
      if (process.platform !== 'linux' && !path.startsWith('/dev')) continue
      expect(() => prepareDirectory(path)).toThrow(StoreError)
    }
  })

  it('is not treated as empty if it cannot be read', () => {
    writeFileSync(join(parent, 'file'), '')
    symlinkSync('loop', join(parent, 'loop'))
    expect(['file', 'absent', 'file/absent', 'loop'].map((name) => isMissing(join(parent, name)))).toEqual([
      false,
      true,
      true,
      false,
    ])
  })

  it('is reported as low on space only if it really is', () => {
    expect(lackOfRoom(parent)).toBe('')
    expect(lackOfRoom(join(parent, 'absent'))).toBe('')
    // Like some network file systems, /proc does not report its capacity or free space.
    if (existsSync('/proc/self')) expect(lackOfRoom('/proc')).toBe('')
    disk.freeKiB = 3
    expect(lackOfRoom(parent)).toMatch(/^, with 3 KiB left on its file system; free up space/)
  })
})
