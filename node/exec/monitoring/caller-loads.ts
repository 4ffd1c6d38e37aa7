import { Lru, type Program } from '../../../lang/index.ts'
import type { CallerLoad, LoadStatus } from '../../../proto/gen/decree/v1/store.ts'
import { TOKEN_SUBJECT } from '../../../proto/wire/error-codes.ts'
import {
  type Caller,
  type ClientCertificate,
  type ClientObserver,
  idOfToken,
  isValid,
  type Tokens,
} from '../../access/index.ts'
import type { LoadObserver } from '../host.ts'
import type { Request, Response } from '../requests.ts'
import { CredentialLog, isExpiring, problemOf } from './credentials.ts'
import { OverloadPeriod } from './overload-period.ts'
import { OTHER_LABEL } from './program-failures.ts'
import { reportedText } from './program-loads.ts'

/**
 * These bound the size of the status, and the number of metric labels. An `Lru` keeps at least half as many, which is more
 * tokens than a cluster can store.
 */
const TOKENS_MAX = 2_000
const OTHERS_MAX = 500
/** Rejections count as recent unless they are followed by a longer gap. */
const REJECTION_GAP_MS = 300_000
/** About twice the number of programs in the largest module. */
const PROGRAMS_MAX = 2_000
const TICK_MS = 1_000
/** Each tick multiplies the recent costs by this factor, so they cover about the last ten seconds. */
const DECAY = 0.9
/** A program's lead decays faster, so that a single expensive call soon stops being the main program. */
const LEAD_DECAY = 0.3
/** The expiry of a token that has been unused for this long needs no warning. A daily job still counts as a user. */
const UNUSED_MS = 2 * 86_400_000
const CHECK_CREDENTIALS_MS = 10_000

interface Host {
  tokens(): Tokens | null
  warn(fields: object, message: string): void
  /** A monotonic clock. */
  readonly nowMs: () => number
  readonly wallClockMs: () => number
}

type Counts = Pick<CallerLoad, 'calls' | 'cost' | 'failed' | 'rejected'>

interface Tally extends Counts, Pick<CallerLoad, 'id' | 'kind' | 'name' | 'rejectedRecently'> {
  /** The totals to which this tally also adds. */
  shared?: Counts
  /** Empty unless the kind is `token`. */
  readonly hash: string
  certificate?: ClientCertificate
  recentCost: number
  /** A weighted majority vote: if one program causes most of the recent cost, it is this one. Null for range reads. */
  program: Program | null | undefined
  programLead: number
  usedAtMs: number
  calledAtMs: number | undefined
  rejectedAtMs: number | undefined
}

/** Counts each caller's calls, costs and failures on one server, for `top`, `doctor`, the metrics and the log. */
export class CallerLoads implements LoadObserver, ClientObserver {
  /**
   * The totals of each deployed program, and under `OTHER_LABEL` of those beyond the limit. The metrics need these,
   * because `ProgramLoads` evicts its counters.
   */
  readonly programs = new Map<string, { calls: number; cost: number }>()
  /** The totals of all callers without a token, and with an unknown one. They do not fall when a tally is evicted. */
  readonly shared = { none: noCounts(), unknown: noCounts() }
  listClients: ClientObserver['listClients'] = () => []
  readonly #host: Host
  /** By hash. They are separate, so that a crowd of addresses cannot displace them. */
  readonly #tokens = new Lru<Tally>(TOKENS_MAX)
  readonly #others = new Lru<Tally>(OTHERS_MAX)
  readonly #overload: OverloadPeriod
  readonly #credentialLog: CredentialLog
  #lastId = 0
  #tickedAtMs: number
  #checkedAtMs: number

  constructor(host: Host) {
    this.#host = host
    this.#tickedAtMs = this.#host.nowMs()
    this.#checkedAtMs = this.#tickedAtMs
    this.#overload = new OverloadPeriod(() => this.#findHeaviest(), host.warn)
    this.#credentialLog = new CredentialLog(host.warn)
  }

