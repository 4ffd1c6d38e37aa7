import { expect, it } from 'vitest'
import { clientsMax, descriptorsMax } from './descriptors.ts'

it.each([
  ['a single node', 1, 1_024, 960],
  ['a node in a cluster of three', 3, 1_024, 928],
  ['a node with a very low limit', 3, 80, 20],
  ['a node without a limit', 3, Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY],
])('%s reserves its own file descriptors and leaves the rest to clients', (_, nodes, descriptors, clients) => {
  expect(clientsMax(nodes, descriptors)).toBe(clients)
})

it("the process's actual file limit allows at least one client", () => {
  expect(clientsMax(1, descriptorsMax())).toBeGreaterThan(0)
})
