import { PassThrough } from 'node:stream'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { freeAddress } from '../../../proto/testing/addresses.ts'
import { PLAIN_CREDENTIALS } from '../../../proto/transport/channel.ts'
import { silent } from '../../admin/doctor/testing/case.ts'
import { healthy } from '../../admin/doctor/testing/statuses.ts'
import { closeAll, serve } from '../../testing/connections.ts'
import type { FakeServer } from '../../testing/fake-server.ts'
import { runClient as run } from '../../testing/run-client.ts'
import { Screen } from '../../testing/screen.ts'
import { UsageError } from '../usage.ts'
import { top } from './top.ts'

afterEach(closeAll)

/** Makes the fake servers act as a busy cluster: each status response reports ten more executed programs. */
function simulateLoad(servers: readonly FakeServer[], addresses: readonly string[]): void {
  for (const [index, found] of healthy({}, addresses).entries()) {
    const server = servers[index]
    if (!found.reached || server === undefined) continue
    let count = 0
    Object.defineProperty(server, 'status', {
      get: () => {
        count += 10
        const programs = [{ id: 1, text: 'put ? ?;', runs: count, cost: count }]
        const durations = [{ ms: 2, count }]
        const load = {
          upMs: 100 * count,
          committed: count,
          aborted: 0,
          failed: 0,
          waiting: 0,
          durations,
          programs,
          heavy: [],
          indexGaps: [],
          callers: [],
          overload: undefined,
          failures: [],
        }
        return { ...found.status, load, peers: silent(...addresses.slice(servers.length)) }
      },
    })
  }
}

describe('client top', () => {
  test('--once prints one second of activity for all nodes', async () => {
    const servers = [await serve(), await serve()]
    const gone = await freeAddress()
    simulateLoad(servers, [...servers.map(({ address }) => address), gone])
    const [first] = servers
    const { status, stdout, stderr } = await run(['--server-ip', first!.address, 'top', '--once'])
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
    expect(stdout).toContain(`2 of 3 nodes are up, ${first!.address} leads\n20 transactions/s, p50 2 ms, p99 2 ms`)
    expect(stdout).toContain(`  ${gone}  unreachable: connection refused\n`)
    expect(stdout).toMatch(/100 % {2}20 {6}1 {8}put \? \?;\n$/)
    expect(first!.statusRequests).toEqual(Array(2).fill({ hash: false, load: true }))
    const { nodes, committed } = JSON.parse((await run(['--server-ip', gone, 'top', '--once', '--json'])).stdout)
    expect([nodes.length, committed]).toEqual([1, null])
  })

  test('--once fails immediately if no node responds', async () => {
    const address = await freeAddress()
    const { status, stdout } = await run(['--server-ip', address, 'top', '--once'])
    expect(status).toBe(1)
    expect(stdout).toContain('no node can be reached\n')
  })

  test('rejects program options', async () => {
    await expect(run(['top', '-e', 'get "a";'])).rejects.toThrow(UsageError)
    await expect(run(['top', '--param', 'a=1'])).rejects.toThrow(UsageError)
  })

  test.each(['q', '\x03'])('draws full-screen, redraws on resize, and restores the terminal on %j', async (key) => {
    const server = await serve()
    simulateLoad([server], [server.address])
    const screen = new Screen({ columns: 100 })
    const modes: boolean[] = []
    const keyboard = Object.assign(new PassThrough(), {
      isTTY: true,
      setRawMode: (isRaw: boolean) => modes.push(isRaw),
    })
    const command = {
      access: { servers: [server.address], credentials: PLAIN_CREDENTIALS },
      timeoutMs: undefined,
      json: false,
      once: false,
    }
    const streams = { stdin: keyboard, stdout: screen, stderr: new PassThrough() }
    vi.stubEnv('TERM', 'xterm')
    const ended = top(command, streams, new AbortController())
    const heading = () => screen.lines[3]?.trimEnd().split(/ {2,}/)
    await vi.waitFor(() => expect(heading()).toContain('memory'), 5_000)
    expect([screen.isAlternate, screen.hasCursor, modes]).toEqual([true, false, [true]])
    screen.columns = 50
    screen.emit('resize')
    await vi.waitFor(() => expect(heading()).toEqual(['', 'node', 'role', 'tx/s', 'p50', 'p99']), 30_000)
    await vi.waitFor(() => expect(screen.lines[1]).toMatch(/^10 transactions/), 5_000)
    keyboard.write(key)
    expect(await ended).toBe(0)
    expect([screen.isAlternate, screen.hasCursor, modes]).toEqual([false, true, [true, false]])
    vi.unstubAllEnvs()
  })

  test('prints plain text every second on a dumb terminal', async () => {
    const server = await serve()
    simulateLoad([server], [server.address])
    const output = Object.assign(new PassThrough(), { isTTY: true, columns: 100 })
    let text = ''
    output.on('data', (data) => {
      text += data
    })
    vi.stubEnv('TERM', 'dumb')
    const command = {
      access: { servers: [server.address], credentials: PLAIN_CREDENTIALS },
      timeoutMs: undefined,
      json: false,
      once: false,
    }
    const stop = new AbortController()
    const ended = top(command, { stdin: new PassThrough(), stdout: output, stderr: new PassThrough() }, stop)
    await vi.waitFor(() => expect(text.split('\n\n1 of 1 nodes is up')).toHaveLength(2), 5_000)
    stop.abort()
    expect(await ended).toBe(0)
    expect(text).not.toContain('\x1b')
    vi.unstubAllEnvs()
  })
})
