import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { fileIn, ROOT } from './blocks.ts'

const example = (path: string) => readFileSync(`${ROOT}docs/examples/${path}`, 'utf8')
const JOBS = example('queue/jobs.decree')

it('the manual and the shop contain copies of the two files of the queue', () => {
  const withoutOwnLines = (source: string) => source.replace(/^(module|type Task) .*/gm, '')
  expect(fileIn('docs/recipes.md', 'jobs.decree')).toBe(JOBS)
  expect(withoutOwnLines(example('shop/shop/jobs.decree'))).toBe(withoutOwnLines(JOBS))
  expect(example('shop/worker.ts')).toBe(example('queue/worker.ts'))
})