  charge({ caller, kind }: Request, cost: number, program?: Program): void {
    const tally = this.#tallyOf(caller)
    const ran = program ?? null
    count(tally, 'cost', cost)
    tally.recentCost += cost
    tally.programLead += tally.program !== undefined && tally.program?.shapeKey === ran?.shapeKey ? cost : -cost
    if (tally.programLead < 0) {
      tally.program = ran
      tally.programLead = -tally.programLead
    }
    if (kind.type !== 'call') return
    const label = this.programs.size < PROGRAMS_MAX || this.programs.has(kind.name) ? kind.name : OTHER_LABEL
    const totals = this.programs.get(label)
    if (totals !== undefined) totals.cost += cost
    else this.programs.set(label, { calls: 0, cost })
  }

  overloaded(count: number): void {
    if (count > 0) this.#overload.add(count, this.#host.nowMs())
  }

  responded({ caller, kind }: Request, response: Response): void {
    if (response.type === 'redirect') return
    const tally = this.#tallyOf(caller)
    count(tally, 'calls', 1)
    tally.calledAtMs = this.#tickedAtMs
    const totals = kind.type === 'call' ? (this.programs.get(kind.name) ?? this.programs.get(OTHER_LABEL)) : undefined
    if (totals !== undefined) totals.calls += 1
    if (response.type !== 'failed') return
    if (response.code === 'not_allowed' && response.subject === TOKEN_SUBJECT) this.#reject(tally)
    else count(tally, 'failed', 1)
  }

  rejected(caller: Caller): void {
    this.#reject(this.#tallyOf(caller))
  }

  rejectedCertificate(certificate: ClientCertificate): void {
    this.#reject(this.#tallyOfCertificate(certificate))
  }

  isShutOut(caller: Caller): boolean {
    if (caller.hash === '') return false
    const token = this.#host.tokens()?.of(caller)
    // The tally keeps the token's name, by which a later revocation is recognized.
    const tally = this.#tallyOf(caller)
    return token === undefined ? this.#isRevoked(tally) : !isValid(token, this.#host.wallClockMs)
  }

  /** Call this at least once per second. */
  tick(): void {
    const nowMs = this.#host.nowMs()
    if (nowMs - this.#tickedAtMs < TICK_MS) return
    this.#tickedAtMs = nowMs
    this.#overload.tick(nowMs)
    for (const tally of this.#all) {
      tally.recentCost = Math.floor(tally.recentCost * DECAY)
      tally.programLead *= LEAD_DECAY
    }
    if (nowMs - this.#checkedAtMs < CHECK_CREDENTIALS_MS) return
    this.#checkedAtMs = nowMs
    this.#credentialLog.check(this.#list(), nowMs, this.#host.wallClockMs())
  }

  get status(): Pick<LoadStatus, 'callers' | 'overload'> {
    return { callers: this.#list().map(([, load]) => load), overload: this.#overload.status(this.#host.nowMs()) }
  }

  #reject(tally: Tally): void {
    const nowMs = this.#host.nowMs()
    if (nowMs - (tally.rejectedAtMs ?? nowMs) > REJECTION_GAP_MS) tally.rejectedRecently = 0
    count(tally, 'rejected', 1)
    tally.rejectedRecently += 1
    tally.rejectedAtMs = nowMs
  }

  get #all(): Tally[] {
    return [...this.#tokens.values(), ...this.#others.values()]
  }

  /** Call this for a token that is not in the list. A node that is damaged or still copying data has no list. */
  #isRevoked({ name }: Tally): boolean {
    return name !== '' && (this.#host.tokens()?.all.length ?? 0) > 0
  }

  /** All unknown tokens share one tally, so that they cannot displace the other callers. */
  #tallyOf(caller: Caller | undefined): Tally {
    if (caller === undefined || caller.hash === '') {
      const address = caller?.address ?? ''
      return this.#use(address) ?? Object.assign(this.#add(address, 'address', address), { shared: this.shared.none })
    }
    const { hash } = caller
    const known = this.#use(hash, this.#tokens)
    if (known !== undefined) return known
    const token = this.#host.tokens()?.of(caller)
    if (token !== undefined) return this.#add(hash, 'token', token.name, hash)
    return (
      this.#use('unknown token') ??
      Object.assign(this.#add('unknown token', 'token', ''), { shared: this.shared.unknown })
    )
  }

  #tallyOfCertificate(certificate: ClientCertificate): Tally {
    const key = `certificate ${certificate.expiresMs} ${certificate.name}`
    return this.#use(key) ?? Object.assign(this.#add(key, 'certificate', certificate.name), { certificate })
  }

  #use(key: string, among = this.#others): Tally | undefined {
    const tally = among.get(key)
    if (tally !== undefined) tally.usedAtMs = this.#tickedAtMs
    return tally
  }

