import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { CRASH_RECORD_FILE, CrashRecord } from './crash-record.ts'

/** Each word says where a run dies, except that `closed` and `failed` runs close the record. */
it.each([
  ['write write write', true],
  ['idle write write write', true],
  ['read read read read read', true],
  ['failed failed failed', true],
  ['write write', false],
  ['write write idle write', false],
  ['write write closed write', false],
  ['idle idle idle idle idle', false],
  ['write write write write', false],
])('after the runs "%s", a crash loop is %s', async (runs, isLooping) => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-crashes-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const path = join(directory, CRASH_RECORD_FILE)
  const look = () => readFileSync(path)
  for (const place of runs.split(' ')) {
    const record = new CrashRecord(directory)
    const left = { write: await record.write(async () => look()), read: record.read(look), idle: look() }[place]
    if (place === 'failed')
      await expect(record.write(() => Promise.reject(new Error('Input/output error')))).rejects.toThrow()
    record.close()
    if (left !== undefined) writeFileSync(path, left)
  }
  const record = new CrashRecord(directory)
  record.close()
  expect(record.isLooping).toBe(isLooping)
})
