import { expect, it } from 'vitest'
import { exampleFile } from './blocks.ts'

it('the shop contains copies of the two files of the queue', () => {
  const withoutOwnLines = (path: string) => exampleFile(path).replace(/^(module|type Task) .*/gm, '')
  expect(withoutOwnLines('shop/shop/jobs.decree')).toBe(withoutOwnLines('queue/jobs.decree'))
  expect(exampleFile('shop/worker.ts')).toBe(exampleFile('queue/worker.ts'))
})