  #add(key: string, kind: string, name: string, hash = ''): Tally {
    const counts = { ...noCounts(), recentCost: 0, programLead: 0 }
    const times = { usedAtMs: this.#tickedAtMs, calledAtMs: undefined, rejectedAtMs: undefined }
    const tally = { id: ++this.#lastId, kind, name, hash, program: undefined, rejectedRecently: 0, ...counts, ...times }
    const among = hash === '' ? this.#others : this.#tokens
    among.add(key, tally, 1)
    return tally
  }

  #list(): (readonly [Tally, CallerLoad])[] {
    const connections = new Map<Tally, number>()
    for (const { callers, certificate } of this.listClients()) {
      const tallies = new Set(callers.map((caller) => this.#tallyOf(caller)))
      if (certificate && isExpiring(certificate, this.#host.wallClockMs()))
        tallies.add(this.#tallyOfCertificate(certificate))
      for (const tally of tallies) connections.set(tally, (connections.get(tally) ?? 0) + 1)
    }
    return this.#all.map((tally) => [tally, this.#describe(tally, connections.get(tally))])
  }

  #describe(tally: Tally, connections = 0): CallerLoad {
    const { id, kind, name, hash, calls, cost, failed, rejected, program, calledAtMs, rejectedAtMs } = tally
    const token = this.#host.tokens()?.of({ hash })
    const credential = tally.certificate ?? token
    const isUsed = token ? this.#host.nowMs() - tally.usedAtMs < UNUSED_MS : connections > 0
    let problem = ''
    if (kind === 'address') problem = rejected > 0 ? 'missing' : ''
    else if (credential === undefined)
      problem = this.#isRevoked(tally) ? 'revoked' : rejected > 0 && name === '' ? 'unknown' : ''
    else problem = problemOf(credential, isUsed, this.#host.wallClockMs())
    return {
      ...{ id, kind, name, calls, cost, failed, rejected, connections, problem },
      rejectedRecently: tally.rejectedRecently,
      label: hash && idOfToken({ hash }),
      program: program ? reportedText(program) : program === null ? '(range reads)' : '',
      expiresMs: credential?.expiresMs ?? undefined,
      calledAgoMs: calledAtMs === undefined ? undefined : this.#host.nowMs() - calledAtMs,
      rejectedAgoMs: rejectedAtMs === undefined ? undefined : this.#host.nowMs() - rejectedAtMs,
    }
  }

  #findHeaviest() {
    const all = this.#all
    const total = all.reduce((sum, { recentCost }) => sum + recentCost, 0)
    const [heaviest] = all.sort((a, b) => b.recentCost - a.recentCost)
    if (heaviest === undefined || total === 0) return undefined
    return {
      heaviest: this.#describe(heaviest),
      share: heaviest.recentCost / total,
      programName: heaviest.program?.name,
    }
  }
}

function noCounts(): Counts {
  return { calls: 0, cost: 0, failed: 0, rejected: 0 }
}

function count(tally: Tally, field: keyof Counts, amount: number): void {
  tally[field] += amount
  if (tally.shared !== undefined) tally.shared[field] += amount
}
