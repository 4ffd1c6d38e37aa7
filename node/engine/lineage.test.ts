import { expect, test } from 'vitest'
import { epochSession } from '../codec/lineage.ts'
import { type ReadView, StoreError } from '../store/index.ts'
import { Lineage } from './lineage.ts'

test('a store that cannot be read does not throw outside the engine, and is read again later', () => {
  const epoch = { first: 1, id: 'a' }
  let isReadable = false
  const sessionTimes = () => {
    if (!isReadable) throw new StoreError('unusable', 'too many open files')
    return [[epochSession(epoch), 1]]
  }
  const lineage = new Lineage({ lineageChanges: 1, sessionTimes, session: () => undefined } as unknown as ReadView)
  expect([lineage.epochs, lineage.restore]).toEqual([[], undefined])
  isReadable = true
  expect(lineage.epochs).toEqual([epoch])
})
