import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { openAuditOutput } from './audit-output.ts'

it('removes the torn line of a crash, but not a line that another node is still writing', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-audit-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'audit.jsonl')
  writeFileSync(path, '{"time":0}\n{"ti')
  const output = await openAuditOutput(path)
  await output.append('{"time":1}\n', false)
  appendFileSync(path, '{"time":')
  await output.append('', false)
  appendFileSync(path, '2}\n')
  expect(readFileSync(path, 'utf8')).toBe('{"time":0}\n{"time":1}\n{"time":2}\n')
})
