import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text as readAll } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { WORKLOADS } from '../test/harness/callers/workloads.ts'
import { etcdVersion } from '../test/harness/systems/etcd.ts'
import { waitFor } from '../test/support/wait.ts'
import type { Report } from './report.ts'

const BENCH = fileURLToPath(new URL('../dist/bench/main.js', import.meta.url))
const HAS_ETCD = etcdVersion() !== null

let directory = ''
let data = ''

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-bench-test-'))
  data = join(directory, 'data')
  mkdirSync(data)
})

afterEach(() => rmSync(directory, { recursive: true, force: true }))

function start(args: readonly string[], env: NodeJS.ProcessEnv = process.env) {
  const child = spawn(process.execPath, [BENCH, ...args], { env, stdio: ['ignore', 'pipe', 'pipe'] })
  const ended = Promise.all([once(child, 'exit'), readAll(child.stdout), readAll(child.stderr)])
  return { child, ended: ended.then(([[status], out, err]) => ({ status, out, err })) }
}

const SHORT = ['--rounds', '1', '--warm-up', '0.2', '--seconds', '1', '--keys', '150']

describe('npm run bench', { timeout: 120_000 }, () => {
  test('prints a table, writes it as Markdown, SVG and JSON, and removes its data', async () => {
    const output = join(directory, 'results')
    const args = [...SHORT, '--callers', '1,8', '--rounds', '2', '--data-dir', data, '--output', `${output}.md`]
    const { status, out, err } = await start(args).ended
    expect({ status, err }).toEqual({ status: 0, err: expect.stringMatching(/^round 2: decree, rmw, 8 callers: \d/m) })
    const [machine, workload, , heads, one, eight] = out.split('\n')
    expect(machine).toMatch(/^\d+ cores .* GiB of memory, .* Node \d+\.\d+\.\d+, Decree \d+\.\d+\.\d+(-dev)?$/)
    expect(workload).toMatch(/150 keys of 100 bytes/)
    const columns = 'system,workload,callers,transactions/s,min to max,p50 ms,p99 ms,p99.9 ms,client µs'
    const more = 'servers µs,all µs,slots/s,batch,steal %,load'
    expect(heads?.trim().split(/ {2,}/)).toEqual(`${columns},${more}`.split(','))
    for (const row of [one, eight]) expect(row?.trim().split(/ {2,}/)).toHaveLength(15)
    expect(readFileSync(`${output}.md`, 'utf8')).toMatch(
      /^- Machine: .*\n- Workload: .*\n- Command: `npm run bench -- --rounds 1 .*`\n\n\| system \|.*!\[.*\]\(results\.svg\)/s,
    )
    expect(readFileSync(`${output}.svg`, 'utf8')).toMatch(/^<svg .*<\/svg>$/s)
    const { figures }: Report = JSON.parse(readFileSync(`${output}.json`, 'utf8'))
    expect(figures.map(({ callers, rounds }) => [callers, rounds])).toEqual([
      [1, 2],
      [8, 2],
    ])
    expect(readdirSync(data)).toEqual([])
  })

  test('runs every workload from several processes, and prints JSON with --json', async () => {
    const args = ['all', ...SHORT, '--callers', '5', '--load-processes', '2', '--data-dir', data, '--json']
    const { status, out } = await start(args).ended
    expect(status).toBe(0)
    const { figures }: Report = JSON.parse(out)
    expect(figures.map(({ workload }) => workload)).toEqual(WORKLOADS)
    for (const row of figures) {
      expect(row).toMatchObject({ contestant: 'decree', callers: 5, rounds: 1 })
      expect(row.transactionsPerSecond.median).toBeGreaterThan(0)
      expect(row.p50Ms.median).toBeLessThanOrEqual(row.p99Ms.median)
      // Reads do not use Paxos slots, so they have no batch size.
      if (row.workload === 'read') expect(row.batch).toBeNull()
      else expect(row.batch?.median).toBeGreaterThan(0)
    }
  })

  test('fails when CPU time per transaction exceeds the baseline, and names the row', async () => {
    const before = join(directory, 'before.json')
    const cost = (workload: string, median: number) => ({
      contestant: 'decree',
      workload,
      callers: 4,
      processorUs: { median },
    })
    writeFileSync(before, JSON.stringify({ figures: [cost('rmw', 0.001), cost('read', 1_000_000)] }))
    const args = ['rmw,read', ...SHORT, '--callers', '4', '--against', before, '--data-dir', data]
    const { status, out } = await start(args).ended
    expect(status).toBe(1)
    expect(out).toMatch(/^CPU cost increased by more than 10 %: rmw, 4 callers: [\d.]+ µs, was 0\.0/m)
    expect(out).toMatch(/^read, 4 callers: [\d.]+ µs, was 1000000\.0 \(-\d+ %\)\.$/m)
    expect(out).not.toMatch(/^CPU cost increased.* read/m)
  })

  test('reports which comparison systems are not installed, and continues without them', async () => {
    const args = [...SHORT, '--callers', '2', '--compare', 'etcd,redis', '--data-dir', data]
    const { status, out } = await start(args, { ...process.env, PATH: directory }).ended
    expect(status).toBe(0)
    expect(out).toMatch(/^decree +rmw +2 /m)
    expect(out).toMatch(/^etcd is not installed \(Debian: apt-get install etcd-server\)\.$/m)
    expect(out).toMatch(/^Redis is not installed \(Debian: apt-get install redis-server\)\.$/m)
  })

  test('light measures new nodes, and then warm nodes beside etcd', async () => {
    const args = ['light', ...SHORT, '--seconds', '0.5', '--compare', 'etcd', '--json', '--data-dir', data]
    const { status, out } = await start(args).ended
    const measured = (JSON.parse(out) as Report).figures.map(({ contestant }) => contestant)
    expect(status).toBe(0)
    expect(measured).toEqual(['decree, first 3 s', 'decree', ...(HAS_ETCD ? ['etcd (light)'] : [])])
  })

  test.each([
    ['etcd', ['etcd (light)']],
    ['etcd,etcd-clients', ['etcd (light)', 'decree by etcd (light)', 'etcd3', 'decree by etcd3']],
  ])('--compare %s runs each of %j once', async (peers, names) => {
    const args = [...SHORT, '--callers', '2', '--compare', peers, '--data-dir', data]
    const { status, err } = await start(args).ended
    const measured = [...err.matchAll(/^round 1: (.*), rmw, /gm)].map(([, name]) => name)
    expect({ status, measured }).toEqual({ status: 0, measured: ['decree', ...(HAS_ETCD ? names : [])] })
  })

  test('compares documents with strings and etcd, including server CPU time', async () => {
    const args = ['documents', ...SHORT, '--rows', '500', '--callers', '4', '--compare', 'strings,reads,etcd']
    const { status, out } = await start([...args, '--data-dir', data, '--json']).ended
    expect(status).toBe(0)
    const { workload, ratios, notes }: Report = JSON.parse(out)
    expect(workload).toMatch(/150 documents of 500 rows, 25\d{3} bytes as JSON/)
    expect(notes.join()).not.toContain('Calls that failed')
    const comparedWith = (name: string) => ratios.filter((row) => row.with === name).map((row) => row.workload)
    expect(comparedWith('decree + strings')).toEqual(['read', 'put', 'update'])
    expect(comparedWith('decree + reads')).toEqual(['update'])
    expect(comparedWith('etcd (light)')).toEqual(HAS_ETCD ? ['read', 'put', 'update'] : [])
    for (const { serversUs } of ratios) expect(serversUs?.median).toBeGreaterThan(0)
  })

  test('--soak prints a row for each period, then a verdict', async () => {
    const args = [...SHORT, '--callers', '8', '--soak', '3s', '--data-dir', data]
    const { status, out } = await start(args).ended
    const rows = out.split('\n').filter((line) => /^ *\d\.\d {2}/.test(line))
    expect(rows).toHaveLength(10)
    // A three-second soak test is noisy, so it may report memory growth or a slowdown. Tolerate those reports, but not
    // failed calls.
    expect(status).toBe(/has grown|p99 was/.test(out) ? 1 : 0)
    expect(out).not.toContain('Calls failed')
    expect(readdirSync(data)).toEqual([])
  })

  test('--overload prints a row for each period, the call outcomes and a verdict', async () => {
    const args = ['--overload', '--callers', '8', '--keys', '100', '--warm-up', '0.3', '--seconds', '1']
    const { status, out } = await start([...args, '--data-dir', directory]).ended
    expect(out.split('\n').filter((line) => /^ *\d\.\d {2}/.test(line))).toHaveLength(10)
    expect(out).toMatch(
      /^160 callers, whose calls time out after 1000 ms: \d+ calls\/s were answered, \d+ % of the peak/m,
    )
    expect(out).toMatch(/^No call failed\.$|^Calls that failed with \w+: \d+\.$/m)
    expect(out).toMatch(/^Each load process kept a lock/m)
    const isBad = /^Less than 80 %|^Calls failed with an unknown outcome|^The leader changed|has grown/m.test(out)
    expect(status).toBe(isBad ? 1 : 0)
  })

  test('runs jobs through a queue', async () => {
    const { status, out } = await start(['--queue', '500', '--callers', '8', '--data-dir', data]).ended
    expect(out).toMatch(/^ *500 +\d+ +\d+\.\d\d /m)
    expect(status).toBe(0)
    expect(readdirSync(data)).toEqual([])
  })

  test('compares the ways to call a program', async () => {
    const { status, out } = await start(['modules', ...SHORT, '--callers', '4', '--data-dir', data]).ended
    expect(out).toMatch(/^generated code +[1-9]/m)
    expect(out).toMatch(/^100 modules, call by name +[1-9]/m)
    expect(status).toBe(0)
  })

  test('compares the example ledger with a minimal transfer', async () => {
    const { status, out } = await start(['ledger', ...SHORT, '--keys', '20', '--callers', '4', '--data-dir', data])
      .ended
    expect(out).toMatch(/^example, fee and conversion +[1-9]/m)
    expect(status).toBe(0)
  })

  test('measures watchers', async () => {
    const args = [...SHORT, '--callers', '4', '--watchers', '5', '--watch-connections', '2', '--data-dir', data]
    const { status, out } = await start(['watch', ...args], { ...process.env, PATH: directory }).ended
    expect({ status, failed: out.includes('Calls that failed') }).toEqual({ status: 0, failed: false })
    for (const watchers of [1, 5]) expect(out).toMatch(new RegExp(`^decree +${watchers} +\\d+ +[1-9]\\d* `, 'm'))
    expect(out).toMatch(/^ +10000 +1 +\d+\.\d +\d+\.\d +[1-9]\d*$/m)
    expect(out).toMatch(/^ +10000 +1000 +\d+\.\d +\d+\.\d +[1-9]\d*$/m)
    expect(out).toMatch(/^etcd is not installed/m)
    expect(readdirSync(data)).toEqual([])
  })

  test('measures idle nodes and the first runs of programs', async () => {
    const { status, out } = await start(['idle', ...SHORT, '--data-dir', data, '--json']).ended
    expect(status).toBe(0)
    const [rests = [], programs = []] = (JSON.parse(out) as Report).tables.map(({ rows }) => rows)
    expect(rests.map(([name]) => name)).toEqual(HAS_ETCD ? ['decree', 'etcd'] : ['decree'])
    for (const row of rests) {
      const [, [mean] = [], shares = [], resident = [], own = []] = row.map((cell) => cell.split(' / ').map(Number))
      expect(mean).toBeCloseTo(shares.reduce((sum, share) => sum + share) / 3, 1)
      expect(own.map((mebibytes, n) => mebibytes > 0 && mebibytes < (resident[n] ?? 0))).toEqual([true, true, true])
    }
    // Even idle nodes exchange heartbeats.
    expect(Number(rests[0]?.[1])).toBeGreaterThan(0)
    const sizes = programs.map(([name, tokens]) => `${name} ${Math.round(Number(tokens) / 100) * 100}`)
    expect(sizes).toEqual(
      ['import', 'table', 'rules'].flatMap((name) => [`${name} 100`, `${name} 1000`, `${name} 8000`]),
    )
    // The largest program is slower on its first run, because only that run has to parse it.
    const [, , firstMs, , secondMs] = programs.at(-1) ?? []
    expect(Number(firstMs)).toBeGreaterThan(Number(secondMs))
    expect(readdirSync(data)).toEqual([])
  })

  test('removes its data when interrupted', async () => {
    const { child, ended } = start([...SHORT, '--callers', '1,2', '--data-dir', data])
    let said = ''
    child.stderr.on('data', (chunk) => {
      said += chunk
    })
    await waitFor('the second run', () => said.includes('1 callers:'))
    expect(readdirSync(data)).toHaveLength(1)
    child.kill('SIGINT')
    const { status, err } = await ended
    expect({ status, failed: err.includes('failed') }).toEqual({ status: 130, failed: false })
    expect(readdirSync(data)).toEqual([])
  })

  test.each([
    [['--callers', '0'], /'--callers <list>' argument '0' is invalid\. use a whole number from 1 to 4096\.$/],
    [['--seconds', 'long'], /'--seconds <seconds>' argument 'long' is invalid/],
    [['--fast'], /unknown option '--fast'/],
    [['more'], /^There is no workload "more"; choose from rmw, put, .*, or all\.$/],
    [['--compare', 'etcd,mongo'], /argument 'etcd,mongo' is invalid\. choose from etcd, etcd-go, redis, postgres, /],
    [['--compare', 'redis', '--keys', '100'], /^With --compare, --keys must be at least twice the callers: 512\.$/],
    [['--soak', '10'], /use a time such as 90s or 10m/],
    [['--soak', '9s', '--compare', 'etcd'], /^--compare and --soak cannot be used together\.$/],
    [['--soak', '9s', '--queue', '10'], /^--soak and --queue cannot be used together\.$/],
    [['--watchers', '5'], /^--watchers can only be used with watch\.$/],
    [['watch', '--compare', 'redis'], /^watch can be compared with etcd only\.$/],
    [['idle', '--compare', 'etcd-clients'], /^idle can be compared with etcd only\.$/],
    [['rmw', '--rows', '50'], /^There is no workload "rmw"; choose from read, put, update, or all\.$/],
    [['--compare', 'strings'], /^--compare strings requires --rows\.$/],
    [['documents', '--value-bytes', '200'], /^--value-bytes does not apply to documents\.$/],
    [['http', '--rows', '50'], /^--rows and http cannot be used together\.$/],
    [['watch', '--overload'], /^watch and --overload cannot be used together\.$/],
    [['--overload', '--soak', '9s'], /^--soak and --overload cannot be used together\.$/],
    [['--overload', 'rmw', 'put'], /^--overload takes one workload\.$/],
    [['--against', '/absent.json'], /'--against <file>' argument '.*' is invalid\. it cannot be used: ENOENT/],
  ])('rejects %j with a one-line error', async (args, message) => {
    const { status, out, err } = await start(args).ended
    expect({ status, out }).toEqual({ status: 2, out: '' })
    expect(err.trim()).toMatch(message)
    expect(err.trim()).not.toContain('\n')
  })

  test('lists its options in --help', async () => {
    const { status, out } = await start(['--help']).ended
    expect(status).toBe(0)
    for (const option of [
      '-- idle',
      '--quick',
      '--callers',
      '--compare',
      '--soak',
      '--overload',
      '--against',
      '--queue',
      '-- outages',
      '--output',
    ]) {
      expect(out).toContain(option)
    }
  })

  test('rejects a data directory that does not exist', async () => {
    const { status, err } = await start([...SHORT, '--data-dir', join(directory, 'absent')]).ended
    expect(status).toBe(2)
    expect(err.trim()).toMatch(/--data-dir <path>' argument '.*' is invalid\. it cannot be used: ENOENT/)
  })
})
