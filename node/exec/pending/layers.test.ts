import { expect, test } from 'vitest'
import { CATALOG_KEY, Catalog } from '../../../lang/indexes/catalog.ts'
import { encodeEntry } from '../../store/format/rows.ts'
import { decodePatch } from '../../store/index.ts'
import { MemoryTables } from '../../store/memory/memory-tables.ts'
import { StateOverlay } from '../../store/state-overlay.ts'
import { runToCompletion } from '../../store/tables.ts'
import { LoneCluster } from '../testing/lone-cluster.ts'
import { Layers } from './layers.ts'

test('with watchers, a decree contains every intermediate value of its keys', () => {
  const cluster = new LoneCluster().lead()
  cluster.executor.isWatched = true
  for (const value of ['x', 'y', 'z']) cluster.run(`l${value}`, 1, `put a ${value}`)
  cluster.propose()
  const { entries, replaced = [], isWhole } = decodePatch(cluster.inFlight ?? new Uint8Array())
  expect(isWhole).toBe(true)
  expect([...replaced, ...entries].map(([key, { revision, value }]) => [key, revision, value])).toEqual([
    ['a', 1, 'x'],
    ['a', 2, 'y'],
    ['a', 3, 'z'],
  ])
})

test('without watchers, a decree contains only final values, and records whether any were omitted', () => {
  const cluster = new LoneCluster().lead()
  const wholeness = (...programs: readonly string[]): boolean | undefined => {
    for (const program of programs) cluster.run(`l${program}`, 1, program)
    cluster.propose()
    const { replaced, isWhole } = decodePatch(cluster.inFlight ?? new Uint8Array())
    expect(replaced).toEqual([])
    cluster.choose()
    return isWhole
  }
  expect(wholeness('put a x', 'put b x')).toBe(true)
  expect(wholeness('put a y', 'put a z')).toBe(false)
})

test.each([
  { isUnique: false, read: ['damaged'] },
  { isUnique: true, read: ['damaged', 'sound'] },
])('a scan of an index with isUnique $isUnique reads the stored entries $read', ({ isUnique, read }) => {
  const tables = new MemoryTables('the test')
  const text = JSON.stringify({ layout: [['t'], 'number'], columns: ['a'], isUnique })
  const prefix = `${CATALOG_KEY}/1/`
  const rows = {
    [CATALOG_KEY]: Catalog.encode([{ id: 1, name: 'byA', state: 'ready', text }]),
    [`${prefix}damaged`]: 'read',
    [`${prefix}deleted`]: 'read',
    [`${prefix}sound`]: 'read',
  }
  const committed = tables.committedBy((_, done) => done())
  const { view } = runToCompletion(StateOverlay.open(committed, () => []))
  for (const [key, value] of Object.entries(rows)) {
    const row = Buffer.from(encodeEntry({ slot: 1, revision: 1, version: 0, value }))
    tables.apply([{ table: 'entries', key: Buffer.from(key), value: row }])
  }
  const layers = new Layers({ ...view, isLost: (key) => key.endsWith('damaged') }, 2, null)
  layers.put(`${prefix}deleted`, { revision: 2, version: 0, value: null })
  expect(Array.from(layers.scan(prefix, ''), ([key, { value }]) => [key, value])).toEqual(
    ['damaged', 'sound'].map((name) => [prefix + name, read.includes(name) ? 'read' : true]),
  )
})
