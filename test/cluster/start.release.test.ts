import { type ChildProcess, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const START = fileURLToPath(new URL('../../dist/client/start.js', import.meta.url))

/** Example programs and their results, from the documentation of LattiStore, the store that introduced LPaxos. */
const TRANSCRIPT: readonly (readonly [program: string, result: string])[] = [
  ['put "a" "AAA";\nput "b" "BBB";', '{}'],
  ['a = get "a";\nb = get "b";\nput "c" a + b;', '{"a": "AAA", "b": "BBB"}'],
  ['get "c";', '{"c": "AAABBB"}'],
  ['if get "c" == "BBBAAA" { put "d" "D1"; } else { put "d" "D2"; }', '{"c": "AAABBB"}'],
  ['get "d";', '{"d": "D2"}'],
  ['put "x" "xxx";\nget "x";', '{}'],
  ['put "x" "yyy";\nget "x";', '{"x": "xxx"}'],
  ['put "x" "xxx";', '{}'],
  ['put "x" "yyy";\nx = get "x";\nput "y" x;', '{"x": "xxx"}'],
  ['get "y";', '{"y": "yyy"}'],
]

describe('npm start', () => {
  let directory: string
  let port: number
  let running: ChildProcess | undefined
  /** The value of `npm_lifecycle_event`. Set it to `start` to simulate `npm start`, or to `npx` to simulate npx. */
  let script: string

  beforeEach(() => {
    script = 'start'
    directory = mkdtempSync(join(tmpdir(), 'decree-start-'))
    port = randomInt(20_000, 32_000)
  })

  afterEach(async () => {
    if (running !== undefined && running.exitCode === null && running.signalCode === null) {
      running.kill('SIGTERM')
      await once(running, 'close')
    }
    rmSync(directory, { recursive: true, force: true, maxRetries: 10 })
  })

  function launch(...options: string[]): { readonly child: ChildProcess; readonly said: () => string } {
    const env = { ...process.env, npm_lifecycle_event: script }
    const child = spawn(process.execPath, [START, '--port', String(port), '--http', String(port + 3), ...options], {
      cwd: directory,
      env,
    })
    running = child
    let said = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data: Buffer) => (said += String(data)))
    return { child, said: () => said }
  }

  /** Enters each program at the prompt, followed by an empty line. Returns all output once the process exits. */
  async function type(programs: readonly string[], ...options: string[]): Promise<string> {
    const { child, said } = launch(...options)
    const ended = once(child, 'close')
    for (const program of programs) child.stdin?.write(`${program}\n\n`)
    child.stdin?.end()
    expect((await ended)[0]).toBe(0)
    return said()
  }

  const results = (said: string) => [...said.matchAll(/^result: (.*)$/gm)].map((match) => match[1])

  it("reproduces LattiStore's examples, keeps the data across restarts, and discards it with --fresh", async () => {
    const first = await type(TRANSCRIPT.map(([program]) => program))
    expect(results(first)).toEqual(TRANSCRIPT.map(([, result]) => result))
    expect(results(await type(['get "c"; get "y";']))).toEqual(['{"c": "AAABBB", "y": "yyy"}'])
    expect(results(await type(['get "c"; get "y";'], '--fresh', '--yes'))).toEqual(['{}'])
  }, 60_000)

  it('keeps a working prompt after a token is added, through restarts of a node and of the cluster', async () => {
    const { child, said } = launch()
    await waitFor('the prompt', () => said().includes('Type a program'))
    await administer(`127.0.0.1:${port}`).tokens.add({ name: 'ops', admin: true }, { timeoutMs: 30_000 })
    child.stdin?.end('put "a" 1;\n\n.kill 1\nget "a";\n\n.start 1\nget "a";\n\n')
    await once(child, 'close')
    expect(results(said())).toEqual(['{}', '{"a": 1}', '{"a": 1}'])
    expect(results(await type(['get "a";']))).toEqual(['{"a": 1}'])
  }, 120_000)

  it('prints the URL of the HTTP API', async () => {
    const { said } = launch('--memory')
    const url = await waitFor('the address', () => /HTTP API: (http:\/\/\S+)/.exec(said())?.[1])
    const put = await fetch(`${url}/v1/kv/k`, {
      method: 'PUT',
      body: '"v"',
      headers: { 'content-type': 'application/json' },
    })
    expect(put.status).toBe(201)
  })

  it('keeps the logs of earlier runs', async () => {
    await type([])
    await type([])
    const log = readFileSync(join(directory, `data/127.0.0.1-${port}.log`), 'utf8')
    expect(log.match(/ starting /g)).toHaveLength(2)
    expect(log.match(/ stopped/g)).toHaveLength(2)
  })

  it('uses no disk with --memory', async () => {
    expect(results(await type(['put "a" "1";', 'get "a";'], '--memory'))).toEqual(['{}', '{"a": "1"}'])
    expect(() => readFileSync(join(directory, 'data'))).toThrow(/ENOENT/)
  })

  it('with --memory, replaces a killed node and refuses to kill a majority', async () => {
    const kills = ['.kill 4', '.start 2', '.kill 2', '.kill 2', '.kill 3', '.start 2', '.kill 3']
    const said = await type(['put "a" 1;', ...kills, 'get "a";'], '--memory')
    expect(said).toMatch(
      /from 1 to 3.*already running.*killed node 2.*not running.*destroy.*started node 2.*killed node 3/s,
    )
    expect(results(said)).toEqual(['{}', '{"a": 1}'])
  })

  it('leaves no nodes running when it is killed', async () => {
    const { child, said } = launch('--memory')
    await waitFor('the prompt', () => said().includes('> '))
    const addresses = /at (.+?), (.+?), (.+?),/.exec(said())?.slice(1) ?? []
    expect(addresses).toHaveLength(3)
    await Promise.all(addresses.map((address) => statusOf(address)))
    child.kill('SIGKILL')
    await once(child, 'close')
    for (const address of addresses) {
      await waitFor(`${address} to exit`, () =>
        statusOf(address).then(
          () => false,
          () => true,
        ),
      )
    }
  })

  it.each([
    ['start', '`npm start -- --port N`'],
    ['npx', '`decree-start --port N`'],
  ])('reports an address that is in use, and suggests a fix (%s)', async (by, what) => {
    script = by
    const other = createServer().listen(port, '127.0.0.1')
    await once(other, 'listening')
    const { child, said } = launch()
    const [status] = await once(child, 'close')
    other.close()
    expect(status).toBe(1)
    expect(said()).toContain(`Another process is using 127.0.0.1:${port}; choose another port.`)
    expect(said()).toContain(what)
  })
})
