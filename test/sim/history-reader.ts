import { isDeepStrictEqual } from 'node:util'
import { BEING_DELETED_EXPIRY } from '../../lang/keys.ts'
import { compareKeys } from '../../lang/value-operations.ts'
import { trustedValue } from '../../node/codec/encoded-value.ts'
import { encodeFullResult, type Failure as Rejection } from '../../node/codec/result.ts'
import type { Response } from '../../node/exec/index.ts'
import type { Page } from '../../node/history/index.ts'
import { type RowsQuery, Response as WireResponse } from '../../proto/gen/decree/v1/store.ts'
import type { Random } from '../support/random.ts'
import { VISIBLE_MS_MAX } from '../workload/expiry-backlog.ts'
import { Failure } from './failure.ts'
import type { Machine } from './machine.ts'
import { textOf } from './watch-truth.ts'
import type { World } from './world.ts'

const PREFIXES = ['', '', 'm', 'mixed', 'team', 'c', 'o']
const TIMEOUT_MS = 1_000

/**
 * A client that reads pages of entries at current and past revisions from random nodes, while faults are injected. Each
 * page must match the chosen decrees exactly. A read may fail only with one of the expected error codes.
 */
export class HistoryReader {
  readonly #world: World
  readonly #random: Random
  /** The machines that have answered a read. The set is cleared when fault injection ends. */
  readonly #responded = new Set<Machine>()
  /** Whether expiry is never paused, so that no read of the current state may show a key that expired long ago. */
  readonly #checksExpiry: boolean
  #isOver = false

  constructor(world: World, random: Random, checksExpiry: boolean) {
    this.#checksExpiry = checksExpiry
    this.#world = world
    this.#random = random
  }

  begin(): void {
    if (this.#isOver) return
    const random = this.#random
    const current = this.#world.truth.watches.revision
    const back = random.below(random.pick([3, 30, 1_000]))
    const query = {
      ranges: [{ prefix: random.pick(PREFIXES), from: '', to: random.pick(['', '', 'n']) }],
      revision: random.chance(0.3) ? 0 : Math.max(0, current - back),
      limit: random.pick([0, 2, 1_000]),
      reverse: random.chance(0.3),
      keysOnly: false,
      count: random.chance(0.5),
      local: false,
    }
    this.#read(query)
    if (query.revision === 0) this.#readOnLeader({ ...query, count: false })
    if (this.#checksExpiry && query.revision === 0) this.#readExpiring()
    this.#world.schedule.after(random.between(10, 150), () => this.begin())
  }

  /**
   * Called when fault injection ends. Forgets earlier responses, so that each node must show that it still serves
   * reads.
   */
  calm(): void {
    this.#responded.clear()
  }

  hasReadFrom(machine: Machine): boolean {
    return machine.engine?.history === undefined || this.#responded.has(machine)
  }

  end(): void {
    this.#isOver = true
  }

  #read(query: RowsQuery): void {
    const { machines, truth, schedule } = this.#world
    const machine = this.#random.pick(machines)
    const revisionMin = query.revision || truth.watches.revision
    machine.readRows(query, revisionMin, TIMEOUT_MS, (result) => {
      // The node would swallow an exception thrown in this callback, so run the checks in a separate event.
      schedule.after(0, () => {
        if ('code' in result) return this.#checkRejection(result)
        this.#check(machine, query, revisionMin, result)
        this.#responded.add(machine)
        this.#continue(query, result)
      })
    })
  }

  /** Reads a few expiring keys, or prepares such a read from a history, as `submitTo` does. */
  #readExpiring(): void {
    const random = this.#random
    const prefix = `${random.pick(['lease ', 'of lease '])}${1 + random.below(9)}`
    const needsHistory = random.chance(0.5)
    const ranges = [{ prefix, from: '', to: '' }]
    const limit = needsHistory ? 0 : 1_000
    const options = { revision: 0, reverse: false, keysOnly: false, count: false, local: false }
    this.#readOnLeader({ ...options, ranges, limit, needsHistory })
  }

