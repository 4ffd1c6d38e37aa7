import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { toOldFormat } from '../../node/store/testing/old-store.ts'
import { openLocal } from '../local.ts'
import { runClient } from '../testing/run-client.ts'

let place: string

beforeEach(() => {
  place = mkdtempSync(join(tmpdir(), 'decree-local-data-'))
})

afterEach(() => rmSync(place, { recursive: true }))

test('an openLocal directory can be backed up and restored into another directory', async () => {
  const [first, second, file] = ['first', 'second', 'b.gz'].map((name) => join(place, name)) as [string, string, string]
  const db = await openLocal({ directory: first })
  await db.put('k', 1)
  const { revision } = await db.put('k', [2n ** 60n, 'x'])
  const inUse = await runClient(['backup', file, '--directory', first])
  expect(inUse).toMatchObject({ status: 1, stderr: expect.stringMatching(/^error: [^\n]*in use[^\n]*\n$/) })
  await db.close()

  expect(await runClient(['backup', file, '--directory', first])).toMatchObject({ status: 0, stderr: '' })
  const restored = await runClient(['restore', file, '--directory', second, '--json'])
  expect(restored).toEqual({ status: 0, stdout: '{"status":"done","entries":1}\n', stderr: '' })
  const again = await openLocal({ directory: second })
  expect((await again.run('get "k"; return [version "k", revision "k"];')).value).toEqual([1, Number(revision)])
  expect(await again.get('k')).toEqual([2n ** 60n, 'x'])
  await again.put('other', 1)
  await again.close()
  // Repeating a completed restore changes nothing. Restoring a different backup is rejected.
  expect(await runClient(['restore', file, '--directory', second])).toMatchObject({ status: 0 })
  await runClient(['backup', file, '--directory', second])
  const rejected = await runClient(['restore', file, '--directory', second])
  expect(rejected).toMatchObject({ status: 1, stderr: expect.stringMatching(/^error: the cluster has entries\./) })
})

test('commands do not convert the directory of an earlier release', async () => {
  const directory = join(place, 'old')
  const file = join(place, 'b.gz')
  const db = await openLocal({ directory })
  await db.put('k', 'intact')
  await db.close()
  await toOldFormat(directory, { release: '0.9.0' })
  const names = readdirSync(directory)
  const saved = await runClient(['backup', file, '--directory', directory])
  expect(saved).toMatchObject({ status: 0, stdout: expect.stringContaining('has 1 entry') })
  const rejected = await runClient(['restore', file, '--directory', directory])
  expect(rejected).toMatchObject({ status: 1, stderr: expect.stringContaining('0.9.0 or earlier') })
  const path = join(directory, 'data.mdb')
  writeFileSync(path, readFileSync(path, 'latin1').replaceAll('intact', 'broken'), 'latin1')
  expect(await runClient(['backup', `${file}2`, '--directory', directory])).toMatchObject({ status: 1 })
  expect(readdirSync(directory)).toEqual(names)
})

test('backup rejects a directory that has no data or contains unrelated files', async () => {
  const file = join(place, 'b.gz')
  const [absent, empty, other] = ['absent', 'empty', 'other'].map((name) => join(place, name)) as [
    string,
    string,
    string,
  ]
  mkdirSync(empty)
  mkdirSync(other)
  writeFileSync(join(other, 'letter.txt'), '')
  for (const [directory, why] of [
    [absent, 'cannot be read: no such file or directory'],
    [empty, 'contains no data; specify another directory'],
    [other, 'contains files that do not belong to Decree'],
  ]) {
    const { status, stderr } = await runClient(['backup', file, '--directory', directory!])
    expect({ status, stderr }).toEqual({ status: 1, stderr: expect.stringMatching(`^error: [^\\n]*${why}[^\\n]*\\n$`) })
  }
})
