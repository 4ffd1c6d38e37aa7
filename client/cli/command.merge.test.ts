import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { homedir, tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { closeAll, serve } from '../testing/connections.ts'
import { type Behaviour, committed, failed, programs, redirect, text } from '../testing/fake-server.ts'
import { runClient as run } from '../testing/run-client.ts'
import { expireCalls } from '../testing/timeouts.ts'
import { kindOf, wireOf } from '../testing/wire.ts'
import { clientCommand } from './command.ts'
import { historyFile } from './repl/history.ts'
import { UsageError } from './usage.ts'

const cleanups: (() => void)[] = []

afterEach(closeAll)
afterEach(() => {
  for (const close of cleanups.splice(0).reverse()) close()
})

/** Runs the client against a fake server that responds according to `behave`. */
async function runOn(behave: Behaviour | undefined, args: readonly string[], input: string | Uint8Array = '') {
  const server = await serve(behave)
  return { ...(await run(['--server-ip', server.address, ...args], input)), server }
}

describe('client', () => {
  test.each([
    ['doctor', '--backups'],
    ['restore', '--at', '7'],
  ])('%s reports a missing backup directory in one line', async (...args) => {
    const { status, stderr } = await runOn(undefined, [...args, '/missing/backups'])
    expect(status).toBe(1)
    expect(stderr).toMatch(/^error: .*\/missing\/backups.*(ENOENT|does not exist|no such).*\n$/)
  })

  test('runs all of standard input as one program', async () => {
    const { status, stdout, server } = await runOn(undefined, [], 'put "a" 1;\n\nput "b" 2;\n')
    expect({ status, stdout }).toEqual({ status: 0, stdout: 'result: {}\n' })
    expect(server.programs).toHaveLength(1)
  })

  test('takes the program from -e or --file', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'decree-'))
    cleanups.push(() => rmSync(directory, { recursive: true }))
    writeFileSync(join(directory, 'p'), 'get "file";')
    const textOf = async (args: readonly string[]) => {
      const { server } = await runOn(undefined, args, 'get "input";')
      const kind = server.programs[0]?.kind
      return kind?.$case === 'program' ? kind.value.text : undefined
    }
    expect(await textOf(['-e', 'get "argument";'])).toBe('get "argument";')
    expect(await textOf(['--file', join(directory, 'p')])).toBe('get "file";')
    expect(await textOf(['--file', '-'])).toBe('get "input";')
  })

  test('prints notes about the program to standard error, or includes them in the JSON', async () => {
    const message = 'write get ("b/" + x) (line 1, column 8)'
    const notes = { notes: [{ message, position: { line: 1, column: 8 } }] }
    const noted = programs(({ reply }) => reply({ $case: 'aborted', value: { reads: [], value: text('c'), notes } }))
    const given = await runOn(noted, ['-e', 'return get "b/" + x;'])
    expect(given).toMatchObject({
      stdout: 'result: {}\naborted: "c"\n',
      stderr: `note: ${message}\nreturn get "b/" + x;\n       ^\n`,
    })
    const json = await runOn(noted, ['--json', '-e', 'return get "b/" + x;'])
    expect(json.stderr).toBe('')
    expect(JSON.parse(json.stdout)).toMatchObject(notes)
  })

  test('--json prints one line for every kind of outcome', async () => {
    const reads = { b: wireOf({ $case: 'float', value: 4 }), a: text('x') } as const
    const done = await runOn(
      programs(({ reply }) => reply(committed(reads, undefined, 7))),
      ['--json', '-e', ''],
    )
    expect(done.stdout).toBe('{"status":"committed","revision":7,"reads":{"b":4.0,"a":"x"},"value":null}\n')
    expect(done.status).toBe(0)

    const abort = programs(({ reply }) => reply({ $case: 'aborted', value: { value: text('short'), reads: [] } }))
    const aborted = await runOn(abort, ['--json', '-e', ''])
    expect(aborted.stdout).toBe('{"status":"aborted","value":"short","reads":{}}\n')
    expect(aborted.status).toBe(1)

    const wrong = await runOn(
      programs(({ reply }) => reply(failed('overflow', 'too large'))),
      ['--json', '-e', ''],
    )
    expect(wrong.stdout).toBe('{"status":"error","code":"overflow","message":"too large","outcome":"none"}\n')
    expect(wrong.status).toBe(1)

    const silent = await runOn(
      programs(() => {}),
      ['--json', '--timeout', '2s', '-e', 'put "a" 1;'],
    )
    expect(JSON.parse(silent.stdout)).toMatchObject({ status: 'error', code: 'timeout', outcome: 'unknown' })
  })

  test('without --json errors go to standard error, with status 1', async () => {
    const wrong = await runOn(
      programs(({ reply }) => reply(failed('overflow', 'too large'))),
      ['-e', ''],
    )
    expect(wrong).toMatchObject({ status: 1, stdout: '', stderr: 'error: too large\n' })
  })

  test('reports a refused connection immediately, and throttles repeated messages with --verbose', async () => {
    const address = await freeAddress()
    const nobody = ['--server-ip', address, '--timeout', '1.1s', '-e', '']
    const connectError = `${address} cannot be reached: connection refused`
    const error = `error: no server answered within 1100 ms: ${connectError}`
    expect(await run(nobody)).toEqual({
      status: 1,
      stdout: '',
      stderr: `${connectError}; trying for 1.1 s\n${error}\n`,
    })
    const verbose = await run(['--verbose', ...nobody])
    expect(verbose.stderr.split('\n').filter((line) => line === connectError).length).toBeLessThan(3)
    expect(await run(['--json', ...nobody])).toMatchObject({ stderr: '' })
  })

  test('parses parameters as JSON, falling back to strings', async () => {
    const args = ['a=1', 'b=1.0', 'c="1"', 'd=AAA', 'e=[9007199254740993]', 'f=x=y'].flatMap((each) => [
      '--param',
      each,
    ])
    const { server } = await runOn(undefined, [...args, '-e', ''])
    const kind = server.programs[0]?.kind
    const parameters = kind?.$case === 'program' ? kind.value.parameters : []
    expect(parameters.map(({ name, value }) => [name, kindOf(value)])).toEqual([
      ['a', { $case: 'int', value: 1n }],
      ['b', { $case: 'float', value: 1 }],
      ['c', { $case: 'string', value: '1' }],
      ['d', { $case: 'string', value: 'AAA' }],
      ['e', { $case: 'list', value: { items: [{ kind: { $case: 'int', value: 9007199254740993n } }] } }],
      ['f', { $case: 'string', value: 'x=y' }],
    ])
  })

  test('reports redirects only with --verbose', async () => {
    const leader = await serve()
    const follow: Behaviour = ({ reply }) => reply(redirect(leader.address))
    expect(await runOn(follow, ['-e', ''])).toMatchObject({ status: 0, stderr: '' })
    const verbose = await runOn(follow, ['--verbose', '-e', ''])
    expect(verbose.stderr).toBe(`${verbose.server.address} reports that ${leader.address} is the leader\n`)
  })

  test('--server-ip accepts addresses separated by spaces or commas, and can be repeated', async () => {
    const gone = await freeAddress()
    const server = await serve()
    for (const named of [
      [gone, server.address],
      [`${gone},${server.address}`],
      [gone, '--server-ip', server.address],
    ]) {
      expect(await run(['--server-ip', ...named, '-e', ''])).toMatchObject({ status: 0 })
    }
  })

  test('--repl reads line by line even if standard input is not a terminal', async () => {
    const { stdout } = await runOn(undefined, ['--repl'], 'put "a" 1;\n\nput "b" 2;\n\n')
    expect(stdout).toBe('> . sending request...\nresult: {}\n> . sending request...\nresult: {}\n')
  })

  test.each([
    [['--frobnicate'], /unknown option '--frobnicate'/],
    [['del', 'greeting'], /"del" is not a command; did you mean -e 'delete "key";'/],
    [['--server-ip', '127.0.0.1', 'SET', 'a', 'b'], /did you mean put/],
    [['frobnicate'], /"frobnicate" is not a command \(available commands: .*status.*\)/],
    [['--server-ip', '127.0.0.1', 'statsu'], /"statsu" is not a command; did you mean status\?/],
    [['--server-ip', '127.0.0.1', '127.0.0.2', 'frobnicate', '--json'], /"frobnicate" is not a command/],
    [['scan', '--server-ip', '127.0.0.1', 'user:1', 'user:2'], /too many arguments/],
    [['status', 'more'], /too many arguments/],
    [['--param', 'v=1e400', '-e', ''], /--param v: 1e400 is beyond the range of floats/],
    [['--param', 'v=[{"a":-1e400}]', '-e', ''], /--param v: -1e400 is beyond/],
    [['--param', 'v=9223372036854775808', '-e', ''], /--param v: \$v is 9223372036854775808, which does not fit/],
    [['--server-ip', 'http://x', '-e', ''], /--server-ip: .*not a node address/],
    [['-e', '', '--file', 'x'], /cannot be used together/],
    [['--file', '/nowhere/at/all'], /cannot be read/],
    [['--param', 'nothing', '-e', ''], /--param takes name=value/],
    [['--param', 'a=1', '--param', 'a=2', '-e', ''], /a parameter is given twice/],
    [['--param', 'a=1', '--text', 'a=2', '-e', ''], /a parameter is given twice/],
    [['--timeout', 'soon', '-e', ''], /--timeout takes a time/],
    [['--repl', '--json'], /need a program/],
  ])('rejects %j with a one-line usage error', async (args, message) => {
    const error = await run(args).catch((thrown: unknown) => thrown)
    expect(error).toBeInstanceOf(UsageError)
    expect(error).toMatchObject({ status: 2, message: expect.stringMatching(message) })
    expect((error as UsageError).message).not.toContain('\n')
  })
})

