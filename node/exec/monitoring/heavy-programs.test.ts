import { expect, it } from 'vitest'
import { compile } from '../../../lang/index.ts'
import { encodeResult } from '../sessions/result-encoding.ts'
import { HeavyPrograms } from './heavy-programs.ts'

it('keeps the peak of a program until an hour after its last heavy run', () => {
  const heavy = new HeavyPrograms()
  heavy.add(compile('get "a";'), { ratio: 0.9, use: 'first' }, 0)
  heavy.add(compile('get "b";'), { ratio: 0.6, use: 'second' }, 1_000)
  expect(heavy.list(3_600_000)).toMatchObject([{ text: 'get ?;', ratio: 0.9, use: 'first', agoMs: 3_599_000 }])
  expect(heavy.list(3_601_000)).toEqual([])
  heavy.add(compile('get "c";'), { ratio: 0.7, use: 'third' }, 3_601_000)
  expect(heavy.list(3_601_000)).toMatchObject([{ ratio: 0.7 }])
})

it('keeps only the 20 latest programs', () => {
  const heavy = new HeavyPrograms()
  for (let index = 0; index < 30; index += 1) heavy.add(compile(`x${index} = 1;`), { ratio: 0.6, use: '' }, 0)
  expect(heavy.list(0)).toHaveLength(20)
  expect(heavy.list(0)[0]?.text).toBe('x10 = ?;')
})

it('does not store a warning for retries', () => {
  const result = { type: 'aborted', value: 1n, reads: new Map() } as const
  expect(encodeResult({ ...result, usage: { warning: 'near' } }, 256).kept).toEqual(encodeResult(result, 256).kept)
})
