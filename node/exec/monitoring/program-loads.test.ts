import { expect, it } from 'vitest'
import { compile } from '../../../lang/index.ts'
import { ProgramLoads } from './program-loads.ts'

it('sums the costs of programs that differ only in their literals', () => {
  const loads = new ProgramLoads()
  loads.add(compile('put "ann" 1;'), 10)
  loads.add(compile('put  "ben"  2; // note'), 11)
  loads.add(compile('get $key;'), 5)
  expect(loads.all).toEqual([
    { text: 'put ? ?;', runs: 2, cost: 21, id: 1 },
    { text: 'get $key;', runs: 1, cost: 5, id: 2 },
  ])
})

it('keeps only recently run programs, and truncates long ones', () => {
  const loads = new ProgramLoads()
  const often = compile('get "often";')
  for (let index = 0; index < 300; index += 1) {
    loads.add(often, 1)
    loads.add(compile(`x${index} = 1;`), 1)
  }
  const held = loads.all
  expect(held.length).toBeGreaterThan(50)
  expect(held.length).toBeLessThanOrEqual(200)
  expect(held.find(({ text }) => text === 'get ?;')?.runs).toBe(300)
  loads.add(compile('x = 1 + 1; '.repeat(500)), 1)
  expect(loads.all.at(-1)?.text).toHaveLength(501)
})
