import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text as readAll } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'

const BENCH = fileURLToPath(new URL('../../dist/bench/main.js', import.meta.url))

let directory = ''
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-outages-test-'))
})
afterEach(() => rmSync(directory, { recursive: true, force: true }))

async function outages(args: readonly string[]) {
  const child = spawn(process.execPath, [BENCH, 'outages', ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
  const [[status], out, err] = await Promise.all([once(child, 'exit'), readAll(child.stdout), readAll(child.stderr)])
  return { status, out, err }
}

describe('npm run bench -- outages', { timeout: 300_000 }, () => {
  test('injects and repairs leader faults, and reports how long callers waited', async () => {
    const output = join(directory, 'report')
    const wanted = [
      '--mode',
      'proxy',
      '--tries',
      '1',
      '--faults',
      'kill,isolation',
      '--roles',
      'leader',
      '--calls',
      'one',
    ]
    const { status, out } = await outages([...wanted, '--output', output])
    expect(status).toBe(0)
    expect(out).toMatch(/^kill -9 +the leader +1( +\d+){6}$/m)
    expect(out).toMatch(/^isolated from its peers +the leader +lost +1( +\d+){4} +500 +\d of 1/m)
    expect(out).toContain('Every counter matches the responses that its caller received.')
    expect(readFileSync(`${output}.md`, 'utf8')).toMatch(
      /^# Perseus\n\n- Machine: .*\| kill -9 \| the leader \| lost \|/s,
    )
  })

  test('runs in its default network, which consists of namespaces for root', async () => {
    const { status, out } = await outages(['--tries', '1', '--faults', 'nothing', '--calls', 'one'])
    expect({ status, out }).toEqual({ status: 0, out: expect.stringContaining('Every counter matches') })
  })

  test('grows and shrinks a cluster and replaces its original nodes without a failed call', async () => {
    const { out } = await outages(['--members'])
    expect(out).toContain('The checkers found no violation.')
    expect(out).toMatch(/^node \d, the leader, is removed /m)
    expect(out).toMatch(/^Failed calls: 0 of \d{4}/m)
    const members = [...out.matchAll(/^(?:nothing|node \d.*?) +(\d) +\d+ +\d+ +\d+ +\d+$/gm)].map(([, count]) => count)
    expect(members.join()).toMatch(/^1,2,3,4,5,4,3(,3)+$/)
  })

  test.each([
    [['--tries', '0'], /use a whole number from 1 to 1000\./],
    [['--faults', 'flood'], /choose from nothing, kill, isolation, cut, stop, disk\./],
    [['--compare', 'redis'], /Allowed choices are etcd\./],
  ])('rejects %j with a one-line error', async (args, message) => {
    const { status, out, err } = await outages(args)
    expect({ status, out }).toEqual({ status: 2, out: '' })
    expect(err.trim()).toMatch(message)
    expect(err.trim()).not.toContain('\n')
  })
})
