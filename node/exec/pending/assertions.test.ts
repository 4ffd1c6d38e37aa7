import { expect, test } from 'vitest'
import { MergedView } from '../testing/merged-view.ts'
import { type Layer, Layers } from './layers.ts'

/** Returns layers whose current batch contains one valid write. */
function withOneWrite(): Layers {
  const layers = new Layers(new MergedView(), 1, null)
  layers.put('a', { revision: 1, version: 0, value: 'x' })
  Object.assign(layers.building, { revision: 1, count: 1 })
  return layers
}

test.each<[string, Partial<Layer>]>([
  ['revisions and times never decrease', { timeMs: -1 }],
  ['a batch with writes has a new revision', { revision: 0 }],
  ['a batch counts its transactions', { count: 0 }],
])('sealing checks that %s', (invariant, fault) => {
  const layers = withOneWrite()
  Object.assign(layers.building, fault)
  expect(() => layers.seal()).toThrow(invariant)
})

test('a batch cannot take another revision after it is sealed', () => {
  const layers = withOneWrite()
  Object.assign(layers.seal(), { slot: 1, revision: 2 })
  expect(() => layers.choose()).toThrow('the next batch builds on the chosen one; {"slot":1,"revision":2,"next":1}')
})

test('a chosen batch is not dropped before the store contains it', () => {
  const layers = withOneWrite()
  layers.seal().slot = 1
  layers.choose()
  expect(() => layers.merged(1)).toThrow('the store contains a batch before its layer is dropped')
})
