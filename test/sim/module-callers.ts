import { hash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { Value } from '../../lang/index.ts'
import { callerWith, Tokens } from '../../node/access/index.ts'
import { type Request, type Response, sessionOfClaim, withScopedSession } from '../../node/exec/index.ts'
import { claimedSession, ID_REUSED } from '../../node/exec/requests.ts'
import { deploymentOf } from '../../node/exec/testing/stored-module.ts'
import type { StoredModule } from '../../proto/gen/decree/v1/store.ts'
import { LEVEL, PREVIOUS_RELEASE } from '../../proto/wire/features.ts'
import { packModule } from '../../proto/wire/packed-module.ts'
import type { Random } from '../support/random.ts'
import { Failure } from './failure.ts'
import { CALL_PREFIX, isTyped, LATE_VERSION, type ModuleTruth, mayCall, type Rules } from './module-truth.ts'
import { ADMIN, leaderIn, Operator } from './operator.ts'
import type { World } from './world.ts'

/**
 * A string that the test program puts into its error message. The caller must never see it, because errors from stored
 * programs are redacted.
 */
const SECRET = 'secret'

const VERSIONS = [
  moduleOf('writes-1', true),
  moduleOf('writes-typed', true),
  packModule(moduleOf('reads-packed', false)),
  moduleOf('reads-typed', false),
  // These two versions are nested so deeply that they cannot be parsed on the main thread.
  moduleOf('writes-nested', true, 13),
  moduleOf('reads-nested', false, 13),
]

const GRANTS = [['app.run'], ['app.run'], ['app.*'], ['app.*'], ['other.*'], []]
const SERVICE = callerWith('the secret of the service')

/** Error codes that affect only one attempt, so a retry may succeed. `internal` means that the parser thread died. */
const TRANSIENT = ['overloaded', 'timeout', 'internal']

interface ModuleCall {
  readonly id: string
  readonly request: Request
  readonly isReadOnly: boolean
  /**
   * The last confirmed state of the module and the access tokens when the call began. The call must not see an older
   * state.
   */
  readonly confirmed: Rules
}

/**
 * Simulates two users of a module:
 * - An operator repeatedly deploys and removes the module, and replaces an access token.
 * - An application uses that token to call the module. The application also resends calls to random nodes, even after
 *   receiving a response.
 *
 * This class checks the responses, and `ModuleTruth` checks what the calls write.
 */
export class ModuleCallers {
  readonly #world: World
  readonly #random: Random
  readonly #staging: Random
  readonly #operator: Operator
  readonly #truth: ModuleTruth
  readonly #mayResend: boolean
  readonly #calls: ModuleCall[] = []
  #confirmed: Rules
  #revocations = 0
  #deployments = 0

  /**
   * `mayRepeat` allows calls to be resent. Pass false if clock skew could make the cluster forget a call's result too
   * early, because the resent call would then run twice.
   */
  constructor(world: World, random: Random, mayRepeat: boolean) {
    this.#world = world
    this.#random = random
    this.#staging = random.stream('staging')
    this.#operator = new Operator(world, random)
    this.#truth = world.truth.decrees.modules
    this.#mayResend = mayRepeat
    this.#confirmed = this.#truth.current
  }

  /** Starts the simulated operator and application. Both run until fault injection stops. */
  begin(): void {
    this.#operator.secure(() =>
      this.#grant(() => {
        this.#change()
        this.#call()
      }),
    )
  }

  #grant(done: () => void): void {
    const rights = { read: [], write: [], call: this.#random.pick(GRANTS), isAdmin: false }
    const token = { name: 'service', hash: SERVICE.hash, ...rights, expiresMs: null }
    this.#operator.changeTokens({ type: 'add', token }, done)
  }

  #change(): void {
    if (!this.#world.isStorm) return
    const next = (): void => {
      this.#confirmed = this.#truth.current
      this.#deployLate()
      this.#world.schedule.after(this.#random.between(0, 300), () => this.#change())
    }
    const choice = this.#random.fraction()
    if (choice < 0.65) this.#deploy(next)
    else if (choice < 0.8) this.#operator.manageModules({ type: 'remove', name: 'app' }, next)
    else this.#replaceToken(next)
  }

  /** Deploys a version, and delivers a copy of the request after later changes. `Decrees` fails if it runs twice. */
  #deploy(done: () => void): void {
    const { machines, schedule, truth, witness } = this.#world
    const requestId = this.#mayResend ? ++this.#deployments : undefined
    const request = { ...requestOf(this.#random.pick(VERSIONS)), requestId }
    const repeat = (): void => {
      for (const machine of machines) {
        machine.manageModules(request, ADMIN, (response) => {
          if (response.type === 'committed' && response.revision < this.#truth.current.revision)
            witness.record('late copy of a deployment got its recorded result')
        })
      }
    }
    const send = (ifPrepared: boolean): void =>
      this.#operator.manageModules({ ...request, ifPrepared }, (response) => {
        if (response.type === 'committed' && isDeepStrictEqual(response.value, [])) {
          witness.record('deployment waited for its programs')
          // The operator eventually loses patience.
          return void schedule.after(30, () => send(this.#staging.chance(0.8)))
        }
        // A deployment that has changed nothing has no record.
        if (truth.decrees.resultOf(`xadmin ${requestId}`, 1)) schedule.after(400, repeat)
        done()
      })
    send(this.#staging.chance(0.3))
  }

  /** Revokes the token and adds it again, and then delivers a late copy of the revocation. */
  #replaceToken(done: () => void): void {
    const request = { type: 'revoke', name: 'service', requestId: ++this.#revocations } as const
    const repeat = (): void => {
      for (const machine of this.#world.machines) {
        machine.changeTokens(request, ADMIN, (response) => {
          if (response.type !== 'committed') return
          const ids = Tokens.decode(response.value).requestIds.filter((id) => id === request.requestId)
          if (ids.length <= 1) return this.#world.witness.record('late revocation ignored')
          // The executor would catch an exception from this callback.
          this.#world.schedule.after(0, () => {
            throw new Failure('modules', 'a revocation was applied twice')
          })
        })
      }
      done()
    }
    this.#operator.changeTokens(request, () => this.#grant(repeat))
  }

  /** After a rollback, delivers a deployment that was prepared when the restored version was first deployed. */
  #deployLate(): void {
    const { version, revision } = this.#truth.restored ?? {}
    if (!version) return
    const conditions = { expectedHash: hash('sha256', version, 'hex'), unchangedSince: revision }
    for (const machine of this.#world.machines) {
      machine.manageModules(
        { type: 'deploy', module: moduleOf(LATE_VERSION, false), ...conditions },
        ADMIN,
        (response) => {
          if (response.type === 'failed' && response.code === 'invalid_argument')
            this.#world.witness.record('late deployment rejected after a rollback')
        },
      )
    }
  }

  #call(): void {
    if (!this.#world.isStorm) return
    this.#world.schedule.after(this.#random.between(2, 50), () => this.#call())
    const isCopy = this.#mayResend && this.#calls.length > 0 && this.#random.chance(0.4)
    this.#send(isCopy ? this.#random.pick(this.#calls.slice(-10)) : this.#newCall())
  }

  #newCall(): ModuleCall {
    const id = String(this.#calls.length)
    const isReadOnly = this.#random.chance(0.3)
    const parameters = new Map<string, Value>([
      ['id', id],
      ['who', SERVICE.hash],
      ['fails', this.#random.chance(0.1)],
    ])
    const kind = {
      type: 'call',
      name: 'app.run',
      module: 'app',
      mode: isReadOnly ? 'readonly' : 'write',
      parameters,
    } as const
    // Of every four calls, two compete for one request id.
    const number = this.#calls.length
    const claim =
      this.#mayResend && !isReadOnly && number % 4 < 2 ? { id: `id ${number >> 2}`, fingerprint: id } : undefined
    const request = {
      session: claim ? claimedSession(claim) : `xcall ${id}`,
      claim,
      number: 1,
      acked: 1,
      deadlineMs: 0,
      caller: SERVICE,
      kind,
    }
    const call = { id, request, isReadOnly, confirmed: this.#confirmed }
    this.#calls.push(call)
    return call
  }

  #send(call: ModuleCall, machine = this.#random.pick(this.#world.machines), mayFollow = this.#mayResend): void {
    const world = this.#world
    const hadWritten = this.#truth.hasWritten(call.id)
    const responded = (response: Response): void => {
      const leader = leaderIn(response, world)
      if (leader !== undefined && mayFollow) this.#send(call, leader, false)
      world.checkSoon(() => this.#check(call, hadWritten, response))
    }
    const deliver = (): void => machine.submit(call.request, 1_000, responded, () => undefined)
    world.network.send('c service', machine.name, deliver, this.#mayResend)
  }

  /**
   * Checks a response. `hadWritten` is true if the call had already committed its write before this attempt was sent.
   */
  #check(call: ModuleCall, hadWritten: boolean, response: Response): void {
    const { claim } = call.request
    const isReused = isDeepStrictEqual(response, ID_REUSED)
    if (claim !== undefined && (isReused || response.type === 'committed')) {
      const first = this.#world.truth.decrees.resultOf(sessionOfClaim(claim, SERVICE), 1)
      if (first?.type !== 'committed' || isReused === (first.value === call.id))
        fail(call, 'contradicts the chosen claim of its id')
      if (isReused) return this.#world.witness.record('request id reused')
    }
    if (response.type === 'committed') {
      const ran = String(response.value)
      if (call.isReadOnly && ran.startsWith('writes')) fail(call, 'is read-only and ran a program that writes')
      this.#truth.checkRun(response.revision, ran, SERVICE.hash)
      this.#checkRecord(call, response)
      this.#witness(call, hadWritten, ran)
    }
    if (response.type !== 'failed' || TRANSIENT.includes(response.code)) return
    const { code, message, outcome } = response
    if (message.includes(SECRET)) fail(call, `leaked data in an error: ${message}`)
    if (hadWritten && outcome === 'none') fail(call, `was committed, but a retry failed with ${code}`)
    if (!this.#truth.since(call.confirmed).some((rules) => mayFail(call, code, rules))) {
      fail(call, `failed without a reason: ${code}: ${message}`)
    }
    // Check that the cluster recorded this failure, so that a retry would get the same response. Skip `not_allowed`
    // failures, which are not always recorded.
    if (code !== 'not_allowed') this.#checkRecord(call, response)
    if (message.includes('logged')) this.#world.witness.record('failure of a stored program redacted')
  }

  #checkRecord(call: ModuleCall, response: Response): void {
    if (call.isReadOnly) return
    const recorded = this.#world.truth.decrees.resultOf(withScopedSession(call.request).session, 1)
    if (!isDeepStrictEqual(recorded, response)) fail(call, 'received a result that differs from the recorded one')
  }

  #witness({ isReadOnly }: ModuleCall, hadWritten: boolean, ran: string): void {
    const { witness } = this.#world
    const { current } = this.#truth
    if (isReadOnly) witness.record('read-only call by name')
    if (ran.endsWith('nested')) witness.record("stored program from the parser's thread")
    if (isTyped(ran)) witness.record('stored program with a named type')
    if (ran.endsWith('packed')) witness.record('stored program from a packed module')
    if (!hadWritten) return
    if (current.version === null) witness.record('call retried after its module was removed')
    if (current.version?.startsWith('reads')) witness.record('call retried after its program became read-only')
    if (!mayCall(current, SERVICE.hash)) witness.record('call retried after its grant was revoked')
  }
}

