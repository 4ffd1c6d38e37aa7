// Runs a ledger at a constant rate while the mirror archives its old transfers, and checks that the nodes stop growing.

import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { Command, Option } from 'commander'
import { Pool } from 'pg'
import { administer } from '../../client/admin.ts'
import { connect, type Database } from '../../client/index.ts'
import { memoryOf } from '../../node/runtime/process-memory.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { closedLoop } from '../../test/harness/callers/closed-loop.ts'
import { Pacer } from '../../test/harness/callers/pacer.ts'
import { cpuTimeUs } from '../../test/harness/cpu-time.ts'
import { number, parseSeconds, wholeNumber } from '../../test/harness/option-values.ts'
import { machineLine } from '../../test/harness/page.ts'
import { Mirrors } from '../../test/mirror/mirrors.ts'
import { CLIENT, run } from '../../test/support/commands.ts'
import { PostgresServer } from '../../test/support/postgres-server.ts'
import { leaderOf } from '../../test/support/status.ts'
import { stopSignal, unlessStopped } from '../../test/support/stop-signal.ts'
import { waitFor } from '../../test/support/wait.ts'
import { drawTimeline } from '../plot.ts'
import { auditHistory, numberFrom } from './archive-audit.ts'
import {
  type Check,
  checkGrowth,
  checkRate,
  describeMirror,
  type Recording,
  type Sample,
  timelineOf,
  type Usage,
} from './archive-samples.ts'
import { LEDGER_MODULE, transferOf } from './ledger-data.ts'
import { LedgerNodes, PATIENT } from './ledger-nodes.ts'
import { WAIT_MS_MAX } from './store.ts'
import { CALLERS } from './trial.ts'

const SAMPLES_FILE = 'samples.json'
const SAMPLES_MAX = 1_080
const SAMPLE_SECONDS_MIN = 1
/** A killed process is down for this share of the run, up to the limit. */
const DOWN_SHARE = 0.03
const DOWN_SECONDS_MAX = 10
const ARCHIVER = 'archiver'

interface Options {
  readonly minutes: number
  readonly rate: number
  readonly retention: number
  readonly nodes: number
  readonly kills: boolean
  readonly postgresBin?: string
  readonly redraw?: true
}

export const archiveCommand = new Command('archive')
  .description('run a ledger whose old transfers move to PostgreSQL, and check that it stops growing; needs Linux')
  .argument('<directory>', `a new directory for the nodes' data, the logs, ${SAMPLES_FILE} and chart.svg`)
  .option('--minutes <number>', 'length of the run', number(0.5, 10_000), 90)
  .option('--rate <number>', 'transfers per second', wholeNumber(1, 1e6), 300)
  .addOption(
    new Option('--retention <time>', 'how long transfers stay in Decree').argParser(parseSeconds).default(300, '5m'),
  )
  .option('--nodes <number>', 'nodes', wholeNumber(1, 7), 3)
  .option('--no-kills', 'do not kill the leader, the archiver and PostgreSQL')
  .option('--postgres-bin <directory>', "the directory of PostgreSQL's programs (default: the newest installed)")
  .option('--redraw', "only evaluate and draw the directory's samples again")
  .action(async (directory: string, options: Options) => {
    const samplesPath = join(directory, SAMPLES_FILE)
    if (!options.redraw) return measure(directory, options)
    if (!existsSync(samplesPath)) archiveCommand.error(`${samplesPath} does not exist.`)
    await evaluate(directory, JSON.parse(readFileSync(samplesPath, 'utf8')))
  })

async function measure(directory: string, options: Options): Promise<void> {
  if (options.retention > (60 * options.minutes) / 2)
    archiveCommand.error('The run must be at least twice as long as the retention.')
  if (mkdirSync(directory, { recursive: true }) === undefined) archiveCommand.error(`${directory} already exists.`)
  const stop = stopSignal()
  await using postgres = await PostgresServer.start('shared_buffers = 512MB', undefined, options.postgresBin)
  await using nodes = new LedgerNodes(await freeAddresses(options.nodes), directory)
  await nodes.startAll()
  await administer(nodes.addresses).modules.deploy(LEDGER_MODULE)
  await using db = await connect({ servers: nodes.addresses, ...PATIENT })
  await using ledger = new ArchivedLedger(directory, options, postgres, nodes, db)
  await unlessStopped(stop, Promise.race([ledger.run(), nodes.died, ledger.mirrors.died]))
}