describe('environment variables', () => {
  afterEach(() => {
    vi.unstubAllEnvs()
  })

  test('set the servers and the timeout, unless the command line overrides them', async () => {
    const server = await serve()
    vi.stubEnv('DECREE_SERVER_IP', server.address)
    expect(await run(['-e', ''])).toMatchObject({ status: 0 })
    vi.stubEnv('DECREE_SERVER_IP', 'http://x')
    expect(await run(['--server-ip', server.address, '-e', ''])).toMatchObject({ status: 0 })
    vi.stubEnv('DECREE_TIMEOUT', '300ms')
    const silent = await runOn(
      programs(() => {}),
      ['--json', '-e', ''],
    )
    expect(JSON.parse(silent.stdout)).toMatchObject({ code: 'timeout' })
  })

  test.each([
    [
      'DECREE_SERVER_PI',
      '127.0.0.1',
      /DECREE_SERVER_PI in the environment is unknown; did you mean DECREE_SERVER_IP\?/,
    ],
    ['DECREE_SERVER_IP', 'http://x', /^DECREE_SERVER_IP: .*not a node address/],
    ['DECREE_SERVER_IP', ',', /^DECREE_SERVER_IP contains no server address/],
    ['DECREE_TIMEOUT', 'soon', /^DECREE_TIMEOUT takes a time/],
  ])('%s=%s causes a one-line usage error', async (name, value, message) => {
    vi.stubEnv(name, value)
    const error = await run(['-e', '']).catch((thrown: unknown) => thrown)
    expect(error).toMatchObject({ status: 2, message: expect.stringMatching(message) })
    expect((error as UsageError).message).not.toContain('\n')
  })

  test("DECREE_HISTORY sets the REPL's history file, unless it is empty", async () => {
    vi.stubEnv('DECREE_HISTORY', '/elsewhere/history')
    expect(historyFile()).toBe('/elsewhere/history')
    vi.stubEnv('DECREE_HISTORY', '')
    expect(historyFile()).toBe(join(homedir(), '.decree_history'))
    vi.stubEnv('DECREE_HISTORY', '~/history')
    expect(historyFile).toThrow(/^DECREE_HISTORY: "~\/history" begins with ~/)
    const [stdin, stdout, stderr] = [1, 2, 3].map(() => Object.assign(new PassThrough(), { isTTY: true }))
    const { address } = await serve()
    await expect(
      clientCommand(['--server-ip', address], { stdin: stdin!, stdout: stdout!, stderr: stderr! }),
    ).rejects.toThrow(UsageError)
  })

  test('are ignored if they are empty or meant for the server', async () => {
    const variables = { DECREE_ROTATE: '5s', DECREE_PORT: 'tcp://x', DECREE_TIMEOUT: '' }
    for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
    expect(await runOn(undefined, ['-e', ''])).toMatchObject({ status: 0 })
  })
})

