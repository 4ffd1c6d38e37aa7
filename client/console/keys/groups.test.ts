import { expect, it } from 'vitest'
import { joinKey } from '../../../lang/key-parts.ts'
import { declaredKeys } from '../language/declared-keys.ts'
import { groupRows } from './groups.ts'

const LAYOUTS = [
  'module a; key any("x", id: string): int; key few("n", id: int): {p: int}; key rank("r", of: "up" | "down", by: float): int;',
  'module b; key total("x", "total"): int; key many("n", id: int): {p: int, q: int};',
].flatMap((source) => declaredKeys(source))

it.each([
  ['x/ada', 'a.any'],
  ['x/a%2Fb', 'a.any'],
  ['x/total', 'b.total'],
  [joinKey(['n', -7]), 'b.many'],
  [joinKey(['n', 2n ** 62n]), 'b.many'],
  [joinKey(['r', 'up', 1.5]), 'a.rank'],
  [joinKey(['r', 'up', 1]), 'a.rank'],
  [joinKey(['r', 'left', 1]), undefined],
  [joinKey(['n', 1.5]), undefined],
  [joinKey(['x', 7]), undefined],
  ['n/7', undefined],
  ['x/100%', undefined],
  ['x/ada/more', undefined],
])('assigns %s to the declaration %s', (key, name) => {
  expect(groupRows([{ key }], LAYOUTS).map(({ layout }) => layout?.name)).toEqual([name])
})
