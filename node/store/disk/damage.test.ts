import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { damageIn, markDamaged, openDiskStore, StoreError, setAside, WriteError, wasSetAside } from '../index.ts'
import { merge } from '../testing/conformance.ts'

describe('damaged data', () => {
  let directory: string

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'decree-damage-'))
    const store = await openDiskStore(directory)
    await store.write([merge(1, { entries: { a: 'A' } })])
    await store.close()
  })

  afterEach(() => rmSync(directory, { recursive: true }))

  it('prevents later starts once a running node has detected it', async () => {
    markDamaged(directory, 'the record of the entry of "a" is damaged.')
    for (let attempt = 0; attempt < 2; attempt += 1) {
      const opening = openDiskStore(directory)
      await expect(opening).rejects.toMatchObject({
        code: 'corrupt',
        message: 'the record of the entry of "a" is damaged.',
      })
    }
  })

  it('can be set aside repeatedly, so that a new store can be created', async () => {
    expect(wasSetAside(directory)).toBe(false)
    for (let damage = 0; damage < 2; damage += 1) {
      markDamaged(directory, 'Damaged.')
      expect(await setAside(directory)).toBe(join(directory, 'damaged'))
      expect(wasSetAside(directory)).toBe(true)
      const names = readdirSync(join(directory, 'damaged')).map((name) => name.replace(/^sorted-.*/, 'sorted'))
      expect([...new Set(names)].sort()).toEqual([
        'damage-found',
        'data.mdb',
        'journal-1',
        'journal-synced',
        'list-1',
        'list-2',
        'sorted',
      ])
      const store = await openDiskStore(directory)
      expect(store.view.get('a')).toBeUndefined()
      await store.write([merge(1, { entries: { a: 'A' } })])
      await store.close()
    }
    expect(existsSync(join(directory, 'damage-found'))).toBe(false)
  })

  it('is not set aside while a node is using it', async () => {
    const store = await openDiskStore(directory)
    await expect(setAside(directory)).rejects.toMatchObject({ code: 'locked' })
    expect(store.view.get('a')?.value).toBe('A')
    await store.close()
  })

  it('is recognized as the cause of read and write errors', () => {
    const damage = new StoreError('corrupt', 'Damaged.')
    expect(damageIn(damage)).toBe('Damaged.')
    expect(damageIn(new WriteError('The store has ended.', { cause: damage }))).toBe('Damaged.')
    expect(damageIn(new StoreError('locked', 'In use.'))).toBeNull()
    expect(damageIn(new WriteError('Full.', { cause: new Error('ENOSPC') }))).toBeNull()
  })
})
