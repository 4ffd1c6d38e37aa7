import { readdirSync, readFileSync } from 'node:fs'
import { expect, test, vi } from 'vitest'
import { ProgramCache } from '../../../lang/cache.ts'
import { PREPARSED } from '../../../lang/parse/preparsed.ts'
import { FIXED_PROGRAMS } from './fixed-programs.ts'
import { parsedPrograms } from './preparse.ts'

test('no program of the etcd port needs the parser thread once the build has parsed them', () => {
  const jobs = () => FIXED_PROGRAMS.filter((text) => 'shape' in new ProgramCache(2 ** 24).prepare(text))
  expect(jobs()).not.toEqual([])
  using _ = vi
    .spyOn(PREPARSED, 'get')
    .mockImplementation((shape) => parsedPrograms.find(([each]) => each === shape)?.[1])
  expect(jobs()).toEqual([])
})

test('the bundles contain the syntax trees', () => {
  const directory = new URL('../../../dist/package/shared/', import.meta.url)
  const code = readdirSync(directory)
    .map((name) => readFileSync(new URL(name, directory), 'utf8'))
    .join('')
  expect(parsedPrograms.filter(([, json]) => !code.includes(JSON.stringify(json)))).toHaveLength(0)
})
