import { describe, expect, it } from 'vitest'
import { type Rows, scanBack } from '../tables.ts'
import { MemoryTables } from './memory-tables.ts'

const bytes = (text: string): Uint8Array => Buffer.from(text)
const change = (key: string, value: string | null) =>
  ({ table: 'entries', key: bytes(key), value: value === null ? null : bytes(value) }) as const

function textOf(rows: Rows, after = ''): string {
  return [...rows.rows('entries', bytes(after))].map(({ key, value }) => `${key}=${value}`).join(' ')
}

describe('a snapshot of in-memory tables', () => {
  it('is unaffected by later updates, deletions and insertions', () => {
    const tables = new MemoryTables('the test')
    tables.apply([change('a', '1'), change('b', '1'), change('c', '1')])
    const first = tables.snapshot()
    tables.apply([change('b', '2'), change('c', null), change('bb', '2')])
    const second = tables.snapshot()
    tables.apply([change('b', '3'), change('c', '3'), change('a', null)])

    expect(textOf(first)).toBe('a=1 b=1 c=1')
    expect(textOf(second)).toBe('a=1 b=2 bb=2')
    expect(textOf(second, 'b')).toBe('bb=2')
    expect(textOf(tables.snapshot())).toBe('b=3 bb=2 c=3')
    expect([first, second].map((snapshot) => `${snapshot.get('entries', bytes('c'))}`)).toEqual(['1', 'undefined'])
    expect(`${first.get('entries', bytes('a'))}`).toBe('1')
  })

  it('stops copying changed rows once it is released', () => {
    const tables = new MemoryTables('the test')
    tables.apply([change('a', '1')])
    const snapshot = tables.snapshot()
    snapshot.release()
    tables.apply([change('a', '2')])
    expect(textOf(snapshot)).toBe('a=2')
  })
})

it('scanBack works on tables that have no native reverse scan', () => {
  const tables = new MemoryTables('the test')
  tables.apply([change('a', '1'), change('b1', '2'), change('b2', '3'), change('c', '4')])
  const older = { scan: tables.scan.bind(tables) }
  for (const [prefix, to] of [
    ['', ''],
    ['b', ''],
    ['', 'b2'],
    ['b', 'b2'],
    ['b', 'a'],
  ] as const) {
    const [found, expected] = [older, tables].map((each) => {
      return Array.from(scanBack(each, 'entries', bytes(prefix), bytes(to)), ({ key }) => String(key))
    })
    expect(found).toEqual(expected)
  }
  expect(Array.from(scanBack(older, 'entries', bytes('b'), bytes('')), ({ key }) => String(key))).toEqual(['b2', 'b1'])
})
