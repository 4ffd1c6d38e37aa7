import type { Caller } from '../../node/access/index.ts'
import type { Config } from '../../node/core/index.ts'
import { Random } from '../support/random.ts'
import { EventLog } from './event-log.ts'
import { History } from './history.ts'
import { Machine, type MachineOptions } from './machine.ts'
import { SimNetwork } from './network.ts'
import { Schedule } from './schedule.ts'
import { Truth, type TruthBounds } from './truth.ts'
import { Witness } from './witness.ts'

/** The simulated environment of a run: machines, network, scheduler and checkers. Clients and faults act on it. */
export class World {
  readonly schedule = new Schedule()
  readonly truth: Truth
  readonly witness = new Witness()
  readonly history: History
  readonly log: EventLog
  readonly network: SimNetwork
  readonly machines: Machine[]
  /** The addresses of the initial machines. */
  readonly addresses: readonly string[]
  /**
   * The access token that clients use, or undefined if this run does not require tokens. The clients in `tenants.ts`
   * use their own tokens instead.
   */
  caller: Caller | undefined = undefined
  /** Whether the workloads have written their initial data. */
  isSetUp = false
  /** Whether faults are still being injected. */
  isStorm = true
  /** Whether a clock has jumped by enough to expire the sessions of recent requests. */
  hasClockJumped = false
  hasHadOutage = false
  /** Whether handoff messages are dropped. */
  losesHandOvers = false
  readonly #byAddress: Map<string, Machine>
  readonly #random: Random
  readonly #newMachine: (number: number) => Machine

  constructor(
    seed: number,
    size: number,
    bounds: TruthBounds,
    options: (random: Random) => MachineOptions,
    trace: ((line: string) => void) | null,
  ) {
    const random = new Random(seed)
    this.#random = random.stream('world')
    this.truth = new Truth(
      bounds,
      () => this.sampleClocks(),
      (before, after) => this.#membersChanged(before, after),
      (what) => this.witness.record(what),
    )
    this.log = new EventLog(trace)
    this.history = new History(this.schedule, this.log)
    this.network = new SimNetwork(this.schedule, random.stream('network'))
    const drawn = random.stream('machines')
    this.#newMachine = (number) => {
      const name = `n${number}`
      return new Machine(name, this, options(drawn), random.stream(name))
    }
    this.machines = Array.from({ length: size }, (_, n) => this.#newMachine(n + 1))
    this.#byAddress = new Map(this.machines.map((machine) => [machine.address, machine]))
    this.addresses = this.machines.map(({ address }) => address)
  }

  /** Whether no machine but the `absent` ones needs a rebuild, or will need one. */
  isSoundWithout(absent: readonly Machine[]): boolean {
    return this.machines.every(
      (machine) => machine.isRemoved || absent.includes(machine) || !machine.damage.isEndangered,
    )
  }

  /** Adds a machine whose node joins the cluster. */
  addMachine(): Machine {
    const machine = this.#newMachine(this.machines.length + 1)
    machine.joins = true
    this.machines.push(machine)
    this.#byAddress.set(machine.address, machine)
    return machine
  }

  machine(name: string): Machine {
    const found = this.machines.find((machine) => machine.name === name)
    if (found === undefined) throw new Error(`no machine ${name}`)
    return found
  }

  /**
   * Whether this machine can safely lose its disk. The loss is safe if a majority of the members would still have their
   * data, and no other machine is damaged. Always false while a membership change is pending.
   */
  mayLoseDisk(machine: Machine): boolean {
    const { identity } = machine
    const { config, lostMembers, areMembersSettled, isFormedEverywhere } = this.truth
    if (!isFormedEverywhere || !areMembersSettled || config === null) return false
    const isChanging = this.machines.some(({ engine }) => {
      const phase = engine?.core?.state.phase
      return phase?.type === 'leading' && (phase.requested !== null || phase.ruling.change !== undefined)
    })
    if (isChanging || !this.isSoundWithout([machine])) return false
    const isMember = config.members.some(({ id }) => id === identity)
    return !isMember || lostMembers.length + 1 <= Math.floor((config.members.length - 1) / 2)
  }

  #membersChanged(before: Config, after: Config): void {
    this.note(`members: ${after.members.map(({ address }) => address).join(' ')}`)
    if (after.members.length > before.members.length) return this.witness.record('member added')
    this.witness.record('member removed')
    const left = before.members.find((member) => !after.members.includes(member))
    if (left !== undefined && this.truth.hasLostDisk(left.id)) this.witness.record('lost disk replaced')
  }

  /**
   * Reports the current clock skews to the timestamp checker. A decree's timestamp may be ahead of the true time by at
   * most the median skew.
   */
  sampleClocks(): void {
    const ahead = this.machines.map(({ clock }) => clock.recentSkewMsMax).sort((a, b) => b - a)
    const most = ahead[Math.floor(ahead.length / 2)] ?? 0
    const { clock, uptime } = this.truth.decrees
    clock.update(this.schedule.now, most, ahead[0] ?? 0)
    const { tail, tailMs } = this.network.behavior
    uptime.update(this.schedule.now, tail > 0 ? tailMs : 0)
  }

  hasMachineAt(address: string): boolean {
    return this.#byAddress.has(address)
  }

  machineAt(address: string): Machine {
    const found = this.#byAddress.get(address)
    if (found === undefined) throw new Error(`no machine at ${address}`)
    return found
  }

  /** Breaks the connections of a process that has exited. Each peer detects the disconnect with 70% probability. */
  onProcessExit(machine: Machine): void {
    for (const other of this.machines) {
      if (other === machine || this.#random.chance(0.3)) continue
      this.network.send(machine.name, other.name, () => {
        if (!machine.isRunning) other.unreachable(machine.address)
      })
    }
  }

  /**
   * Runs `check` immediately. If it throws, the error is rethrown in a separate simulator event. Use this method in
   * callbacks from a node, where the node could otherwise swallow the error.
   */
  checkSoon(check: () => void): void {
    try {
      check()
    } catch (failure) {
      this.schedule.after(0, () => {
        throw failure
      })
    }
  }

  note(what: string): void {
    this.log.add(this.schedule.now, what)
  }
}
