import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { projectRoot, run } from '../../test/support/commands.ts'
import { waitFor } from '../../test/support/wait.ts'

const LIMIT_MS = 900_000

// With this many keys, a new node copies the data file instead of rows.
it('a small ledger is backed up, repaired and restored under load, also if the drill is interrupted', {
  timeout: LIMIT_MS,
}, async () => {
  const place = mkdtempSync(join(tmpdir(), 'decree-drill-'))
  onTestFinished(() => rmSync(place, { recursive: true }))
  const options = '--keys 150000 --rate 200 --quiet-seconds 2 --absence-seconds 20 --client-mebibytes 320'.split(' ')
  const script = join(projectRoot(), 'dist/bench/large-store/run.js')
  const args = ['drill', join(place, 'ledger'), ...options]
  const first = spawn(process.execPath, [script, ...args], { detached: true })
  const closed = once(first, 'close')
  // Like Ctrl-C, this also reaches the nodes and the client commands.
  const interrupt = () => first.exitCode === null && first.signalCode === null && process.kill(-first.pid!, 'SIGINT')
  onTestFinished(() => void interrupt())
  let output = ''
  for (const stream of [first.stdout, first.stderr]) stream.on('data', (data) => (output += data))
  const progress = join(place, 'ledger/drill/progress.json')
  const isReplaced = () => existsSync(progress) && readFileSync(progress, 'utf8').includes('replacement')
  await Promise.race([closed, waitFor('the replacement', isReplaced, LIMIT_MS)])
  expect(isReplaced(), output).toBe(true)
  interrupt()
  await closed

  const { status, stdout, stderr } = await run(script, [...args, '--resume'], { msMax: LIMIT_MS })
  expect(stdout).not.toContain('full backup')
  expect(status, stdout + stderr).toBe(0)
  expect(stdout).toMatch(/^\| `verify` \| [\d.]+ s \| \d+ \|$/m)
})
