import { setTimeout as pause } from 'node:timers/promises'
import { administer } from '../../client/admin/administer.ts'
import { connect } from '../../client/connect.ts'
import type { Database } from '../../client/database.ts'
import { DecreeError } from '../../client/errors.ts'
import { Failure } from '../sim/failure.ts'
import type { Machine } from './machine.ts'
import { Process } from './process.ts'
import { ADDRESSES, type World } from './world.ts'

const MODULE = `module shop;
key hold("hold", id: int): {customer: string, cents: int};
key user("user", id: int): {mail: string};
index byCustomer of hold(customer, id) count(customer) sum(cents);
unique index byMail of user(mail);
export program held(customer: string): int { return byCustomer(customer).sum; }`

/** Transfers, unique values, and sums of records that expire by themselves or with an owner. */
const PROGRAMS = [
  'put $"account/{$a}" (get $"account/{$a}" ?? 0) - $cents; put $"account/{$b}" (get $"account/{$b}" ?? 0) + $cents;',
  'put key("user", $a) {mail: $"{$b}@example.org"};',
  'delete key("user", $a);',
  'put key("hold", $a) {customer: $"c{$b % 2}", cents: $cents} ttl $ms;',
  'put $"login/{$a}" $cents ttl $ms; put key("hold", 10 + $a) {customer: "c0", cents: $cents} ttl $"login/{$a}";',
  'delete $"login/{$a}";',
]
const LIFETIMES_MS = [700, 5_000, 20_000, 90_000, 1_800_000, 86_400_000]

/** Writes through one connection, and checks that the connection never returns to a replaced cluster. */
export class Application {
  /** The mean time between two calls. */
  intervalMs = 300
  readonly #world: World
  #process: Process
  #db: Database | undefined
  #isWriting = false
  #call: Promise<void> = Promise.resolve()
  #calls = 0
  /** The positions in `World.machines` of the clusters that have answered the connection. */
  readonly #used = new Set<number>()

  constructor(world: World) {
    this.#world = world
    this.#process = new Process('application', world)
  }

  deploy(): Promise<unknown> {
    return this.#process.run(() => administer({ servers: ADDRESSES }).modules.deploy(MODULE))
  }

  /** Kills the application, which loses its connection. */
  restart(): void {
    this.#process.kill()
    this.#process = new Process('application', this.#world)
    this.#db = undefined
    this.#isWriting = false
    this.#call = Promise.resolve()
    this.#used.clear()
  }

  /** Whether the machine's cluster has answered the connection. */
  knows(machine: Machine): boolean {
    return this.#used.has(this.#world.machines.indexOf(machine))
  }

  resume(): void {
    if (this.#isWriting) return
    this.#isWriting = true
    this.#call = this.#call.then(() => this.#process.run(() => this.#write()))
  }

  /** Waits for the call in progress, and keeps the connection. */
  async suspend(): Promise<void> {
    this.#isWriting = false
    await this.#call
  }

  /** Makes one call. Returns whether it was answered. */
  call(): Promise<boolean> {
    return this.#process.run(() => this.#callOnce())
  }

  async #write(): Promise<void> {
    while (this.#isWriting) {
      await this.#callOnce().catch((error: unknown) => this.#world.fail(error))
      await pause(this.#world.random.between(0, 2 * this.intervalMs))
    }
  }

  async #callOnce(): Promise<boolean> {
    const { random, machines, histories } = this.#world
    const key = `call/${this.#calls % 3}`
    const call = ++this.#calls
    const program = `${random.pick(PROGRAMS)} put $key $call;`
    const all = {
      key,
      call,
      a: random.below(6),
      b: random.below(6),
      cents: random.below(50),
      ms: random.pick(LIFETIMES_MS),
    }
    const parameters = Object.fromEntries(
      Object.entries(all).filter(([name]) => new RegExp(`\\$${name}\\b`).test(program)),
    )
    try {
      this.#db ??= await connect(ADDRESSES)
      const result = await this.#db.run(program, parameters, { timeoutMs: 2_000 })
      const revision = result.status === 'committed' ? result.revision : 0
      // A response can arrive after a rollback has abandoned its history.
      const cluster = histories.findLast((history) =>
        history.at(Number(revision))?.entries.get(key)?.text.includes(` r${revision} `),
      )?.cluster
      const used = machines.findIndex(({ history }) => history.cluster === cluster)
      const newest = Math.max(...this.#used)
      if (used < newest)
        throw new Failure('client', `a connection has returned from cluster ${newest} to cluster ${used}`)
      this.#used.add(used)
      return true
    } catch (error) {
      const expected = ['duplicate', 'timeout', 'unreachable', 'overloaded', 'session_expired', 'settled']
      if (error instanceof DecreeError && expected.includes(error.code)) return error.code === 'duplicate'
      throw error
    }
  }
}
