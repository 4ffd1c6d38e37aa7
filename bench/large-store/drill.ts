// Backs up, repairs and restores a copy of a large ledger while it takes transfers.

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { cp } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { crc32 } from 'node:zlib'
import { Command } from 'commander'
import { connect, type Database } from '../../client/index.ts'
import { number, wholeNumber } from '../../test/harness/option-values.ts'
import { leaderOf, statusOf } from '../../test/support/status.ts'
import { waitFor } from '../../test/support/wait.ts'
import { mebibytes, tableBytes } from '../resource-usage.ts'
import { ClientCommands } from './client-commands.ts'
import { LEDGER_MODULE, transferOf } from './ledger-data.ts'
import { type Description, LedgerNodes, openLedger, PATIENT, totalOf } from './ledger-nodes.ts'
import { timed } from './phases.ts'
import { WAIT_MS_MAX } from './store.ts'
import { CALLERS, callDuring } from './trial.ts'

const TRANSFER_INDEX = 'index byAmount of entry(cents);'
/** Every transfer moves two entries of this index, including while the index is being built. */
const ACCOUNT_INDEX = 'index byBalance of account(balance);'
/** How much a backup may make a node's files grow, beyond the new data. */
const GROWTH_MAX = 0.2
/** The share of the requested rate that a step must reach. In a shorter step, a single pause would decide. */
const RATE_SHARE_MIN = 0.95
const STEADY_SECONDS_MIN = 60
const PROGRESS_FILE = 'progress.json'

interface Options {
  readonly keys: number
  readonly rate: number
  readonly quietSeconds: number
  readonly absenceSeconds: number
  readonly clientMebibytes: number
  readonly indexAccounts?: true
  readonly baseline?: string
  readonly resume?: true
}

/** What a later run needs to resume the drill. */
interface Progress {
  readonly stages: string[]
  /** The number of transfers before the latest run that made any, and the revision of each later one. */
  history: number
  revisions: number[]
}

type Transfer = ReturnType<typeof transferOf>

export const drillCommand = new Command('drill')
  .description('back up, repair and restore a copy of a ledger on three nodes; needs Linux')
  .argument('<directory>', 'where the ledger is created, or was created by an earlier run')
  .option('--keys <number>', 'keys in a new ledger', wholeNumber(3, 1e9), 10_000_000)
  .option('--rate <number>', 'transfers per second', wholeNumber(1, 1e6), 300)
  .option(
    '--quiet-seconds <number>',
    'length of the warm-up, and of the step without maintenance',
    number(1, 3_600),
    30,
  )
  .option('--absence-seconds <number>', 'how long the backup and a follower stop', number(1, 86_400), 600)
  .option('--client-mebibytes <number>', 'the memory that a client command may use', wholeNumber(1, 1e6), 512)
  .option('--index-accounts', 'deploy an index on the accounts, which is much smaller than one on the transfers')
  .option('--baseline <checkout>', 'finally compare restores of the full backup with those of another build')
  .option('--resume', 'continue an interrupted drill with the stage that it did not finish')
  .action(async (directory: string, options: Options) => {
    const ledger = await openLedger(directory, { keys: options.keys, nodes: 3 }, drillCommand)
    if (ledger.addresses.length !== 3) drillCommand.error(`The ledger in ${directory} does not have three nodes.`)
    // The files of a failed drill remain until the next one.
    const place = resolve(directory, 'drill')
    if (!options.resume) {
      rmSync(place, { recursive: true, force: true })
      for (const name of ['0', '1', '2']) await cp(join(directory, name), join(place, name), { recursive: true })
    } else if (!existsSync(join(place, PROGRESS_FILE))) drillCommand.error(`${place} contains no drill to resume.`)
    {
      await using drill = new Drill(place, ledger, options)
      await drill.run()
    }
    if (!process.exitCode) rmSync(place, { recursive: true })
  })

class Drill implements AsyncDisposable {
  readonly #place: string
  readonly #ledger: Description
  readonly #options: Options
  readonly #nodes: LedgerNodes
  readonly #commands = new ClientCommands()
  readonly #backups: string
  readonly #module: string
  readonly #progress: Progress

