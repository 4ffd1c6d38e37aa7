import { PassThrough } from 'node:stream'
import { afterEach, describe, expect, test, vi } from 'vitest'
import type { KeyChange, WatchBatch, WatchRequest, WatchResponse } from '../../../proto/gen/decree/v1/store.ts'
import { PLAIN_CREDENTIALS } from '../../../proto/transport/channel.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { connectSession } from '../../connect.ts'
import { closeAll, serve } from '../../testing/connections.ts'
import type { FakeServer } from '../../testing/fake-server.ts'
import { runClient as run } from '../../testing/run-client.ts'
import { wireOf } from '../../testing/wire.ts'
import { listValue } from '../../wire/parts.ts'
import { UsageError } from '../usage.ts'
import { type WatchCommand, watchChanges } from './watch.ts'

afterEach(closeAll)

const LARGE: WireValue = wireOf({ $case: 'int', value: 2n ** 60n })
const FLOAT: WireValue = wireOf({ $case: 'float', value: 4 })

function changed(key: string, value: WireValue | undefined, revision: number): KeyChange {
  return { key, value, revision, version: 2, expiresMs: 0, created: 0, owner: '' }
}

function batch(revision: number, changes: KeyChange[], marks: Partial<WatchBatch> = {}): WatchBatch {
  return {
    watch: 1,
    revision,
    changes,
    merged: false,
    reset: false,
    more: false,
    again: false,
    also: [],
    refused: '',
    ...marks,
  }
}

const BATCHES = [
  batch(6, [], { reset: true }),
  batch(7, [changed('a"b', LARGE, 7), changed('b', undefined, 7)]),
  batch(9, [changed('a', listValue([FLOAT, LARGE]), 8)], { merged: true }),
  batch(12, [changed('a', FLOAT, 8), changed('c', FLOAT, 11)], { reset: true }),
]

/** Starts a fake server that responds to every watch with `batches` and records the requests. */
async function serving(batches: readonly WatchBatch[]) {
  const server = await serve()
  const requests: WatchRequest[] = []
  server.behaveWatched = (request, call) => {
    requests.push(request)
    const response: WatchResponse = { batches: [...batches], revision: 12 }
    call.write(response)
  }
  return { server, requests }
}

/**
 * Starts the watch command. The returned `stop` function interrupts the command and returns its exit status and output.
 */
function start(server: FakeServer, command: Partial<WatchCommand> = {}) {
  const stdin = new PassThrough()
  const stdout = new PassThrough()
  const stderr = new PassThrough()
  const output = { stdout: '', stderr: '' }
  stdout.on('data', (data) => {
    output.stdout += data
  })
  stderr.on('data', (data) => {
    output.stderr += data
  })
  const interrupt = new AbortController()
  const connect = async () => ({
    session: await connectSession(server.address),
    credentials: PLAIN_CREDENTIALS,
  })
  const options = { prefix: '', after: undefined, json: false, ...command }
  const ended = watchChanges(options, connect, { stdin, stdout, stderr }, interrupt.signal)
  const stop = async () => {
    interrupt.abort()
    return { status: await ended, ...output }
  }
  return { output, ended, stop }
}

