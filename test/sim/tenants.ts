import { type Caller, callerWith } from '../../node/access/index.ts'
import type { Request, Response } from '../../node/exec/index.ts'
import type { Random } from '../support/random.ts'
import { TENANT_PREFIX } from './access-truth.ts'
import { Failure } from './failure.ts'
import { Operator } from './operator.ts'
import type { World } from './world.ts'

const NAME = 'c tenants'

/** The requests that a tenant can send. `allowed` lists the token states that permit each request. */
const REQUESTS = [
  { allowed: ['valid'], text: (own: string) => `put "${own}" $who;` },
  { allowed: ['valid', 'reader'], text: (own: string) => `return scan "${own}";` },
  { allowed: ['valid', 'reader'], text: () => 'for key in [] { put key 1; } return "nothing written";' },
  { allowed: [], text: (_: string, other: string) => `put "${other}" $who;` },
  { allowed: [], text: (_: string, other: string) => `for key in ["${other}"] { put key $who; }` },
  { allowed: [], text: (own: string, other: string) => `put "${own}" $who; get "${other}";` },
  { allowed: [], text: () => `return scan "${TENANT_PREFIX}";` },
] as const

/**
 * The state of a tenant's token. `reader` means that the token is read-only. `asked` means that the operator has asked
 * to restrict or revoke the token, and the outcome is not yet known.
 */
type State = 'valid' | 'reader' | 'asked' | 'revoked'

interface Tenant {
  readonly name: string
  readonly caller: Caller
  state: State
  /** The latest write that the tenant knows to be committed. */
  written: { readonly request: TenantRequest; readonly revision: number } | null
}

type TenantRequest = Omit<Request, 'deadlineMs'>

/**
 * Simulates an operator and several tenants. The operator adds, restricts and revokes the tenants' tokens. Each tenant
 * tries to access both its own keys and other tenants' keys, and keeps trying after it loses access. Tenants also
 * resend requests that were already executed. `AccessTruth` checks the writes, and this class checks the responses.
 */
export class Tenants {
  readonly #world: World
  readonly #random: Random
  readonly #operator: Operator
  readonly #tenants: Tenant[] = []
  readonly #mayResend: boolean
  readonly #suspends: boolean
  #isStorm = true
  #requests = 0

  /**
   * `mayRepeat` lets tenants resend requests. Disable it if clock skew could make the cluster forget a result early,
   * because the resent request would then run twice.
   */
  constructor(world: World, random: Random, mayRepeat: boolean, suspends: boolean) {
    this.#suspends = suspends
    this.#world = world
    this.#random = random
    this.#operator = new Operator(world, random)
    this.#mayResend = mayRepeat
  }

