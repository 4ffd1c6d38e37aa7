import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text as readAll } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'

const REGIONS = fileURLToPath(new URL('../../dist/bench/regions/run.js', import.meta.url))

async function wan(args: readonly string[]) {
  const child = spawn(process.execPath, [REGIONS, ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
  const [[status], out, err] = await Promise.all([once(child, 'exit'), readAll(child.stdout), readAll(child.stderr)])
  return { status, out, err }
}

describe('npm run bench -- regions', { timeout: 120_000 }, () => {
  test('places the leader in the requested region, and measures higher latency from more distant regions', async () => {
    // Run the callers one at a time. Otherwise their writes would queue behind each other, with unpredictable delays.
    const options = ['--direct', '--alone', '--warm-up', '1', '--seconds', '3']
    const { status, out } = await wan(['--leader', 'West US 2', ...options])
    expect(status).toBe(0)
    const medians = ['West US 2', 'West Central US', 'Southeast Asia'].map((region) => {
      const row = out
        .split('\n')
        .find(
          (line) =>
            line.startsWith(`West US 2  ${region} `) ||
            (line.startsWith('West US 2') && line.includes(`  ${region}  `)),
        )
      return Number(row?.trim().split(/ {2,}/)[4])
    })
    const [near = 0, nearer = 0, far = 0] = medians
    // Every write needs a round trip from the leader to its nearest follower (21.8 ms). Callers outside the leader's
    // region also need a round trip to the leader.
    expect(near).toBeGreaterThan(21.8)
    expect(nearer).toBeGreaterThan(2 * 21.8)
    expect(far).toBeGreaterThan(169 + 21.8)
    expect(near).toBeLessThan(nearer)
    expect(nearer).toBeLessThan(far)
    expect(out).toContain('Every counter matches the responses that its callers received.')
  })

  test('lets the servers move the leader to the region nearest to the callers', async () => {
    // The leader starts in the distant region. It should move to one of the two US regions, which are close to each
    // other.
    const { status, out } = await wan(['--leader', 'nearest', '--warm-up', '1', '--seconds', '2'])
    expect(status).toBe(0)
    expect(out).toMatch(/^(West US 2|West Central US) \(chosen\) /m)
    expect(out).not.toContain('Southeast Asia (chosen)')
    expect(out).toContain('Every counter matches the responses that its callers received.')
  })

  test.each([
    [['--leader', 'Mars'], /choose from each, nearest, West US 2, West Central US, Southeast Asia\./],
    [['--seconds', '0'], /use a number from 0\.1 to 3600\./],
  ])('rejects %j with a one-line error', async (args, message) => {
    const { status, out, err } = await wan(args)
    expect({ status, out }).toEqual({ status: 2, out: '' })
    expect(err.trim()).toMatch(message)
    expect(err.trim()).not.toContain('\n')
  })
})
