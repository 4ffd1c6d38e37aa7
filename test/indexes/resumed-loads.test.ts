import { beforeEach, expect, it } from 'vitest'
import { type EmbeddedDatabase, openLocal } from '../../client/local.ts'
import { PATIENT } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'
import { BOARD, cards } from './board.ts'

let db: EmbeddedDatabase
beforeEach(async () => {
  db = await openLocal()
  await db.modules.deploy(BOARD, PATIENT)
  return () => db.close()
})

it('a resumed load does not write a rejected entry after its successors', async () => {
  const entries = [...cards(2, () => 0), ['card/c1000', { place: 1 }] as const]
  const options = { progressKey: 'progress', onRejected: () => undefined }
  const onProgress = ({ stored }: { stored: number }) => stored === 2 && expect.fail('interrupted')
  await expect(db.load(entries, { ...options, onProgress })).rejects.toThrow('interrupted')
  await db.load(entries, options)
  expect((await db.run('return scan "card/";')).value).toEqual([['card/c1000', { place: 1 }]])
})

it("a resumable load skips nothing if another client writes a rejected batch's last key", async () => {
  const entries = cards(3_000, (n) => (n === 600 ? 0 : n))
  async function* source() {
    yield* entries.slice(0, 990)
    await waitFor('the first batch', () => db.has(entries[0]![0]))
    await db.put(...entries[999]!)
    yield* entries.slice(990)
  }
  const options = { ...PATIENT, progressKey: 'progress', onRejected: () => undefined }
  expect(await db.load(source(), options)).toMatchObject({ stored: 2_999, rejected: 1 })
  expect(await db.count('card/')).toBe(2_999)
})