/** Whether the call is allowed to fail with `code`, given the module version and tokens in `rules`. */
function mayFail({ isReadOnly, request: { kind } }: ModuleCall, code: string, rules: Rules): boolean {
  if (!mayCall(rules, SERVICE.hash)) return code === 'not_allowed'
  if (rules.version === null) return code === 'unknown_program'
  if (isReadOnly && rules.version.startsWith('writes')) return code === 'protocol_error'
  return kind.type === 'call' && kind.parameters.get('fails') === true
}

function requestOf(module: StoredModule) {
  // A typed module asks for the latest level, as new syntax would, so that the leader must wait for the members' reports.
  return {
    type: 'deploy',
    ...deploymentOf(module, [], isTyped(module.source) ? LEVEL : PREVIOUS_RELEASE.level),
  } as const
}

function moduleOf(version: string, canWrite: boolean, nesting = 0): StoredModule {
  const [types, result] = isTyped(version) ? [`type V = "${version}" | ""; `, ': V'] : ['', '']
  const text = `module app; ${types}export program run(id: string, who: string, fails: bool)${result} {
if fails { return int("${SECRET}"); }
${canWrite ? `put ("${CALL_PREFIX}" + id) "${version} " + who;` : ''}
return ${'('.repeat(nesting)}"${version}"${')'.repeat(nesting)}; }`
  // The module must fit into one batch, and some simulations use tiny batches. The `source` field is never compiled, so
  // we save space by filling it with a short placeholder.
  const programs = [{ name: 'run', canWrite, text }]
  return { name: 'app', hash: '', deployedMs: 0, programs, source: version, description: version, indexes: [] }
}

function fail({ id }: ModuleCall, what: string): never {
  throw new Failure('modules', `call ${id} ${what}`)
}
