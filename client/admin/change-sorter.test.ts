import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { compareKeys } from '../../lang/value-operations.ts'
import { KeyChange } from '../../proto/gen/decree/v1/store.ts'
import { ChangeSorter } from './change-sorter.ts'

// The limits give merged runs, runs of several blocks, and no runs.
it.each([1, 150_000, undefined])('a sorter that holds %s bytes keeps the last changes, and shows no file', (bytes) => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-sorter-'))
  vi.stubEnv('TMPDIR', directory)
  const sorter = new ChangeSorter(bytes)
  onTestFinished(() => {
    sorter.close()
    vi.unstubAllEnvs()
    rmSync(directory, { recursive: true })
  })
  const latest = new Map<string, KeyChange>()
  for (let n = 0; n < 1_100; n++) {
    const key = ['\0', '\uFEFF', '\u{1F600}'][n % 3]! + ((n * n) % 401)
    const value = n % 7 === 0 ? undefined : Buffer.alloc(n, n)
    latest.set(key, { ...KeyChange.decode(new Uint8Array()), key, value, revision: 2 ** 52 + n })
    sorter.add(latest.get(key)!)
  }
  const expected = [...latest.values()].sort((a, b) => compareKeys(a.key, b.key))
  expect(JSON.stringify([[...sorter], [...sorter]])).toBe(JSON.stringify([expected, expected]))
  expect(readdirSync(directory)).toEqual([])
})

it('the work of adding a change does not grow with the number of changes', () => {
  const sorter = new ChangeSorter(1)
  const encode = vi.spyOn(KeyChange, 'encode')
  onTestFinished(() => {
    sorter.close()
    encode.mockRestore()
  })
  for (let n = 0; n < 1_100; n++) {
    encode.mockClear()
    sorter.add({ ...KeyChange.decode(new Uint8Array()), key: `${n}` })
    expect(encode.mock.calls.length).toBeLessThanOrEqual(33)
  }
})
