import { expect, test } from 'vitest'
import { outageIn, type TopNode } from './top.ts'

const DOWN: readonly TopNode[] = ['a:1', 'b:1'].map((address) => ({ address, reached: false, why: 'gone' }))

test('reports an outage if only half of the nodes are up, and says how many must be restarted', () => {
  expect(outageIn({ up: 2, members: 4, nodes: DOWN })).toEqual({
    what: 'No majority: 2 of 4 nodes are down',
    remedy: 'Nothing can be read or written. Start one of these nodes, or repair their network: a:1, b:1',
  })
  expect(outageIn({ up: 3, members: 5, nodes: DOWN })).toBeNull()
  expect(outageIn({ up: 0, members: 0, nodes: [] })).toBeNull()
})
