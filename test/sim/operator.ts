import { callerWith } from '../../node/access/index.ts'
import type { Response, TokenRequest } from '../../node/exec/index.ts'
import type { ModuleRequest } from '../../proto/wire/modules.ts'
import type { Random } from '../support/random.ts'
import { Failure } from './failure.ts'
import type { Machine } from './machine.ts'
import type { World } from './world.ts'

/** The admin token, shared by the operator and all other simulated clients. */
export const ADMIN = callerWith('the secret of the operator')

/** How long the operator waits for a response before retrying on another node, in ms. */
const TIMEOUT_MS = 400

/** Receives the final response, and the machine that sent it. */
type Done = (response: Response, machine: Machine) => void

/**
 * A simulated operator who changes tokens, modules and indexes. Each method retries until its request succeeds, and then calls
 * `done`.
 */
export class Operator {
  readonly #world: World
  readonly #random: Random

  constructor(world: World, random: Random) {
    this.#world = world
    this.#random = random
  }

  /** Adds the first token, `ADMIN`. */
  secure(done: () => void): void {
    const token = { name: 'operator', hash: ADMIN.hash, read: [], write: [], isAdmin: true, expiresMs: null }
    this.changeTokens({ type: 'add', token }, done)
  }

  changeTokens(request: TokenRequest, done: () => void): void {
    this.#retryUntilDone((machine, respond) => machine.changeTokens(request, ADMIN, respond), done)
  }

  manageModules(request: ModuleRequest, done: Done): void {
    this.#retryUntilDone((machine, respond) => machine.manageModules(request, ADMIN, respond), done)
  }

  #retryUntilDone(send: (machine: Machine, respond: (response: Response) => void) => void, done: Done): void {
    const { world, random } = { world: this.#world, random: this.#random }
    let turn = 0
    const attempt = (machine = random.pick(world.machines)): void => {
      turn += 1
      const mine = turn
      const again = (ms: number, next?: Machine): void => {
        world.schedule.after(ms, () => {
          if (mine === turn) attempt(next)
        })
      }
      send(machine, (response) => {
        if (mine !== turn) return
        if (isDone(response)) {
          turn += 1
          return done(response, machine)
        }
        again(random.between(1, 30), leaderIn(response, world))
      })
      again(TIMEOUT_MS)
    }
    attempt()
  }
}

/** The machine to which a response redirects, if any. */
export function leaderIn(response: Response, world: World): Machine | undefined {
  const address = response.type === 'redirect' ? response.leader?.address : undefined
  return address !== undefined && world.hasMachineAt(address) ? world.machineAt(address) : undefined
}

function isDone(response: Response): boolean {
  if (response.type === 'committed') return true
  if (response.type !== 'failed' || response.code === 'overloaded') return false
  // A retried revocation fails this way if an earlier attempt has already removed the token.
  if (response.message.startsWith('there is no token')) return true
  // A late copy of an earlier request can remove an index during its build.
  if (response.message.includes('has removed the index')) return true
  throw new Failure('access', `the operator's request was rejected: ${response.message}`)
}
