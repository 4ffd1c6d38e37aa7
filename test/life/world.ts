import { createHash } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { Schedule } from '../sim/schedule.ts'
import { Random } from '../support/random.ts'
import type { Machine } from './machine.ts'
import type { History } from './model.ts'
import { realSetImmediate } from './platform.ts'
import { type Environment, leaveProcess, Process } from './process.ts'
import type { Witness } from './witnesses.ts'

export const ADDRESSES = ['10.0.0.1:50051', '10.0.0.2:50051', '10.0.0.3:50051']

/** The state of one run. */
export class World implements Environment {
  readonly schedule = new Schedule()
  /** Draws the delays and ids of the processes. `choices` draws the operator's actions. */
  readonly random: Random
  readonly choices: Random
  readonly startMs = Date.parse('2027-01-04T12:00:00Z')
  readonly histories: History[] = []
  /** Each cluster's machine, oldest first. */
  readonly machines: Machine[] = []
  readonly witnesses = new Set<Witness>()
  readonly backups: string
  /** Receives copies of the finished files, and never loses one. */
  readonly bucket: string
  /** Whether any machine has had a wrong clock. */
  hadWrongClock = false
  /** Whether a replaced cluster has returned. */
  hadRivalCluster = false
  /** Whether a restore has passed over the current cluster. The directory cannot tell it from a test. */
  hadSiblingCluster = false
  readonly #root: string
  readonly #print: ((line: string) => void) | undefined
  readonly #hash = createHash('sha256')
  /** The errors that the nodes' clocks have had, and until when. */
  readonly #clockErrors: { readonly machine: Machine; readonly ms: number; untilMs: number }[] = []
  #paths = 0
  #outcome: { readonly error: unknown } | 'passed' | undefined

  constructor(seed: number, root: string, print?: (line: string) => void) {
    this.random = new Random(seed).stream('processes')
    this.choices = new Random(seed).stream('choices')
    this.#root = root
    this.#print = print
    this.backups = this.newPath('backups')
    this.bucket = this.newPath('bucket')
    for (const path of [this.backups, this.bucket]) mkdirSync(path)
  }

  get trueMs(): number {
    return this.startMs + this.schedule.now
  }

  /** The machine of the cluster that the applications should use. */
  get current(): Machine {
    return this.machines.at(-1)!
  }

  /** The hash of the log. It is the same in every run of a seed. */
  get hash(): string {
    return this.#hash.copy().digest('hex').slice(0, 16)
  }

  newPath(name: string): string {
    return join(this.#root, `${name}-${++this.#paths}`)
  }

  addHistory(history: History): History {
    this.histories.push(history)
    return history
  }

  setClock(machine: Machine, aheadMs: number): void {
    this.log(`  the clock is ${aheadMs} ms ahead`)
    this.hadWrongClock = true
    machine.clockAheadMs = aheadMs
    for (const error of this.#clockErrors)
      if (error.machine === machine) error.untilMs = Math.min(error.untilMs, this.trueMs)
    this.#clockErrors.push({ machine, ms: aheadMs, untilMs: Number.POSITIVE_INFINITY })
  }

  /** Returns how far the nodes' clocks have been ahead and behind since `trueMs`. A node notices a step within a second. */
  clockErrorsSince(trueMs: number): { fastMs: number; slowMs: number } {
    const errors = this.#clockErrors.filter(({ untilMs }) => untilMs > trueMs - 1_000).map(({ ms }) => ms)
    return { fastMs: Math.max(0, ...errors), slowMs: -Math.min(0, ...errors) }
  }

  log(text: string): void {
    const line = `${new Date(this.trueMs).toISOString().slice(8, -1)} ${text.replaceAll(`${this.#root}/`, '')}`
    this.#hash.update(line)
    this.#print?.(line)
  }

  /** Ends the run with an error. */
  fail(error: unknown): void {
    this.#outcome ??= { error }
  }

  /** Runs `act` in a new process, and all events until it returns. Throws the first failure. */
  async simulate(act: () => Promise<void>): Promise<void> {
    const { schedule } = this
    const passed = () => {
      this.#outcome ??= 'passed'
    }
    new Process('operator', this).after(0, () => act().then(passed, (error: unknown) => this.fail(error)))
    while (this.#outcome === undefined) {
      const { count } = schedule
      await schedule.run(Number.MAX_VALUE, () => schedule.count > count)
      // Streams alternate between promises and `nextTick`, which only a turn of the real event loop exhausts.
      await new Promise((resolve) => realSetImmediate(resolve))
      leaveProcess()
      if (schedule.count === count) this.fail(new Error('all processes are waiting for each other'))
    }
    if (this.#outcome !== 'passed') throw this.#outcome.error
  }
}
