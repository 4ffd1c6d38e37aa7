import { afterEach, expect, test, vi } from 'vitest'
import { find } from './find.ts'
import { Tree } from './tree.ts'

vi.mock('../api/ask.ts', () => ({ Problem: class extends Error {} }))
vi.mock('./find.ts', () => ({ find: vi.fn(), START: { after: null } }))

afterEach(() => vi.useRealTimers())

test('removes all emptied folders, a few at a time, even if no further changes arrive', async () => {
  vi.useFakeTimers()
  const folders = Array.from({ length: 12 }, (_, n) => ({ type: 'folder' as const, name: `${n}/` }))
  vi.mocked(find).mockResolvedValue({ items: folders, reads: 12, next: null })
  const tree = new Tree('', '/', [''])
  await tree.load()
  expect(tree.rows.value).toHaveLength(12)

  vi.mocked(find).mockResolvedValue({ items: [], reads: 0, next: null })
  await tree.update(folders.map(({ name }) => ({ key: `${name}key`, value: undefined, version: '0', revision: '2' })))
  expect(tree.rows.value).toHaveLength(7)
  await vi.runAllTimersAsync()
  expect(tree.rows.value).toEqual([])
})

test('keeps a folder if a key is created in it during the check for emptiness', async () => {
  const folder = { type: 'folder', name: 'jobs/' } as const
  vi.mocked(find).mockResolvedValue({ items: [folder], reads: 1, next: null })
  const tree = new Tree('', '/', [''])
  await tree.load()

  vi.mocked(find).mockImplementation(async () => {
    await tree.update([{ key: 'jobs/2', value: 'new', version: '0', revision: '3' }])
    return { items: [], reads: 0, next: null }
  })
  await tree.update([{ key: 'jobs/1', value: undefined, version: '0', revision: '2' }])
  expect(tree.rows.value).toMatchObject([{ item: folder }])
})
