import fs, { mkdtempSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { openLmdbStore } from '../../index.ts'
import { marks, merge } from '../../testing/conformance.ts'
import { PAGE_BYTES } from './meta.ts'
import type { PageFile } from './pages.ts'
import { ReadAhead } from './read-ahead.ts'

const directory = mkdtempSync(join(tmpdir(), 'decree-read-ahead-'))
const KEYS = Array.from({ length: 1_000 }, (_, n) => `small-${1_000 + n}`)
const LARGE = { 'large-a': 'a'.repeat(100_000), 'large-b': 'b'.repeat(100_000) }

beforeAll(async () => {
  const store = await openLmdbStore(directory)
  const entries = { ...LARGE, ...Object.fromEntries(KEYS.map((key) => [key, `value of ${key}`])) }
  await store.write([merge(1, { entries }), marks(1, 1), { type: 'forget', through: 1 }])
  await store.close()
})
afterAll(() => rmSync(directory, { recursive: true }))

type View = Awaited<ReturnType<typeof openLmdbStore>>['view']

/** Returns the bytes of all reads beyond single pages that `use` causes. */
async function readAheadOf(isCold: boolean, use: (view: View) => unknown): Promise<Buffer> {
  const store = await openLmdbStore(directory)
  const usage = { ...process.resourceUsage(), majorPageFault: 0, fsRead: 0 }
  using _ = vi
    .spyOn(process, 'resourceUsage')
    .mockImplementation(() => ({ ...usage, majorPageFault: isCold ? ++usage.majorPageFault : 0 }))
  const reads = vi.spyOn(fs, 'readSync')
  syncBuiltinESMExports()
  try {
    use(store.view)
    return Buffer.concat(
      reads.mock.calls.map(([, bytes]) => bytes as Buffer).filter(({ length }) => length > PAGE_BYTES),
    )
  } finally {
    reads.mockRestore()
    syncBuiltinESMExports()
    await store.close()
  }
}

const scan = (view: View) => [...view.scan('small', '')]
const getLarge = (view: View) => Object.keys(LARGE).map((key) => view.get(key))

it('reads ahead of a scan that waits for the disk', async () => {
  expect((await readAheadOf(true, scan)).includes('value of small-1999')).toBe(true)
})

it('reads a large value at once after another one has come from the disk', async () => {
  expect((await readAheadOf(true, getLarge)).includes(LARGE['large-b'])).toBe(true)
})

it('reads nothing more for lookups of small values, or while the file is cached', async () => {
  expect(await readAheadOf(true, (view) => KEYS.map((key) => view.get(key)))).toHaveLength(0)
  expect(await readAheadOf(false, (view) => [scan(view), getLarge(view)])).toHaveLength(0)
})

it('searches for only a few values after a very large one, because hundreds of searches would block the node', () => {
  const locate = vi.fn(() => null)
  const readAhead = new ReadAhead(() => ({ locate }) as unknown as PageFile)
  using _ = vi.spyOn(process, 'resourceUsage').mockReturnValue({ ...process.resourceUsage(), fsRead: 1 })
  readAhead.afterLookup(2_000_000)
  for (const key of KEYS) readAhead.beforeLookup('entries', Buffer.from(key))
  expect(locate).toHaveBeenCalledTimes(16)
})