describe('client status', () => {
  const hash = Buffer.from('00112233445566778899', 'hex')

  /** A cluster with a leader, a follower that lags behind, and an unreachable member. */
  async function cluster(leaderAddress?: string) {
    const leader = await serve(undefined, leaderAddress)
    const follower = await serve()
    const gone = await freeAddress()
    const members = [leader.address, follower.address, gone].map((address, index) => ({ id: `000${index}`, address }))
    const common = {
      version: '1.2.3',
      cluster: 'c',
      leader: '0000',
      ballot: 3,
      members,
      hashSlot: 0,
      revision: 8,
      clockAheadMs: 0,
      membersVersion: 1,
      membersSettled: true,
      change: undefined,
      faults: [],
      comparisonMs: 0,
      comparedMs: 0,
      peers: [],
      process: undefined,
      load: undefined,
    }
    const state = { ...common, applied: 9, stateHash: Buffer.alloc(0) }
    const programs = { textHits: 120, shapeHits: 14, misses: 3, shapes: 2, bytes: 40_960 }
    const unused = { textHits: 0, shapeHits: 0, misses: 0, shapes: 0, bytes: 0 }
    const held = {
      entries: 100_000,
      tombstones: 12_345,
      sessions: 7,
      expiredSessions: 0,
      usedBytes: 28 * 2 ** 20,
      fileBytes: 9.5 * 2 ** 30,
      reclaimableBytes: 0,
      expiryLagMs: 0,
      memoryBytes: 95 * 2 ** 20,
      watches: 3,
      isFull: false,
      warning: '',
      delay: undefined,
    }
    leader.status = { ...state, id: '0000', address: leader.address, role: 'leader', complete: 9, programs, held }
    follower.status = {
      ...state,
      id: '0001',
      address: follower.address,
      role: 'follower',
      complete: 5,
      programs: unused,
      // Simulates a node running an older version.
      held: undefined,
    }
    return { leader, follower, gone }
  }

  test('shows one row for each member, and a summary', async () => {
    const { leader, follower } = await cluster()
    const { stdout } = await run(['status', '--server-ip', follower.address])
    const lines = stdout
      .trim()
      .split('\n')
      .map((line) => line.trim().split(/ {2,}/))
    expect(lines).toHaveLength(5)
    expect(lines[0]).toEqual(['address', 'role', 'lag', 'keys', 'in use', 'on disk', 'memory', 'version'])
    expect(lines).toContainEqual([
      `* ${leader.address}`,
      'leader',
      '0',
      '100000',
      '28 MiB',
      '9.5 GiB',
      '95 MiB',
      '1.2.3',
    ])
    expect(lines).toContainEqual([follower.address, 'follower', '4', '-', '-', '-', '-', '1.2.3'])
  })

  test('--verbose shows the internal counters', async () => {
    const { leader, follower, gone } = await cluster()
    const { status, stdout } = await run(['status', '--verbose', '--server-ip', follower.address])
    expect(status).toBe(0)
    const lines = stdout.split('\n').map((line) => line.trim().split(/ {2,}|(?<=^\*) /))
    expect(lines[0]).toEqual(['address', 'role', 'ballot', 'applied', 'complete', 'lag', 'revision', 'version', 'id'])
    expect(lines).toContainEqual(['*', leader.address, 'leader', '3', '9', '9', '0', '8', '1.2.3', '0000'])
    expect(lines).toContainEqual([follower.address, 'follower', '3', '9', '5', '4', '8', '1.2.3', '0001'])
    expect(lines).toContainEqual([gone, 'unreachable: connection refused'])
    // The next two tables omit the follower, because it reports no storage statistics and its program cache is unused.
    expect(lines[4]).toEqual(['data', 'keys', 'tombstones', 'sessions', 'expired', 'in use', 'on disk', 'memory'])
    expect(lines[5]).toEqual(['*', leader.address, '100000', '12345', '7', '0', '28 MiB', '9.5 GiB', '95 MiB'])
    expect(lines[6]).toEqual(['program cache', 'shapes', 'bytes', 'text hits', 'shape hits', 'misses'])
    expect(lines[7]).toEqual(['*', leader.address, '2', '40960', '120', '14', '3'])
    expect(lines[8]?.[0]).toContain('2 of 3 nodes are up')
    expect(stdout).toContain(`2 of 3 nodes are up, ${leader.address} leads\n`)
  })

  test('reports a node whose clock is off', async () => {
    const { leader, follower } = await cluster()
    Object.assign(follower.status!, { clockAheadMs: 3_600_400 })
    const { stdout } = await run(['status', '--server-ip', leader.address])
    expect(stdout).toContain(
      `the clock of ${follower.address} is 3,600.4 s ahead of the majority of members; correct the clock\n`,
    )
    const asked = await run(['status', '--json', '--server-ip', leader.address])
    const { nodes } = JSON.parse(asked.stdout) as { nodes: unknown[] }
    expect(nodes).toContainEqual(expect.objectContaining({ address: follower.address, clockAheadMs: 3_600_400 }))
  })

  test('fails when two nodes hold different data, even though the cluster is available', async () => {
    const { leader, follower } = await cluster()
    Object.assign(leader.status!, { faults: [{ key: 'a', session: '', other: follower.address }], comparedMs: 7 })
    const { status, stdout } = await run(['status', '--server-ip', leader.address])
    expect(status).toBe(1)
    expect(stdout).toContain(`\n${leader.address} and ${follower.address} hold different data: the key "a"\n`)
    const json = await run(['status', '--json', '--server-ip', leader.address])
    const { healthy, nodes } = JSON.parse(json.stdout) as { healthy: boolean; nodes: unknown[] }
    expect([json.status, healthy]).toEqual([1, false])
    const faults = [{ key: 'a', other: follower.address }]
    expect(nodes).toContainEqual(expect.objectContaining({ address: leader.address, faults, comparedMs: 7 }))
    expect(nodes).toContainEqual(expect.objectContaining({ address: follower.address, faults: [], comparedMs: null }))
  })

  test.each([
    [
      { why: 'away', slots: 900, sinceMs: Date.UTC(2026, 0, 2, 10, 11, 12, 345), leftMs: 42.5 * 60_000 },
      'has been unreachable since 2026-01-02T10:11:12Z: 12,345 tombstones are kept for it for another 43 minutes at most',
    ],
    [
      { why: 'away', sinceMs: 0 },
      'has been unreachable since 1970-01-01T00:00:00Z: 12,345 tombstones are kept for it until it is back',
    ],
    [{ why: 'behind', slots: 1_234 }, 'is 1,234 slots behind: 12,345 tombstones are kept until it has caught up'],
    [{ why: 'behind', slots: 0 }, 'is behind: 12,345 tombstones are kept until it has caught up'],
  ])('explains which node is delaying tombstone cleanup: %j', async (delay, sentence) => {
    const { leader, gone } = await cluster()
    Object.assign(leader.status!.held!, { delay: { address: gone, ...delay } })
    const { stdout } = await run(['status', '--server-ip', leader.address])
    expect(stdout).toContain(`\n${gone} ${sentence}\n`)
    const json = await run(['status', '--json', '--server-ip', leader.address])
    const { nodes } = JSON.parse(json.stdout) as { nodes: readonly { held?: unknown }[] }
    const reported = { address: gone, slots: null, sinceMs: null, leftMs: null, ...delay }
    expect(nodes.map(({ held }) => held)).toContainEqual(expect.objectContaining({ entries: 100_000, delay: reported }))
    expect(nodes.map(({ held }) => held)).toContain(null)
    // `status` must also report a node that delays the cleanup of expired sessions, even if there are no tombstones.
    Object.assign(leader.status!.held!, { tombstones: 0, expiredSessions: 1 })
    expect((await run(['status', '--server-ip', leader.address])).stdout).toMatch(/: 1 expired session is kept /)
    Object.assign(leader.status!.held!, { expiredSessions: 0 })
    expect((await run(['status', '--server-ip', leader.address])).stdout).not.toContain(' kept ')
  })

  test('warns about a full node, but still reports the cluster as healthy', async () => {
    const { leader } = await cluster()
    const warning = `${leader.address} is full: delete something`
    Object.assign(leader.status!.held!, { isFull: true, warning })
    const { status, stdout } = await run(['status', '--server-ip', leader.address])
    expect({ status, lines: stdout.split('\n') }).toMatchObject({ status: 0, lines: expect.arrayContaining([warning]) })
    const json = await run(['status', '--json', '--server-ip', leader.address])
    expect(JSON.parse(json.stdout)).toMatchObject({ healthy: true })
    expect(json.stdout).toContain(`"isFull":true,"warning":"${warning}"`)
    Object.assign(leader.status!.held!, { isFull: false, warning: '' })
    expect((await run(['status', '--json', '--server-ip', leader.address])).stdout).toContain('"warning":null')
  })

  test("--hash reports whether the nodes' data matches, and --json includes the full hashes", async () => {
    const { leader, follower } = await cluster()
    const hashed = (slot: number, stateHash: Buffer) => ({ complete: slot, hashSlot: slot, stateHash })
    const ask = async () => {
      const { status, stdout } = await run(['--server-ip', leader.address, 'status', '--hash', '--json'])
      return { status, ...(JSON.parse(stdout) as { states: string; nodes: unknown[] }) }
    }
    Object.assign(leader.status!, hashed(9, hash))
    Object.assign(follower.status!, hashed(9, hash))
    const same = await ask()
    expect(same).toMatchObject({ status: 0, states: 'agree', healthy: true, up: 2, members: 3 })
    const state = { hash: '00112233445566778899', slot: 9 }
    expect(same.nodes).toContainEqual(expect.objectContaining({ role: 'leader', lag: 0, state }))
    const programs = { textHits: 120, shapeHits: 14, misses: 3, shapes: 2, bytes: 40_960 }
    expect(same.nodes).toContainEqual(expect.objectContaining({ role: 'leader', programs }))
    Object.assign(follower.status!, hashed(8, Buffer.from('ff', 'hex')))
    expect(await ask()).toMatchObject({ status: 0, states: 'incomparable' })
    Object.assign(follower.status!, hashed(9, Buffer.from('ff', 'hex')))
    expect(await ask()).toMatchObject({ status: 1, states: 'differ', healthy: false })
    const { stdout } = await run(['--server-ip', leader.address, 'status', '--hash'])
    expect(stdout).toMatch(/001122334455 @9\n/)
  })

  test('fails and identifies the node if a requested hash is missing', async () => {
    const { leader, follower } = await cluster()
    const ask = async () => {
      const { status, stdout } = await run(['--server-ip', leader.address, 'status', '--hash', '--json'])
      return { status, ...(JSON.parse(stdout) as { summary: string; nodes: unknown[] }) }
    }
    Object.assign(leader.status!, { hashSlot: 9, stateHash: hash })
    follower.canHash = false
    const one = await ask()
    expect(one).toMatchObject({ status: 1, healthy: false, states: 'incomplete' })
    expect(one.summary).toContain(`1 node did not return a hash: ${follower.address} (the data cannot be read)`)
    expect(one.nodes).toContainEqual(expect.objectContaining({ state: null, unhashed: 'the data cannot be read' }))
    leader.canHash = false
    const both = await ask()
    expect(both).toMatchObject({ status: 1, states: 'incomplete' })
    expect(both.summary).toContain('2 nodes did not return a hash: ')
  })

  test('lists a node once, under its own address, when it is contacted through an alias', async () => {
    const { leader, follower, gone } = await cluster('127.0.0.1:0')
    const other = leader.address.replace('127.0.0.1', 'localhost')
    const { stdout } = await run(['--server-ip', other, 'status', '--json'])
    const { nodes } = JSON.parse(stdout) as { nodes: readonly { address: string }[] }
    expect(nodes.map(({ address }) => address)).toEqual([leader.address, follower.address, gone].sort())
  })

  test('without --hash no node is asked to read all its data', async () => {
    const { leader } = await cluster()
    await run(['--server-ip', leader.address, 'status'])
    expect(leader.statusRequests).toEqual([{ hash: false, load: false }])
  })

  test('fails when there is no leader, no majority, no cluster, or more than one', async () => {
    const { leader, follower } = await cluster()
    const ask = () => run(['--server-ip', leader.address, follower.address, 'status'])
    Object.assign(leader.status!, { role: 'follower' })
    expect(await ask()).toMatchObject({
      status: 1,
      stdout: expect.stringMatching(/2 of 3 nodes are up, but there is no leader/),
    })
    Object.assign(follower.status!, { cluster: 'd' })
    expect(await ask()).toMatchObject({ status: 1, stdout: expect.stringMatching(/belong to 2 separate clusters/) })
    for (const each of [leader, follower]) Object.assign(each.status!, { cluster: '', role: 'forming', members: [] })
    expect(await ask()).toMatchObject({ status: 1, stdout: expect.stringMatching(/not formed a cluster yet/) })
    const { leader: alone, follower: stopped } = await cluster()
    stopped.stop()
    const minority = await run(['--server-ip', alone.address, 'status'])
    expect(minority).toMatchObject({ status: 1, stdout: expect.stringMatching(/1 of 3 nodes is up: no majority/) })
  })

  test('is consulted when a program times out, so that the error reports the lost majority', async () => {
    const { leader, follower } = await cluster()
    follower.stop()
    leader.behave = programs(({ request }) => {
      if (request.kind?.$case === 'program') expireCalls()
    })
    const ask = (program: string) => run(['--server-ip', leader.address, '-e', program])
    const why = 'error: 1 of 3 nodes is up: no majority, so no programs can run'
    expect(await ask('get "a";')).toMatchObject({ status: 1, stderr: `${why}; it had no effect\n` })
    expect((await ask('put "a" 1;')).stderr).toContain(`${why}; it may have taken effect (request 7/`)
  })

  test('waits for a handoff to finish', async () => {
    const { leader } = await cluster()
    Object.assign(leader.status!, { role: 'follower' })
    const asked = run(['--server-ip', leader.address, 'status'])
    await vi.waitFor(() => expect(leader.statusRequests.length).toBeGreaterThan(0), 30_000)
    Object.assign(leader.status!, { role: 'leader' })
    expect(await asked).toMatchObject({ status: 0 })
  })

  test('explains why a server cannot be queried', async () => {
    const stranger = createServer((socket) => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n')).listen(0, '127.0.0.1')
    const silent = createServer(() => {}).listen(0, '127.0.0.1')
    await Promise.all([once(stranger, 'listening'), once(silent, 'listening')])
    cleanups.push(() => stranger.close())
    cleanups.push(() => silent.close())
    const [strange, mute] = [stranger, silent].map((each) => `127.0.0.1:${(each.address() as AddressInfo).port}`)
    const other = await serve()
    const args = ['--server-ip', strange!, mute!, other.address, '--timeout', '500ms', 'status']
    const { status, stdout } = await run(args)
    expect(status).toBe(1)
    const why = (address: string) => stdout.split('\n').find((line) => line.includes(address))
    expect(why(strange!)).toContain('unreachable: the server is not a Decree node')
    expect(why(mute!)).toContain('unreachable: no answer within 500 ms')
    expect(why(other.address)).toContain('unreachable: the server at this address is not a compatible Decree node')
    expect(stdout).toContain('no node can be reached')
  })
})
