import { expect, test } from 'vitest'
import { compile } from '../../../lang/index.ts'
import { Memory } from '../../../lang/testing/memory.ts'
import { ReadSet } from '../../../proto/gen/decree/v1/peer.ts'
import { Rows } from '../../../proto/gen/decree/v1/store.ts'
import { encodedBy } from '../../../proto/wire/encode.ts'
import type { Layers } from '../pending/layers.ts'
import { dryRunResult } from './dry-run.ts'
import { runRecorded } from './record-read-set.ts'
import { run } from './run-program.ts'

test('a live query depends on the reads of a discarded block', () => {
  const text = 'try { abort [get ("a" + "1"), scan "b/"]; } catch reason { return reason; }'
  const { result } = runRecorded(compile(text), new Memory(), { type: 'program', text, parameters: new Map() }, {})
  if (result.type !== 'committed') throw new Error(result.type)
  const { keys, ranges } = ReadSet.decode(result.readSet!)
  expect(keys).toContain('a1')
  expect(ranges).toEqual([{ from: 'b/', to: 'b0' }])
})

test('a dry run does not list discarded writes', () => {
  const program = compile('put "a" 1; try { put "b" 1; delete "a"; abort 1; } catch reason { put "c" reason; }')
  const layers = { revision: 0, replacedEntry: () => undefined } as unknown as Layers
  const result = dryRunResult(run(program, new Memory(), new Map(), {}), layers, undefined)
  if (result.type !== 'committed') throw new Error(result.type)
  const { entries } = Rows.decode(encodedBy((writer) => result.rows!.write(writer, 0)))
  expect(entries.map(({ key }) => key)).toEqual(['a', 'c'])
})
