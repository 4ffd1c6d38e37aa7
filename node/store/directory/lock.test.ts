import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { isOnNetwork, lockBySocket, lockDirectory } from './lock.ts'

const UNUSABLE = { name: 'StoreError', code: 'unusable' }

describe('the directory lock', () => {
  let directory: string

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'decree-lock-'))
  })

  afterEach(() => rmSync(directory, { recursive: true }))

  it('fails with a StoreError if the directory does not exist', async () => {
    await expect(lockDirectory(join(directory, 'absent'))).rejects.toMatchObject(UNUSABLE)
  })

  it('can be released twice, and then acquired again', async () => {
    const lock = await lockDirectory(directory)
    expect(lock.isHeld()).toBe(true)
    await lock.unlock()
    await lock.unlock()
    expect(lock.isHeld()).toBe(false)
    await (await lockDirectory(directory)).unlock()
  })

  // Linux only, because other platforms do not lock the directory with a socket file.
  if (process.platform === 'linux') {
    it('counts as held if another machine created it on a shared file system', async () => {
      const other = 'held-by-17-0badb007-aabbccddeeff'
      writeFileSync(join(directory, other), '')
      await expect(lockBySocket(directory, () => true)).rejects.toMatchObject({
        code: 'locked',
        message: expect.stringContaining(`delete the file ${other} there.`),
      })
      expect(readdirSync(directory)).toEqual([other])
      // On a local disk, a lock file with a different boot id must predate a reboot, so it is removed as stale.
      await (await lockBySocket(directory, () => false)).unlock()
      expect(readdirSync(directory)).toEqual([])
      const lock = await lockBySocket(directory, () => true)
      await expect(lockBySocket(directory, () => true)).rejects.toMatchObject({
        message: expect.stringContaining('by this process'),
      })
      await lock.unlock()
    })

    it('is no longer held once its file is deleted', async () => {
      const lock = await lockDirectory(directory)
      for (const name of readdirSync(directory)) rmSync(join(directory, name))
      expect(lock.isHeld()).toBe(false)
      await lock.unlock()
    })

    it('detects network file systems from the innermost mount', () => {
      const mount = (point: string, type: string) => `36 35 98:0 / ${point} rw,noatime shared:1 - ${type} server:/x rw`
      const isShared = (...mounts: string[]) => isOnNetwork(directory, mounts.join('\n'))
      expect(isShared(mount('/', 'ext4'), mount(directory, 'nfs4'), mount(`${directory}-2`, 'ext4'))).toBe(true)
      expect(isShared(mount('/', 'nfs'), mount(directory, 'ext4'))).toBe(false)
      expect(isShared(mount(directory, 'ext4'), mount(directory, 'fuse.glusterfs'))).toBe(true)
      expect(isOnNetwork(directory)).toBe(false)
    })

    it('leaks no files or descriptors if it cannot be acquired', async () => {
      // Create a directory that is named like a lock socket. `lockDirectory` mistakes it for a stale lock and fails to
      // remove it.
      mkdirSync(join(directory, 'held-by-1-x'))
      const open = () => readdirSync('/proc/self/fd').length
      const openBefore = open()
      await expect(lockDirectory(directory)).rejects.toMatchObject(UNUSABLE)
      expect(readdirSync(directory)).toEqual(['held-by-1-x'])
      expect(open()).toBe(openBefore)
    })
  }
})
