import { expect, test } from 'vitest'
import { endOfScan } from '../../lang/keys.ts'
import { FetchedView, type FetchSet, NotFetched } from './fetched-view.ts'

const entryOf = (revision: number) => ({ slot: 1, revision, version: 0, value: 'v' })

/** Returns what `view` must fetch for the `use` callback to proceed, or null if nothing is missing. */
function missingDataOf(view: FetchedView, use: () => unknown): FetchSet | null {
  try {
    use()
    return null
  } catch (error) {
    if (!(error instanceof NotFetched)) throw error
    return view.takeWanted()
  }
}

test('distinguishes an absent key from one that was not fetched', () => {
  const view = new FetchedView()
  expect(missingDataOf(view, () => view.get('a'))?.keys).toEqual(new Set(['a']))
  view.addEntries(['a', 'b'], [['b', entryOf(7)]])
  expect(view.get('a')).toBe(undefined)
  expect(view.get('b')).toMatchObject({ revision: 7 })
  expect(view.highest).toBe(7)
  expect(missingDataOf(view, () => view.session('s1'))?.sessions).toEqual(new Set(['s1']))
})

test('a scan requests more data from where the fetched pages end', () => {
  const view = new FetchedView()
  const scan = (from: string, to = '', isReverse = false) =>
    [...view.scan('k', from, to, isReverse)].map(([key]) => key)
  const lack = (isReverse: boolean) =>
    [...(missingDataOf(view, () => scan('', '', isReverse))?.scans.values() ?? [])].map(({ range }) => range)
  const end = endOfScan('k', '')
  expect(lack(false)).toEqual([['k', 'k', end, false]])
  view.addPage('k', {
    from: 'k',
    to: 'k2\0',
    entries: [
      ['k1', entryOf(1)],
      ['k2', entryOf(1)],
    ],
  })
  expect(lack(false)).toEqual([['k', 'k2\0', end, false]])
  expect(scan('', 'k2')).toEqual(['k1'])
  expect(scan('', 'k2', true)).toEqual(['k1'])
  expect(lack(true)).toEqual([['k', 'k', end, true]])
  view.addPage('k', { from: 'k3', to: end, entries: [['k3', entryOf(1)]] })
  expect(lack(true)).toEqual([['k', 'k', 'k3', true]])
  view.addPage('k', { from: 'k2\0', to: 'k3', entries: [] })
  expect(scan('', '', true)).toEqual(['k3', 'k2', 'k1'])
  expect(scan('')).toEqual(['k1', 'k2', 'k3'])
  expect(scan('k2')).toEqual(['k2', 'k3'])
  expect(view.get('k3')).toMatchObject({ value: 'v' })
})
