import { expect, it } from 'vitest'
import type { DataFault, StatusResponse } from '../../proto/gen/decree/v1/store.ts'
import type { ServerStatus } from './fetch-status.ts'
import { faultRemarks, hasFaults } from './remarks.ts'
import { faultsOf } from './status.ts'

const fault = (key: string, session: string, other: string): DataFault => ({ key, session, other })
const node = (address: string, ...faults: readonly DataFault[]): ServerStatus => ({
  address,
  reached: true,
  status: { address, faults } as unknown as StatusResponse,
})

const remarks = (servers: readonly ServerStatus[]): readonly string[] =>
  servers.flatMap((server) => (server.reached ? faultRemarks(server.status) : [])).map(({ text }) => text)

it('reports differences for each pair of nodes, and unreadable records', () => {
  const servers = [
    node('a:1', fault('k "1"', '', 'b:1'), fault('k2', '', 'b:1'), fault('', 's7', '')),
    node('b:1', fault('', 's8', 'c:1')),
    node('c:1'),
    { address: 'd:1', reached: false, why: 'connection refused' } as const,
  ]
  expect(hasFaults(servers)).toBe(true)
  expect(remarks(servers)).toEqual([
    'a:1 and b:1 hold different data: the key "k \\"1\\"" and 1 more',
    'a:1 cannot read the session s7, and no other node has supplied a copy',
    'b:1 and c:1 hold different data: the session s8',
  ])
})

it('reports nothing when there are no faults', () => {
  expect(hasFaults([node('a:1')])).toBe(false)
  expect(remarks([node('a:1')])).toEqual([])
})

it('identifies the key or session in JSON, with a null peer for an unreadable record', () => {
  const status = { faults: [fault('k', '', 'b:1'), fault('', 's7', '')] } as unknown as StatusResponse
  expect(faultsOf(status)).toEqual([
    { key: 'k', other: 'b:1' },
    { session: 's7', other: null },
  ])
})