  /** Fails if a key that is shown at `revision`, or its owner, had expired long before `askedMs`. */
  #checkExpiry({ name }: Machine, isShown: (key: string) => boolean, revision: number, askedMs: number): void {
    const { watches } = this.#world.truth
    const state = watches.stateAfter('', watches.countUpTo(revision))
    for (const key of [...state.keys()].filter(isShown)) {
      const expiresMs = Number(state.get(key.replace(/^of /, ''))?.split(' ')[2])
      if (expiresMs > 0 && askedMs - expiresMs > VISIBLE_MS_MAX)
        throw new Failure('history', `${name} showed ${key} at revision ${revision}, long after it had expired`)
    }
  }

  /** Reads through the executor, as an ordinary scan does. Followers redirect or forward the request. */
  #readOnLeader(query: RowsQuery): void {
    const { machines, truth, schedule, caller, witness } = this.#world
    const machine = this.#random.pick(machines)
    const request = {
      session: 'r1',
      number: 1,
      acked: 0,
      deadlineMs: 0,
      caller,
      kind: { type: 'rows', query },
    } as const
    const { timeMs: askedMs, hasExpiryBacklog } = truth.decrees
    const check = (response: Response): void => {
      if (response.type !== 'committed') return
      if (query.needsHistory) {
        if (truth.watches.step(truth.watches.countUpTo(response.revision))?.isWhole === false) return
        if (hasExpiryBacklog) witness.record('history read prepared during an expiry backlog')
        return this.#checkExpiry(machine, (key) => isInRanges(query, key), response.revision, askedMs)
      }
      const { kind } = WireResponse.decode(encodeFullResult(response))
      const rows = kind?.$case === 'committed' ? kind.value.rows : undefined
      if (rows === undefined) throw new Failure('history', `${machine.name} answered a range read without rows`)
      // The read may have run in the middle of a decree that does not record its intermediate states.
      if (truth.watches.step(truth.watches.countUpTo(rows.revision))?.isWhole === false) return
      const entries = rows.entries.map(
        ({ key, value, owner, ...rest }) =>
          [key, { ...rest, value: value ? trustedValue(value) : null, owner: owner || key }] as const,
      )
      this.#check(machine, query, response.revision, { ...rows, entries, bytes: 0 })
      const shown = new Set(entries.map(([key]) => key))
      if (this.#checksExpiry) this.#checkExpiry(machine, (key) => shown.has(key), rows.revision, askedMs)
      if (entries.length > 0) witness.record('range read by the executor')
    }
    machine.submit(
      request,
      TIMEOUT_MS,
      (response) => schedule.after(0, () => check(response)),
      () => undefined,
    )
  }

  #checkRejection({ code, message }: Rejection): void {
    if (code === 'compacted') this.#world.witness.record('read of a revision older than the history')
    else if (!['timeout', 'closed', 'overloaded'].includes(code))
      throw new Failure('history', `a read failed: ${message}`)
  }

  #check({ name }: Machine, query: RowsQuery, revisionMin: number, page: Page): void {
    const { watches } = this.#world.truth
    const fail = (what: string): never => {
      throw new Failure('history', `${name} at revision ${page.revision} ${what}; asked for ${JSON.stringify(query)}`)
    }
    if (page.revision < revisionMin || page.revision > (query.revision || watches.revision))
      fail('read at the wrong revision')
    const state = watches.stateAfter('', watches.countUpTo(page.revision))
    const all = [...state].filter(([key]) => isInRanges(query, key)).sort(([one], [other]) => compareKeys(one, other))
    if (query.reverse) all.reverse()
    const found = page.entries.map(([key, entry]) => [key, textOf(entry)])
    const expected = all.slice(0, query.limit)
    if (!isDeepStrictEqual(found, expected)) fail(`returned ${found.join('; ')} instead of ${expected.join('; ')}`)
    if (page.more !== all.length > query.limit) fail(`returned more: ${page.more}`)
    if (query.count && page.count !== all.length) fail(`counted ${page.count} keys instead of ${all.length}`)
    const isMarked = (key: string) => state.get(key)?.split(' ')[2] === String(BEING_DELETED_EXPIRY)
    if (page.entries.some(([key, { owner = key }]) => isMarked(owner))) fail('showed a half-deleted owner')
    const changed = watches.next(query.ranges[0]?.prefix ?? '', watches.countUpTo(page.revision))
    if (found.length > 0 && changed !== -1) this.#world.witness.record('read of entries that have changed since')
  }

  /** Randomly decides whether to read the next page. Each page is read from a random node. */
  #continue(query: RowsQuery, { entries, more, revision }: Page): void {
    const [last] = entries.at(-1) ?? []
    if (!more || last === undefined || revision === 0 || this.#isOver || this.#random.chance(0.3)) return
    const ranges = query.ranges.map((range) => ({
      ...range,
      ...(query.reverse ? { to: last } : { from: `${last}\0` }),
    }))
    this.#world.schedule.after(this.#random.between(1, 50), () => this.#read({ ...query, ranges, revision }))
  }
}

function isInRanges({ ranges }: RowsQuery, key: string): boolean {
  return ranges.some(
    ({ prefix, from, to }) =>
      key.startsWith(prefix) && compareKeys(key, from) >= 0 && (to === '' || compareKeys(key, to) < 0),
  )
}
