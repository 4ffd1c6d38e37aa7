import { describe, expect, it } from 'vitest'
import type { Value } from '../../lang/index.ts'
import type { Write } from '../core/index.ts'
import { hashState } from './index.ts'
import {
  accepted,
  ballot,
  CONFIG,
  decree,
  describeStores,
  LATER_CONFIG,
  merge,
  NODE,
  result,
} from './testing/conformance.ts'

describeStores('a store', (subject) => {
  describe('when empty', () => {
    it('restores nothing', () => {
      expect(subject.store.restored).toEqual({
        identity: null,
        pledge: null,
        config: null,
        promised: { counter: 0, node: '' },
        accepted: null,
        marks: { complete: 0, from: 1, applied: 0, floor: 0 },
        sync: null,
        recent: [],
      })
    })

    it('has an empty view', () => {
      expect(subject.store.view.get('a')).toBeUndefined()
      expect(subject.store.view.session('s1')).toBeUndefined()
      expect([...subject.store.view.sessionTimes('')]).toEqual([])
      expect(subject.store.view.rowCounts).toEqual({ entries: 0, tombstones: 0, sessions: 0, expiredSessions: 0 })
      expect(subject.store.view.revision).toBe(0)
      expect(subject.store.view.timeMs).toBe(0)
    })

    it('returns one empty chunk', async () => {
      const { chunk, cursor } = await subject.store.chunk(0, '', 1000)
      expect(cursor).toBe('')
      await subject.store.write([{ type: 'chunk', after: 0, chunk, sync: null, whole: null }])
      expect(subject.store.view.revision).toBe(0)
    })
  })

  describe('a write', () => {
    it('is visible when the call returns, before it is durable', async () => {
      const durable = subject.store.write([merge(1, { entries: { a: 'A' }, sessions: { s1: {} } })])
      expect(subject.store.view.get('a')).toEqual({ slot: 1, revision: 1, version: 0, value: 'A' })
      expect(subject.store.view.session('s1')?.slot).toBe(1)
      expect(subject.store.view.revision).toBe(1)
      expect(subject.store.view.timeMs).toBe(10)
      await durable
      expect(subject.store.view.get('a')).toEqual({ slot: 1, revision: 1, version: 0, value: 'A' })
    })

    it('stays visible while earlier writes to the same key become durable', async () => {
      const durable = [1, 2, 3, 4, 5].map((slot) =>
        subject.store.write([merge(slot, { entries: { a: BigInt(slot) } })]),
      )
      for (const each of durable) {
        await each
        expect(subject.store.view.get('a')?.value).toBe(5n)
      }
    })

    it('survives reopening, for values of every type', async () => {
      const value = new Map<string, Value>([
        ['bytes', new Uint8Array([0, 255])],
        ['float', 1.5],
        ['int', -(2n ** 63n)],
        ['list', [null, true, 'é', new Map()]],
        ['\uFFFD', 1n],
        ['\u{1F600}', 2n],
      ])
      await subject.store.write([merge(1, { entries: { all: { revision: 1, version: 7, value }, 'k\u{1F600}': 'x' } })])
      await subject.reopen()
      expect(subject.store.view.get('all')).toEqual({ slot: 1, revision: 1, version: 7, value })
      expect(subject.store.view.get('k\u{1F600}')?.value).toBe('x')
      expect(subject.store.view.revision).toBe(1)
      expect(subject.store.view.timeMs).toBe(10)
    })

    it('can contain 1,024-byte keys and 1 MiB values', async () => {
      const key = '\u{1F600}'.repeat(256)
      await subject.store.write([merge(1, { entries: { [key]: 'x'.repeat(1024 * 1024) } })])
      await subject.reopen()
      expect(String(subject.store.view.get(key)?.value).length).toBe(1024 * 1024)
    })

    it('applies nothing if any of its patches cannot be decoded', async () => {
      const broken: Write = { type: 'merge', slot: 2, decree: { ...decree(2), body: result('\u00ff') } }
      await expect(subject.store.write([merge(1, { entries: { a: 'A' } }), broken])).rejects.toThrow(
        /^the decree of slot 2 cannot be read: .*; a newer node may have written it\.$/,
      )
      expect(subject.store.view.get('a')).toBeUndefined()
      await subject.reopen()
      expect(subject.store.view.get('a')).toBeUndefined()
      expect(subject.store.restored.recent).toEqual([])
    })

    it('is rejected after an earlier write has failed, and after closing', async () => {
      const broken: Write = { type: 'chunk', after: 0, chunk: result('\u00ff'), sync: null, whole: null }
      await expect(subject.store.write([broken])).rejects.toThrow(/^a chunk of a snapshot cannot be read: /)
      await expect(subject.store.write([merge(1)])).rejects.toThrow()
      await subject.reopen()
      await subject.store.close()
      await expect(subject.store.write([merge(1)])).rejects.toThrow('closed')
      await expect(subject.store.chunk(0, '', 100)).rejects.toThrow('closed')
      await expect(hashState(subject.store)).rejects.toThrow('closed')
    })
  })

  describe('closing', () => {
    it('waits for writes in progress', async () => {
      void subject.store.write([merge(1, { entries: { a: 'A' } })])
      void subject.store.write([merge(2, { entries: { b: 'B' } })])
      await subject.reopen()
      expect(subject.store.view.get('a')?.value).toBe('A')
      expect(subject.store.view.get('b')?.value).toBe('B')
    })

    it('waits for reads in progress', async () => {
      const entries = Object.fromEntries(Array.from({ length: 3000 }, (_, index) => [`k${index}`, 'v']))
      await subject.store.write([merge(1, { entries })])
      const reading = (await subject.store.snapshot()).hash()
      await subject.store.close()
      expect((await reading).length).toBe(32)
    })

    it('is idempotent', async () => {
      await Promise.all([subject.store.close(), subject.store.close()])
      await subject.store.close()
    })
  })

  describe('the durable state', () => {
    it('is restored as it was written', async () => {
      await subject.store.write([{ type: 'identity', id: NODE }])
      await subject.store.write([{ type: 'pledge', config: CONFIG }])
      await subject.store.write([{ type: 'formed', config: CONFIG }])
      await subject.store.write([
        { type: 'promised', ballot: ballot(2 ** 50) },
        { type: 'marks', complete: 2, from: 4, applied: 5, floor: 1 },
        {
          type: 'chunk',
          after: 2,
          chunk: (await subject.store.chunk(0, '', 100)).chunk,
          sync: { cursor: 'eé', upTo: 7, floor: 1 },
          whole: null,
        },
      ])
      await subject.reopen()
      expect(subject.store.restored).toEqual({
        identity: NODE,
        pledge: CONFIG,
        config: CONFIG,
        promised: ballot(2 ** 50),
        accepted: null,
        marks: { complete: 2, from: 4, applied: 5, floor: 1 },
        sync: { cursor: 'eé', upTo: 7, floor: 1 },
        recent: [],
      })
    })

    it('does not store a promise that is lower than an earlier one', async () => {
      await subject.store.write([{ type: 'promised', ballot: ballot(5) }])
      await expect(subject.store.write([{ type: 'promised', ballot: ballot(4) }])).rejects.toThrow(
        'assertion failed: a promise never decreases',
      )
      await subject.reopen()
      expect(subject.store.restored.promised).toEqual(ballot(5))
    })

    it('adopts the config of an accepted decree', async () => {
      await subject.store.write([{ type: 'formed', config: CONFIG }])
      await subject.store.write([accepted(1, decree(1, {}, LATER_CONFIG))])
      await subject.reopen()
      expect(subject.store.restored.config).toEqual(LATER_CONFIG)
    })
  })

  it('cannot be opened twice at the same time', async () => {
    await expect(subject.openAgain()).rejects.toMatchObject({ name: 'StoreError', code: 'locked' })
    await subject.store.write([merge(1)])
    await subject.reopen()
    expect(subject.store.view.revision).toBe(1)
  })
})
