import { Lru } from '../../../lang/index.ts'
import { isOfKind } from '../../codec/session-name.ts'
import type { Request } from '../requests.ts'

/** The cost units of one quantum. Receiving and answering a request takes about as long as a program of this cost. */
const QUANTUM_COST = 250
/** A request of more quanta takes about a millisecond or longer, which delays other callers noticeably. */
export const CHEAP_QUANTA_MAX = 20
/** The memory for the estimates. An entry counts as its key's length plus `ENTRY_BYTES`. */
const BYTES_MAX = 2 * 1024 * 1024
const ENTRY_BYTES = 400

/** Converts cost units to quanta, the unit of scheduling. Most requests cost one quantum. */
export function quantaFor(cost: number): number {
  return Math.max(1, Math.floor(cost / QUANTUM_COST))
}

export function isCostly(quanta: number): boolean {
  return quanta > CHEAP_QUANTA_MAX
}

export function tokenOf({ caller }: Request): string {
  return caller?.hash ?? ''
}

/**
 * Predicts a request's cost from earlier requests with the same token and program. Cost units are used instead of time,
 * because a pause of the process would be charged to whichever request was running.
 */
export class RequestCosts {
  /** The moving means that exceed one quantum, by program and token. A combined key would have to be hashed for each request. */
  readonly #means = new Lru<Map<string, number>>(BYTES_MAX)
  /**
   * A client that puts values into its program's text never repeats a text. For each session whose latest unknown text was
   * costly, `quanta` is the lower of the last two costs.
   */
  readonly #unknown = new Lru<{ quanta: number; last: number }>(BYTES_MAX)

  expectedQuanta(request: Request): number {
    if (this.#means.size === 0) return 1
    const known = this.#means.get(programOf(request))?.get(tokenOf(request))
    if (known !== undefined || request.kind.type !== 'program' || this.#unknown.size === 0) return known ?? 1
    return this.#unknown.get(senderOf(request))?.quanta ?? 1
  }

  record(request: Request, quanta: number): void {
    if (quanta === 1 && this.#means.size === 0) return
    const program = programOf(request)
    const token = tokenOf(request)
    const means = this.#means.get(program)
    const mean = means?.get(token)
    const next = mean === undefined ? quanta : Math.floor((3 * mean + quanta) / 4)
    if (next === 1) means?.delete(token)
    else if (means !== undefined) means.set(token, next)
    else this.#means.add(program, new Map([[token, next]]), ENTRY_BYTES + program.length)
    if (mean !== undefined) return
    if (request.kind.type !== 'program' || (quanta === 1 && this.#unknown.size === 0)) return
    const sender = senderOf(request)
    const last = this.#unknown.get(sender)?.last ?? 1
    this.#unknown.delete(sender)
    if (quanta > 1) this.#unknown.add(sender, { quanta: Math.min(last, quanta), last: quanta }, ENTRY_BYTES)
  }
}

/** Requests with an id each have a new session, so they count as one sender. */
function senderOf(request: Request): string {
  return isOfKind('execute', request.session) ? tokenOf(request) : request.session
}

function programOf({ kind }: Request): string {
  return kind.type === 'call' ? kind.name : kind.type === 'program' ? kind.text : kind.type
}