  begin(): void {
    this.#operator.secure(() => {
      this.#addTenant()
      this.#sendNextRequest()
    })
  }

  /** Stops creating tokens and sending requests. */
  calm(): void {
    this.#isStorm = false
  }

  /**
   * Adds a tenant, and revokes its token after a while. Sometimes the token is made read-only first. After the
   * revocation, this method schedules itself again to add the next tenant.
   */
  #addTenant(): void {
    if (!this.#isStorm) return
    const name = `t${this.#tenants.length + 1}`
    const tenant: Tenant = { name, caller: callerWith(`the secret of ${name}`), state: 'asked', written: null }
    const keys = [keyOf(name)]
    this.#tenants.push(tenant)
    const token = { name, hash: tenant.caller.hash, read: keys, write: keys, isAdmin: false, expiresMs: null }
    const revoke = (then: () => void): void => {
      this.#world.schedule.after(this.#random.between(50, 1_500), () => {
        tenant.state = 'asked'
        this.#operator.changeTokens({ type: 'revoke', name }, then)
      })
    }
    const end = (): void => {
      tenant.state = 'revoked'
      this.#world.schedule.after(this.#random.between(0, 200), () => this.#addTenant())
    }
    const narrow = (): void => {
      this.#operator.changeTokens({ type: 'add', token: { ...token, write: [] } }, () => {
        tenant.state = 'reader'
        revoke(end)
      })
    }
    const update = (): void => {
      tenant.state = 'asked'
      const rights = { read: keys, write: [], isAdmin: false }
      this.#operator.changeTokens({ type: 'update', name, rights, expected: token }, () => {
        this.#world.witness.record('rights of a token updated')
        tenant.state = 'reader'
        revoke(end)
      })
    }
    // A request can be delayed past the resumption, so only `AccessTruth` can judge it.
    const suspend = (): void => {
      tenant.state = 'asked'
      const resume = () => this.#operator.changeTokens({ type: 'validity', name, suspended: false }, () => revoke(end))
      this.#operator.changeTokens({ type: 'validity', name, suspended: true }, () => {
        this.#world.witness.record('token suspended')
        this.#world.schedule.after(this.#random.between(500, 2_000), resume)
      })
    }
    this.#operator.changeTokens({ type: 'add', token }, () => {
      tenant.state = 'valid'
      if (this.#suspends && this.#tenants.length % 2 === 1)
        this.#world.schedule.after(this.#random.between(50, 500), suspend)
      else if (this.#tenants.length % 3 === 1) this.#world.schedule.after(this.#random.between(50, 1_500), update)
      else revoke(this.#random.chance(0.5) ? narrow : end)
    })
  }

  #sendNextRequest(): void {
    if (!this.#isStorm) return
    this.#world.schedule.after(this.#random.between(5, 100), () => this.#sendNextRequest())
    const tenant = this.#random.pick(this.#tenants)
    if (tenant === undefined) return
    const { state, written } = tenant
    if (state === 'reader' && written !== null && this.#mayResend && this.#random.chance(0.5)) {
      return this.#send(written.request, (response) => this.#checkResentWrite(tenant, written.revision, response))
    }
    const { allowed, text: textFor } = this.#random.pick(REQUESTS)
    const text = textFor(keyOf(tenant.name), keyOf('nobody'))
    this.#requests += 1
    const isDryRun = this.#requests % 4 === 0
    // `AccessTruth` rejects a value that is not the hash of the writer's token.
    const who = isDryRun ? 'a dry run' : tenant.caller.hash
    const request: TenantRequest = {
      session: `x${tenant.name} ${this.#requests}`,
      number: 1,
      acked: 1,
      caller: tenant.caller,
      kind: {
        type: 'program',
        text,
        parameters: new Map(text.includes('$who') ? [['who', who]] : []),
        ...(isDryRun && { isDryRun }),
      },
    }
    this.#send(request, (response) => {
      if (response.type === 'committed' && text.startsWith('put')) {
        if (isDryRun) this.#world.witness.record('dry run listed a write')
        else tenant.written = { request, revision: response.revision }
      }
      this.#check(tenant, state, allowed, text, response)
    })
  }

  #send(request: TenantRequest, check: (response: Response) => void): void {
    const machine = this.#random.pick(this.#world.machines)
    const responded = (response: Response): void => this.#world.checkSoon(() => check(response))
    const deliver = (): void => machine.submit({ ...request, deadlineMs: 0 }, 1_000, responded, () => undefined)
    this.#world.network.send(NAME, machine.name, deliver, this.#mayResend)
  }

  /**
   * Checks the response to a resent write. The original write committed, but the tenant has since lost write access.
   */
  #checkResentWrite(tenant: Tenant, revision: number, response: Response): void {
    if (response.type === 'committed' && response.revision === revision) {
      return this.#world.witness.record('recorded result of a token that may not write any more')
    }
    const isRejected = response.type === 'failed' && response.code === 'not_allowed'
    if (response.type !== 'committed' && !(isRejected && tenant.state === 'reader')) return
    fail(tenant, `wrote at revision ${revision}, but resending the request returned ${JSON.stringify(response.type)}`)
  }

  /**
   * Checks that the cluster enforced the token's permissions. `before` is the token's state when the request was sent,
   * and `allowed` lists the states that permit the request. If the request raced with a change to the token, a denial
   * is also acceptable.
   */
  #check(tenant: Tenant, before: State, allowed: readonly State[], text: string, response: Response): void {
    const isRejected = response.type === 'failed' && response.code === 'not_allowed'
    const isAllowed = allowed.includes(before === 'asked' ? 'valid' : before)
    const { witness } = this.#world
    if (response.type === 'committed' && !isAllowed) fail(tenant, `ran a forbidden program: ${text}`)
    if (before === 'reader' && tenant.state === 'reader' && text.includes('put')) {
      witness.record('program without the right to write')
    }
    if (!isRejected) return
    if (isAllowed && before !== 'asked' && tenant.state === before)
      fail(tenant, `was denied a permitted program: ${text}`)
    if (before === 'revoked') witness.record('program rejected with a revoked token')
    if (before === 'valid' && tenant.state === 'valid') witness.record('program rejected for lack of permission')
  }
}

function keyOf(tenant: string): string {
  return `${TENANT_PREFIX}${tenant}/key`
}

function fail({ name }: Tenant, what: string): never {
  throw new Failure('access', `the token of ${name} ${what}`)
}
