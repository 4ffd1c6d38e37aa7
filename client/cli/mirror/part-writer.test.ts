import { expect, test } from 'vitest'
import { dataModelOf } from '../../../lang/module/data-model.ts'
import { Random } from '../../../test/support/random.ts'
import { NO_PROGRESS } from '../command-result.ts'
import type { Copy } from './copy.ts'
import { PartWriter } from './part-writer.ts'
import type { PendingRows } from './rows.ts'
import type { Source } from './source.ts'

const KEYS = [...dataModelOf('module m; key k("k", id: string): string;')!.keys.values()]
const LISTED_AT = 100n
const PADDING = 'x'.repeat(10_000)

test('a long listing ends with the latest state of each key, and does not write a busy key in each part', async () => {
  const random = new Random(1)
  const table = new Map<string, string>()
  const model = new Map<string, string>()
  let busyWrites = 0
  const write = async ({ byRelation }: PendingRows) => {
    for (const [key, row] of byRelation.get('k') ?? []) {
      if (key === 'k/busy') busyWrites += 1
      if (row === null) table.delete(key)
      else table.set(key, JSON.parse(row)[2])
    }
  }
  const copy = { layout: { keys: KEYS }, write, clear: async () => table.clear() } as unknown as Copy
  const source = { sampleRevision: async () => LISTED_AT } as Source
  const writer = new PartWriter(source, copy, KEYS, { progress: NO_PROGRESS, log() {}, problem() {} })
  for (let part = 0; part <= 40; part += 1) {
    // A restored entry keeps its old revision, so a later change of a key need not have a higher one.
    const changes = Array.from({ length: 60 }, (_, at) => ({
      key: at === 0 ? 'k/busy' : `k/${random.below(5_000)}`,
      value: random.chance(0.1) ? null : `${part} ${at} ${PADDING}`,
      version: at === 0 ? 1n : BigInt(random.below(2)),
      revision: at === 0 || random.chance(0.2) ? LISTED_AT + 1n : 1n,
    }))
    for (const { key, value } of changes) value === null ? model.delete(key) : model.set(key, value)
    const flags = { first: part === 0, reset: part === 0, last: part === 40, merged: false }
    await writer.add({ revision: 0n, position: '0', changes, ...flags })
  }
  await writer.flush()
  expect(table).toEqual(model)
  expect(busyWrites).toBeLessThanOrEqual(3)
})
