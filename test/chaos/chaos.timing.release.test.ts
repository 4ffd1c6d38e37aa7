import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { parseHistory } from '../check/history.ts'
import { SEED } from '../support/rounds.ts'
import { waitFor } from '../support/wait.ts'

const CHAOS = fileURLToPath(new URL('../../dist/test/chaos/main.js', import.meta.url))

describe('chaos', () => {
  let directory: string

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'decree-chaos-test-'))
  })

  afterEach(() => rmSync(directory, { recursive: true, force: true }))

  function start(...args: string[]) {
    const child = spawn(process.execPath, [CHAOS, '--mode', 'proxy', ...args])
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data: Buffer) => (output += String(data)))
    return { child, ended: once(child, 'close'), output: () => output }
  }

  it('passes a 30-second run and saves its history', async () => {
    const file = join(directory, 'history.jsonl')
    const { ended, output } = start('--minutes', '0.5', '--seed', String(SEED), '--history', file)
    const [status] = await ended
    expect(status, output()).toBe(0)
    expect(output()).toMatch(/^seed \d+: 3 nodes, proxies on loopback\n/)
    expect(output()).toMatch(/leader isolated +\d+/)
    const { operations, end } = parseHistory(readFileSync(file, 'utf8'))
    expect(operations.filter(({ outcome }) => outcome === 'committed').length).toBeGreaterThan(50)
    expect(end?.replicas?.length).toBeGreaterThanOrEqual(3)
  }, 400_000)

  it('stops its nodes and exits on SIGTERM', async () => {
    const { child, ended, output } = start('--seed', '1', '--history', join(directory, 'history.jsonl'))
    await waitFor('fault injection to start', () => existsSync(join(directory, 'history.jsonl')))
    child.kill('SIGTERM')
    expect((await ended)[0], output()).toBe(130)
    expect(output()).toBe('seed 1: 3 nodes, proxies on loopback\nstopped\n')
  })

  it.each([
    [['--minutes', '0'], /use a number from/],
    [['--nodes', '4'], /Allowed choices are 3, 5/],
    [['--seeds', '4'], /unknown option '--seeds'/],
  ])('rejects %j', async (args, message) => {
    const { ended, output } = start(...args)
    expect((await ended)[0]).toBe(2)
    expect(output()).toMatch(message)
  })
})