describe('client watch', () => {
  test('prints one line per change, and marks deletions and merged changes', async () => {
    const { server, requests } = await serving(BATCHES)
    const { output, stop } = start(server, { prefix: 'p' })
    await vi.waitFor(() => expect(output.stdout).toContain('"c"'), 50_000)
    const { status, stdout, stderr } = await stop()
    expect({ status, stderr, lines: stdout.split('\n') }).toEqual({
      status: 0,
      stderr: '',
      lines: [
        '7 "a\\"b": 1152921504606846976',
        '7 "b" deleted',
        '1 merged change up to revision 9:',
        '8 "a": [4.0, 1152921504606846976]',
        'all entries at revision 12: 2',
        '8 "a": 4.0',
        '11 "c": 4.0',
        '',
      ],
    })
    expect(requests).toEqual([{ begin: [{ id: 1, prefix: 'p', after: 1 }], end: [] }])
  })

  test.each([true, false])('escapes control characters in keys and values (json: %s)', async (json) => {
    const text: WireValue = wireOf({ $case: 'string', value: 'b\u202e' })
    const { server } = await serving([batch(7, [changed('a\u009b', text, 7), changed('b\u009b', undefined, 7)])])
    const { output, stop } = start(server, { json })
    await vi.waitFor(() => expect(output.stdout).toMatch(/"a\\u009b".*"b\\u202e"[\s\S]*"b\\u009b"/), 50_000)
    const { stdout } = await stop()
    expect(stdout).not.toMatch(/[\u009b\u202e]/)
  })

  test('--parts prints where a batch begins and ends', async () => {
    const listing = [true, false].map((more) => batch(7, [changed(`${more}`, FLOAT, 6)], { reset: true, more }))
    const { output, stop } = start((await serving(listing)).server, { after: { revision: 0 }, parts: true })
    await vi.waitFor(() => expect(output.stdout).toContain('complete'), 50_000)
    expect((await stop()).stdout).toBe('all entries:\n6 "true": 4.0\n6 "false": 4.0\ncomplete at revision 7\n')
  })

  test('--json prints a line for each batch, with exact numbers', async () => {
    const { server, requests } = await serving(BATCHES)
    const { output, stop } = start(server, { after: { revision: 5 }, json: true })
    await vi.waitFor(() => expect(output.stdout).toContain('"c"'), 50_000)
    const { stdout } = await stop()
    expect(stdout.split('\n')).toEqual([
      '{"revision":6,"changes":[],"merged":false,"reset":true,"position":"6"}',
      '{"revision":7,"changes":[{"key":"a\\"b","value":1152921504606846976,"version":2,"revision":7},{"key":"b","value":null,"version":2,"revision":7}],"merged":false,"reset":false,"position":"7"}',
      '{"revision":9,"changes":[{"key":"a","value":[4.0,1152921504606846976],"version":2,"revision":8}],"merged":true,"reset":false,"position":"9"}',
      '{"revision":12,"changes":[{"key":"a","value":4.0,"version":2,"revision":8},{"key":"c","value":4.0,"version":2,"revision":11}],"merged":false,"reset":true,"position":"12"}',
      '',
    ])
    expect(requests).toEqual([{ begin: [{ id: 1, prefix: '', after: 5 }], end: [] }])
  })

  test('fails if the servers lack watches, or the prefix is too long', async () => {
    const server = await serve()
    const args = ['watch', 'k', '--server-ip', server.address]
    const { stderr, ...failed } = await run(args)
    expect(failed).toEqual({ status: 1, stdout: '' })
    expect(stderr).toContain(server.address)
    const why = stderr.slice('error: '.length, -1)
    const { status, stdout } = await run([...args, '--json'])
    const error = { status: 'error', code: 'version_mismatch', message: why, outcome: 'none' }
    expect([status, JSON.parse(stdout)]).toEqual([1, error])
    expect((await run(['watch', 'k'.repeat(1025)])).stderr).toBe(
      'error: the prefix has 1025 bytes, but keys have at most 1024\n',
    )
  })

  test('rejects an invalid revision, and options that apply only to programs', async () => {
    for (const [args, why] of [
      [['--after', 'x'], '--after takes a revision, or a position that --json has printed, not "x".'],
      [['--after', '-1'], '--after takes a revision, or a position that --json has printed, not "-1".'],
      [['-e', 'get "k";'], 'watch does not run a program.'],
      [['--param', 'a=1'], '--param cannot be used with watch.'],
    ] as const) {
      await expect(run(['watch', 'k', ...args])).rejects.toEqual(new UsageError(why))
    }
  })
})
