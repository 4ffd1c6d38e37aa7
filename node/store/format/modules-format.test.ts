import { expect, test } from 'vitest'
import { State } from '../../../proto/gen/decree/v1/record.ts'
import { formatFor } from '../../../proto/wire/entries-format.ts'
import { FEATURES, featuresWhere } from '../../../proto/wire/features.ts'
import { ACCESS_KEY } from '../../access/index.ts'
import { GRANTS_KEY, keysOfModule } from '../../codec/modules.ts'
import { MemoryTables } from '../memory/memory-tables.ts'
import { readState, stateChange } from './node-state.ts'

test.each([GRANTS_KEY, ...keysOfModule('bank')])('%j needs format 5 in patches and snapshots', (key) => {
  const others = Object.entries({ a: { created: 1 }, [ACCESS_KEY]: {}, module: {} })
  expect(formatFor(others)).toBe(4)
  expect(formatFor([...others, [key, {}], ...others])).toBe(5)
  expect(formatFor([[key, {}], [FEATURES.types.marker, {}], [key, {}], ...others])).toBe(6)
})

test('the state record uses formats 8 and 9 only with modules, and round-trips every combination of features', () => {
  const empty = new MemoryTables('the test').snapshot()
  const log = { storeId: new Uint8Array(16), position: { segment: 1, offset: 0, sequence: 1 } }
  for (let bits = 0; bits < 24; bits += 1) {
    const has = (bit: number) => (bits & bit) !== 0
    const used = {
      expiry: has(1),
      tokens: has(2),
      owners: has(4),
      modules: bits >= 8,
      types: has(16),
    }
    const { value } = stateChange({ ...readState(empty, '').state, features: featuresWhere(used) }, null, log)
    const row = value ?? expect.unreachable()
    expect(State.decode(row).format >= 8).toBe(used.modules)
    expect(State.decode(row).format === 9).toBe(used.types)
    expect(readState({ ...empty, get: () => row }, '').state.features).toEqual(featuresWhere(used))
  }
})