async function evaluate(directory: string, recording: Recording): Promise<void> {
  const { machine, seconds, rate, retentionSeconds } = recording
  writeFileSync(join(directory, 'chart.svg'), await drawTimeline(timelineOf(recording)))
  console.log(`${machine}\n${seconds / 60} minutes, keeping ${retentionSeconds} s. The trends cover the last third.\n`)
  const rateChecks = checkRate(recording)
  const verdict = rateChecks.every(({ isMet }) => isMet) ? 'sustains' : 'does not sustain'
  console.log(`The ledger ${verdict} ${rate} transfers per second while archiving.\n`)
  console.log('| measurement | check |\n|---|---|')
  printChecks([...rateChecks, ...checkGrowth(recording)])
  for (const text of describeMirror(recording)) console.log(`| ${text} | |`)
}

function printChecks(checks: readonly Check[]): void {
  for (const { text, isMet } of checks) console.log(`| ${text} | ${isMet ? 'passed' : '**failed**'} |`)
  if (checks.some(({ isMet }) => !isMet)) process.exitCode = 1
}

/** One run. It stores nothing per transfer, because a transfer's arguments follow from its number. */
class ArchivedLedger implements AsyncDisposable {
  readonly mirrors: Mirrors
  readonly #directory: string
  readonly #hasKills: boolean
  readonly #postgres: PostgresServer
  readonly #nodes: LedgerNodes
  readonly #db: Database
  readonly #sql: Pool
  readonly #recording: Recording
  readonly #disposal = new AbortController()
  /** The CPU time of each process at the previous sample, by process id. */
  readonly #cpuUs = new Map<number, number>()
  #startedMs = 0
  #acknowledged = 0