  constructor(place: string, ledger: Description, options: Options) {
    this.#place = place
    this.#ledger = ledger
    this.#options = options
    this.#nodes = new LedgerNodes(ledger.addresses, place)
    this.#backups = join(place, 'backups')
    this.#module = join(place, 'ledger.decree')
    this.#progress = options.resume
      ? JSON.parse(readFileSync(join(place, PROGRESS_FILE), 'utf8'))
      : { stages: [], history: 0, revisions: [] }
    mkdirSync(this.#backups, { recursive: true })
    writeFileSync(this.#module, `${LEDGER_MODULE}\n${options.indexAccounts ? ACCOUNT_INDEX : TRANSFER_INDEX}\n`)
  }

  async run(): Promise<void> {
    console.log('| step | result | memory of client commands, MiB |\n|---|---|--:|')
    const isRestored = this.#progress.stages.includes('restore')
    await this.#stage('maintenance', () => this.#maintain())
    await this.#stage('restore', async () => {
      const revision = await this.#restore('restore', this.#backups)
      await this.#step('checking the transfers and balances', () => timed(() => this.#audit(revision)))
    })
    await this.#stage('verify', async () => {
      if (isRestored) await this.#nodes.startAll()
      await this.#step('`verify`', () => timed(() => this.#client('verify', this.#module).output))
    })
    if (this.#options.baseline !== undefined) await this.#compareRestores(this.#options.baseline)
  }

  /** Runs `work` unless an earlier run has passed it. After a missed threshold, no later stage counts as passed. */
  async #stage(name: string, work: () => Promise<void>): Promise<void> {
    if (this.#progress.stages.includes(name)) return
    await work()
    if (process.exitCode) return
    this.#progress.stages.push(name)
    writeFileSync(join(this.#place, PROGRESS_FILE), JSON.stringify(this.#progress))
  }

  async #maintain(): Promise<void> {
    const nodes = this.#nodes
    const progress = this.#progress
    const { rate, quietSeconds, absenceSeconds } = this.#options
    await nodes.startAll()
    await using db = await connect({ servers: nodes.addresses, ...PATIENT })
    if (this.#options.resume) await this.#completeInterruptedTransfers(db)
    progress.history = await totalOf(db)
    progress.revisions = []
    const transfer = async (): Promise<void> => {
      const index = progress.revisions.push(Number.NaN) - 1
      const result = await db.call('ledger.transfer', this.#transferAt(progress.history + index), PATIENT)
      if (result.status === 'aborted') throw new Error(`a transfer was aborted: ${result.value}`)
      progress.revisions[index] = Number(result.revision)
    }
    const loaded = (name: string, work: () => Promise<unknown>) =>
      this.#step(name, async () => {
        const { text, seconds, calls } = await callDuring(transfer, work, rate)
        if (seconds < STEADY_SECONDS_MIN || calls >= RATE_SHARE_MIN * rate * seconds) return text
        process.exitCode = 1
        return `${text}; **the transfers did not keep up**`
      })
    const startBackup = () => this.#client('backup', '--every', '7d', '--continuous', this.#backups)
    for (const name of ['warm-up', 'no maintenance']) await loaded(name, () => pause(quietSeconds * 1_000))

    let backup = startBackup()
    const backupIsCurrent = () => Promise.race([backup.output, this.#backupIsCurrent()])
    await this.#stage('backup', async () => {
      const before = this.#bytesPerTransfer()
      await loaded('full backup', backupIsCurrent)
      const growth = Math.max(...this.#bytesPerTransfer().map((bytes, index) => bytes / (before[index] ?? 0) - 1))
      console.log(`| growth beyond the new data | ${graded(`${(100 * growth).toFixed(1)}%`, growth <= GROWTH_MAX)} | |`)
    })

    const leader = await leaderOf(nodes.addresses)
    const [absent = '', lost = ''] = nodes.addresses.filter((address) => address !== leader)
    await this.#stage('absence', async () => {
      await loaded('the backup and a follower are stopped', async () => {
        await backup.stop()
        await nodes.kill(absent, 'SIGTERM')
        await pause(absenceSeconds * 1_000)
      })
      nodes.start(absent)
      backup = startBackup()
      await loaded('both catch up', async () => {
        const [node, recording] = await Promise.all([() => this.#isCurrent(absent), backupIsCurrent].map(timed))
        console.log(`| the follower's and the backup's return | ${node} and ${recording} | |`)
      })
    })
    await this.#stage('replacement', () =>
      loaded('a node is replaced', async () => {
        await nodes.kill(lost)
        nodes.loseDisk(lost)
        nodes.start(lost)
        await waitFor('the empty node', () => statusOf(lost, false))
        await this.#client('member', 'replace', lost).output
        await this.#isCurrent(lost)
      }),
    )
    await this.#stage('index', () =>
      loaded('a new index is deployed', () => this.#client('deploy', this.#module).output),
    )
    await loaded('the backup stops', () => backupIsCurrent().then(backup.stop))
  }

  /** Concurrent transfers commit in any order, so an interruption leaves gaps among the latest numbers. */
  async #completeInterruptedTransfers(db: Database): Promise<void> {
    const total = await totalOf(db)
    // The program aborts a transfer that exists.
    for (let n = Math.max(0, total - 4 * CALLERS); n < total + CALLERS; n += 1)
      await db.call('ledger.transfer', this.#transferAt(n), PATIENT)
  }

  /** Replaces the cluster with a restored one, and returns the revision of the restored state. */
  async #restore(name: string, source: string): Promise<number> {
    const nodes = this.#nodes
    const [first = '', ...others] = nodes.addresses
    await this.#destroyCluster()
    let revision = 0
    const writeAndStart = async (): Promise<void> => {
      const { output } = this.#commands.start(['restore', source, '--directory', nodes.dataDirectory(first)])
      revision = Number(/, revision (\d+)/.exec(await output)?.[1])
      nodes.start(first, { nodeIps: [first] })
      await leaderOf([first], WAIT_MS_MAX)
      await this.#client('get', 'total').output
    }
    await this.#step(`${name}, until the first node serves`, () => timed(writeAndStart))
    for (const address of others) nodes.start(address, { options: ['--join'] })
    await this.#step('the other two join', () => timed(() => Promise.all(others.map((each) => this.#isCurrent(each)))))
    return revision
  }

  async #compareRestores(checkout: string): Promise<void> {
    const file = join(this.#backups, readdirSync(this.#backups).find((name) => name.endsWith('.gz')) ?? '')
    await this.#restore('restore of the full backup', file)
    await this.#destroyCluster()
    const { addresses } = this.#ledger
    await using nodes = new LedgerNodes(addresses, this.#place, checkout)
    const result = await timed(async () => {
      await nodes.startAll()
      const args = ['--server-ip', addresses.join(), 'restore', file]
      await this.#commands.start(args, resolve(checkout, 'dist/client/main.js')).output
    })
    console.log(`| the same with ${checkout}, into three running nodes | ${result} | |`)
  }

  async #destroyCluster(): Promise<void> {
    await this.#nodes.killAll()
    for (const address of this.#nodes.addresses) this.#nodes.loseDisk(address)
  }

  /** Checks that the store has exactly the transfers up to `revision`, and the balances that result from them. */
  async #audit(revision: number): Promise<void> {
    await using db: Database = await connect({ servers: this.#nodes.addresses, ...PATIENT })
    const expected = new Summary()
    const found = new Summary()
    const { history, revisions } = this.#progress
    for (let n = 0; n < history + revisions.length; n += 1)
      if ((revisions[n - history] ?? 0) <= revision) expected.add(this.#transferAt(n))
    for await (const { key, value } of db.scan<Omit<Transfer, 'id'>>('entry/', PATIENT))
      found.add({ ...value, id: key.slice('entry/'.length) })
    let balances = 0
    for await (const { value } of db.scan<{ balance: number }>('account/', PATIENT)) balances += value.balance
    const facts = JSON.stringify({ ...found, total: await totalOf(db), balances })
    const wanted = JSON.stringify({ ...expected, total: expected.count, balances: 0 })
    if (facts !== wanted) throw new Error(`The restored ledger has ${facts} instead of ${wanted}.`)
  }

  async #step(name: string, work: () => Promise<string>): Promise<void> {
    const result = await Promise.race([work(), this.#nodes.died])
    const bytes = this.#commands.takePeakBytes()
    const memory = bytes === 0 ? '' : graded(mebibytes(bytes), bytes <= this.#options.clientMebibytes * 2 ** 20)
    console.log(`| ${name} | ${result} | ${memory} |`)
  }

  #client(...args: string[]) {
    return this.#commands.start(['--server-ip', this.#nodes.addresses.join(), ...args])
  }

  #transferAt(n: number): Transfer {
    return transferOf(n, this.#ledger.hasOrderedIds)
  }

  #bytesPerTransfer(): number[] {
    const { history, revisions } = this.#progress
    return this.#nodes.addresses.map(
      (address) => tableBytes(this.#nodes.dataDirectory(address)) / (history + revisions.length),
    )
  }

  /** Waits until a full backup exists, and the recorded changes are at most ten seconds old. */
  async #backupIsCurrent(): Promise<void> {
    const beganMs = Date.now()
    const isCurrent = (): boolean => {
      const metrics = readFileSync(join(this.#backups, 'decree-backup.prom'), 'utf8')
      const recordedMs = 1_000 * Number(/^decree_backup_recorded_timestamp_seconds.* (\S+)$/m.exec(metrics)?.[1])
      return recordedMs > Math.max(beganMs, Date.now() - 10_000)
    }
    await waitFor('the backup', isCurrent, WAIT_MS_MAX)
  }

  /** Waits until a node is a member, and is at most a second behind the leader. */
  async #isCurrent(address: string): Promise<void> {
    const isCurrent = async (): Promise<boolean> => {
      const leader = await statusOf(await leaderOf(this.#nodes.addresses), false)
      await pause(1_000)
      const { id, complete } = await statusOf(address, false)
      return leader.members.some((member) => member.id === id) && complete >= leader.complete
    }
    await waitFor(`${address} to catch up`, isCurrent, WAIT_MS_MAX)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#commands[Symbol.asyncDispose]()
    await this.#nodes.stop()
    for (const [index, address] of this.#nodes.addresses.entries())
      writeFileSync(join(this.#place, `${index}.log`), this.#nodes.output(address))
  }
}

/** Identifies a set of transfers, whatever their order. */
class Summary {
  count = 0
  checksum = 0

  add({ id, source, target, cents }: Transfer): void {
    this.count += 1
    this.checksum = (this.checksum + crc32(`${id} ${source} ${target} ${cents}`)) % 2 ** 48
  }
}

/** Makes the benchmark exit with 1 unless the result is acceptable. */
function graded(text: string, isAcceptable: boolean): string {
  if (!isAcceptable) process.exitCode = 1
  return isAcceptable ? text : `**${text} is too much**`
}
