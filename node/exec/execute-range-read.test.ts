import { expect, test } from 'vitest'
import { Response } from '../../proto/gen/decree/v1/store.ts'
import { encodeFullResult } from '../codec/result.ts'
import { LostEntryError } from '../store/index.ts'
import { readRows } from './execute-range-read.ts'
import { OwnerBeingDeleted } from './expiry/owner-deletion.ts'
import type { ExecutionContext } from './host.ts'
import { DEFAULT_EXECUTOR_OPTIONS } from './options.ts'
import type { Layers } from './pending/layers.ts'
import type { Request } from './requests.ts'

const ENTRY = { revision: 1, version: 0, value: 'value' }
const QUERY = { revision: 0, reverse: false, keysOnly: false, count: false, local: false }
const CONTEXT = { options: DEFAULT_EXECUTOR_OPTIONS, timeMs: () => 0, charge: () => {} } as unknown as ExecutionContext

/** Reads from a state in which the first row is sound and the second has the fault. */
function read(fault: string, limit: number) {
  const layers = {
    revision: 1,
    building: { timeMs: 0 },
    metadata: { resetBudget: () => {} },
    head: () => ENTRY,
    markedOwners: new Set(['lease']),
    *scan(_: string, from: string) {
      if (from <= 'a') yield ['a', ENTRY]
      if (fault === 'being deleted') yield ['b', { ...ENTRY, owner: 'lease' }]
      else throw new LostEntryError('memory', 'b')
    },
  } as unknown as Layers
  const result = readRows(
    layers,
    {} as Request,
    { ...QUERY, ranges: [{ prefix: '', from: '', to: '' }], limit },
    undefined,
    CONTEXT,
  )
  return Response.decode(encodeFullResult(result)).kind?.value
}

test.each(['lost', 'being deleted'])('a page can end just before a row that is %s', (fault) => {
  expect(read(fault, 1)).toMatchObject({ rows: { entries: [{ key: 'a' }], more: true } })
})

test('a page that needs such a row waits, or fails if the row is lost', () => {
  expect(() => read('being deleted', 2)).toThrow(OwnerBeingDeleted)
  expect(read('lost', 2)).toMatchObject({ code: 'internal' })
})