  constructor(directory: string, options: Options, postgres: PostgresServer, nodes: LedgerNodes, db: Database) {
    this.mirrors = new Mirrors(nodes.addresses, postgres)
    this.#directory = directory
    this.#hasKills = options.kills
    this.#postgres = postgres
    this.#nodes = nodes
    this.#db = db
    // The pool replaces its connection after PostgreSQL is killed.
    this.#sql = new Pool({ connectionString: postgres.url(), max: 1 }).on('error', () => undefined)
    this.#recording = {
      machine: `${machineLine()}, PostgreSQL ${postgres.query('SHOW server_version')}`,
      seconds: 60 * options.minutes,
      rate: options.rate,
      retentionSeconds: Math.round(options.retention),
      kills: [],
      samples: [],
    }
  }

  async run(): Promise<void> {
    this.#startArchiver()
    await this.mirrors.prints(ARCHIVER, 'is current')
    // The first sample must not include the CPU time of the start-up.
    for (const pid of [...this.#nodes.pids(), ...this.mirrors.pids()]) this.#takeUsage(pid)
    this.#startedMs = performance.now()
    await Promise.all([this.#transfer(), this.#sample(), this.#hasKills && this.#killEach()])
    await evaluate(this.#directory, this.#recording)
    await this.#audit()
  }

  get #seconds(): number {
    return (performance.now() - this.#startedMs) / 1_000
  }

  #pauseUntil(seconds: number): Promise<void> {
    return pause(Math.max(0, 1_000 * (seconds - this.#seconds)), undefined, this.#disposal)
  }

  #startArchiver(): void {
    const age = `${this.#recording.retentionSeconds}s`
    this.mirrors.start(ARCHIVER, 'ledger', '--archive', 'entry', '--by', 'at', '--older-than', age)
  }

  /** The library retries a call through a failover, so any error ends the run. */
  async #transfer(): Promise<void> {
    const pacer = new Pacer(this.#recording.rate)
    let next = 0
    await closedLoop(CALLERS, async () => {
      await pacer.turn()
      if (this.#disposal.signal.aborted || this.#seconds >= this.#recording.seconds) return false
      const result = await this.#db.call('ledger.transfer', transferOf(next++, false), PATIENT)
      if (result.status === 'aborted') throw new Error(`A transfer was aborted: ${result.value}`)
      this.#acknowledged += 1
      return true
    }).finally(() => pacer.stop())
  }

  /** The kills come early, so that the restarted processes have warmed up before the last third. */
  async #killEach(): Promise<void> {
    const { seconds, kills } = this.#recording
    const outage = async (name: string, kill: () => Promise<unknown>, restart: () => unknown) => {
      kills.push({ name, atSeconds: this.#seconds })
      console.error(`${this.#seconds.toFixed(0)} s: killing ${name}`)
      await kill()
      await this.#pauseUntil(this.#seconds + Math.min(DOWN_SHARE * seconds, DOWN_SECONDS_MAX))
      await restart()
    }
    await this.#pauseUntil(0.2 * seconds)
    const leader = await leaderOf(this.#nodes.addresses)
    await outage(
      'leader',
      () => this.#nodes.kill(leader),
      () => this.#nodes.start(leader),
    )
    await this.#pauseUntil(0.32 * seconds)
    await outage(
      ARCHIVER,
      () => this.mirrors.kill(ARCHIVER),
      () => this.#startArchiver(),
    )
    await this.#pauseUntil(0.44 * seconds)
    await outage(
      'PostgreSQL',
      () => this.#postgres.kill(),
      () => this.#postgres.start(),
    )
  }

  async #sample(): Promise<void> {
    const { seconds, samples } = this.#recording
    const count = Math.min(SAMPLES_MAX, Math.floor(seconds / SAMPLE_SECONDS_MIN))
    let counted = 0
    for (let n = 1; n <= count; n += 1) {
      await this.#pauseUntil((n * seconds) / count)
      const archive = await this.#readArchive().catch(() => null)
      const atSeconds = this.#seconds
      const nodes = this.#nodes.addresses.map((address) => ({
        ...this.#takeUsage(this.#nodes.pid(address)),
        fileBytes: bytesIn(this.#nodes.dataDirectory(address)),
      }))
      samples.push({
        atSeconds,
        seconds: atSeconds - (samples.at(-1)?.atSeconds ?? 0),
        transfers: this.#acknowledged - counted,
        nodes,
        mirror: this.#takeUsage(this.mirrors.pid(ARCHIVER)),
        archive,
      })
      counted = this.#acknowledged
      if (n % 60 !== 0 && n < count) continue
      const state = archive ? `${archive.live} live, lag ${archive.lagSeconds.toFixed(1)} s` : 'PostgreSQL is down'
      console.error(`${atSeconds.toFixed(0)} s: ${counted} transfers, ${state}`)
      this.#save()
    }
  }

  /** Returns the memory of a process, and its CPU time since the previous call. */
  #takeUsage(pid: number | undefined): Usage {
    if (pid === undefined) return { memoryBytes: null, cpuUs: 0 }
    const beforeUs = this.#cpuUs.get(pid) ?? 0
    const nowUs = cpuTimeUs(pid) ?? beforeUs
    this.#cpuUs.set(pid, nowUs)
    return { memoryBytes: memoryOf(pid)?.ownBytes ?? null, cpuUs: nowUs - beforeUs }
  }

  async #readArchive(): Promise<Sample['archive']> {
    const { rows } = await this.#sql.query<{ archived: number; age: number | null }>(
      'SELECT records::float8 AS archived, extract(epoch FROM now() - archived_before)::float8 AS age FROM ledger._archives',
    )
    const archived = rows[0]?.archived ?? 0
    const lagSeconds = Math.max(0, (rows[0]?.age ?? this.#seconds) - this.#recording.retentionSeconds)
    return { live: this.#acknowledged - archived, archived, lagSeconds }
  }

  async #audit(): Promise<void> {
    const revision = await this.#db.revision()
    const isCurrent = async () => (await numberFrom(this.#sql, 'SELECT revision FROM ledger._status')) >= revision
    await waitFor('the copy', () => this.#disposal.signal.aborted || isCurrent(), WAIT_MS_MAX)
    printChecks(await auditHistory(this.#sql, this.#acknowledged))
    // The audit reads the balances from the copy, so the copy must also match the store.
    const args = ['--server-ip', this.#nodes.addresses.join(), 'mirror', 'ledger', this.#postgres.url(), '--verify']
    const { status, stdout, stderr } = await run(CLIENT, args, { msMax: WAIT_MS_MAX })
    printChecks([{ text: `\`--verify\`: ${(stdout || stderr).trim().replaceAll('\n', '; ')}`, isMet: status === 0 }])
  }

  #save(): void {
    const write = (name: string, text: string) => writeFileSync(join(this.#directory, name), text)
    write(SAMPLES_FILE, JSON.stringify(this.#recording))
    write('mirror.log', this.mirrors.output(ARCHIVER))
    for (const [n, address] of this.#nodes.addresses.entries()) write(`node-${n + 1}.log`, this.#nodes.output(address))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#disposal.abort()
    await this.mirrors.stop()
    await this.#sql.end()
    this.#save()
  }
}

function bytesIn(directory: string): number {
  // A node may delete a file after the directory was listed.
  const sizeOf = (name: string) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0
  return readdirSync(directory, { recursive: true, encoding: 'utf8' }).reduce((sum, name) => sum + sizeOf(name), 0)
}
