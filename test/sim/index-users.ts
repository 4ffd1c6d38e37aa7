import { inspect, isDeepStrictEqual } from 'node:util'
import { compileModule, type Value } from '../../lang/index.ts'
import { definitionOf } from '../../lang/indexes/definition.ts'
import { opened } from '../../lang/value.ts'
import { callerWith } from '../../node/access/index.ts'
import { toEncoded } from '../../node/codec/encoded-value.ts'
import { OVERDUE_MS } from '../../node/exec/expiry/overdue-keys.ts'
import type { Response } from '../../node/exec/index.ts'
import { IndexReport, type IndexRequest } from '../../proto/gen/decree/v1/store.ts'
import { FEATURES } from '../../proto/wire/features.ts'
import type { Random } from '../support/random.ts'
import { Failure } from './failure.ts'
import { CATALOG, COUNTED, countersOf, entriesOf, ITEM_PREFIX, type Item, itemOf, OWNERS } from './index-truth.ts'
import type { Machine } from './machine.ts'
import { ADMIN, leaderIn, Operator } from './operator.ts'
import type { World } from './world.ts'

/** `list` is the name of the index of tags, and `more` declares it. */
const stockWith = (list: string, more: string) =>
  compileModule(`module stock;
type Item = {id: string, group: string, rank: string, tags: [string], mail: string?, points: int};
key item("${ITEM_PREFIX}", name: string): Item;
index byGroup of item(group, rank);
${more}
unique index byMail of item(mail);
export program save(name: string, given: Item) { put item(name) given; }
export program lend(name: string, given: Item, ms: int) { put item(name) given ttl ms; }
export program attach(name: string, given: Item, holder: string, ms: int) {
  put holder 1 ttl ms;
  put item(name) given ttl holder;
}
export program succeed(given: Item) {
  names = exists item("y") ? ["y", "z"] : ["z", "y"];
  old = get item(names[0]);
  delete item(names[0]);
  put item(names[1]) merge(given, {mail: old?.mail ?? "r", tags: ["x"]});
  for n in range(0, 3) { put $"${ITEM_PREFIX} of {names[1]} {n}" 1 ttl item(names[1]); }
}
export program drop(target: string) { delete target; }
export program expire(target: string) { if exists target { put target (get target) ttl 10; } }
export program clear(tag: string) { delete scan ${list}(tag) limit 1; }
export program skip(tag: string, n: int) { return [found.id for _, found in scan ${list}(tag) reverse offset n limit 2]; }
export program labels() { return [now(), [[c.tags, item(c.name)] for _, c in scan ${list}() columns]]; }
export program tagged(tag: string) { return [found.id for _, found in scan ${list}(tag)]; }
export program find(mail: string) { return [(get byMail(mail))?.id, [found.id for _, found in scan byMail()]]; }
export program list(group: string, cursor: string?) { return page byGroup(group) after cursor limit 2; }
export program attempt(name: string, given: Item, tag: string, holder: string) {
  put item(name) given;
  try {
    delete holder;
    delete scan ${list}(tag) limit 1;
    put item(name) merge(given, {id: "discarded", tags: [tag], points: 9}) ttl 10;
    abort tag;
  } catch reason {
    return [found.id for _, found in scan ${list}(reason)];
  }
}`)

const COUNTING_STOCK = stockWith(
  'byTag',
  `index byTag of item(tags) count(tags) sum(points);
export program retag(name: string, given: Item, tag: string) {
  put item(name) given;
  return [byTag(tag).count, byTag(tag).sum, [found.id for _, found in scan byTag(tag)]];
}
export program totals(tag: string) {
  return [byTag(tag).count, byTag(tag).sum, [[g.tags, t.count, t.sum] for g, t in scan byTag() groups]];
}`,
)
const PLAIN_STOCK = stockWith(
  'byPlainTag',
  `index byPlainTag of item(tags);
export program retag(name: string, given: Item, tag: string) {
  put item(name) given;
  return [[found.id for _, found in scan byPlainTag(tag)]];
}`,
)

type Definition = Pick<IndexRequest, 'name' | 'definition'>

const NAMES = [...'abcdefgh']
const GROUPS = ['g', 'gg']
const TAGS = [...'xyz']
const MAILS = [...'mnopq']
const WRITER = callerWith('the secret of a writer that may not read')

/** Errors that faults and the administrator can cause. `internal` means that the parser died or a session was lost. */
const EXPECTED_ERRORS = ['overloaded', 'timeout', 'internal', 'session_expired', 'unknown_index']

/**
 * Simulates two users of indexes:
 * - An administrator adds, builds, verifies, repairs and removes each index in small steps. Some requests arrive again much later.
 * - An application writes the records, and reads them through the indexes.
 *
 * This class checks the responses, and `IndexTruth` checks the stored entries.
 */
export class IndexUsers {
  readonly #world: World
  readonly #random: Random
  readonly #operator: Operator
  readonly #stock: typeof PLAIN_STOCK
  readonly #indexes: readonly Definition[]
  /** False if a clock may jump, which can expire a request's record before its retry arrives. */
  readonly #isTimely: boolean
  /** Whether expiry is never paused, so that no read may return an overdue record. */
  readonly #isExpiryBounded: boolean
  readonly #catchesAborts: boolean
  #leader: Machine | undefined
  #hasWriter = false
  #requests = 0

  constructor(
    world: World,
    random: Random,
    hasCounters: boolean,
    isTimely: boolean,
    isExpiryBounded: boolean,
    catchesAborts: boolean,
  ) {
    this.#catchesAborts = catchesAborts
    this.#stock = hasCounters ? COUNTING_STOCK : PLAIN_STOCK
    this.#indexes = this.#stock.indexes.map((index) => ({
      name: `stock.${index.name}`,
      definition: definitionOf(index),
    }))
    this.#isExpiryBounded = isExpiryBounded
    this.#world = world
    this.#isTimely = isTimely
    this.#random = random
    this.#operator = new Operator(world, random)
  }

  /** Starts the administrator and the application. Both run until fault injection stops. */
  begin(): void {
    for (const index of this.#indexes) this.#later(1_000, () => this.#add(index))
    for (const index of this.#indexes) if (index.name === COUNTED) this.#later(1_000, () => this.#recount(index))
    this.#use()
    if (this.#world.caller === undefined) return
    const token = { name: 'writer', hash: WRITER.hash, read: [], write: [ITEM_PREFIX], isAdmin: false, expiresMs: null }
    this.#operator.secure(() =>
      this.#operator.changeTokens({ type: 'add', token }, () => {
        this.#hasWriter = true
      }),
    )
  }

  /** Returns the entries of a backup that contains some records and a ready index, in key order. */
  backup(random: Random): readonly (readonly [key: string, value: Value])[] {
    const { name, definition: text } = random.pick(this.#indexes.filter((index) => index.name !== 'stock.byMail'))
    const index = { id: 2, name, state: 'ready', text }
    const records = NAMES.slice(0, 3).map((each) => [`${ITEM_PREFIX}/${each}`, randomValue(random, each)] as const)
    const entries = new Map(records.flatMap(([key, value]) => entriesOf(index, itemOf(key, value))))
    const { marker } = name === COUNTED ? FEATURES.counts : FEATURES.indexes
    const hidden = [[marker, true] as const, [CATALOG, JSON.stringify([index])] as const]
    return [...hidden, ...countersOf(index, entries), ...entries, ...records].sort(([a], [b]) => (a < b ? -1 : 1))
  }

  #later(msMax: number, act: () => void): void {
    this.#world.schedule.after(this.#random.between(0, msMax), () => {
      if (this.#world.isStorm) act()
    })
  }

  #add(index: Definition): void {
    this.#step(index, 'add', () => this.#later(100, () => this.#build(index)))
  }

  /** `previous` is the leader that executed the previous step. */
  #build(index: Definition, previous?: Machine): void {
    this.#step(index, 'build', (report, leader) => {
      if (report === null) return this.#remove(index)
      const { witness } = this.#world
      if (report.count > 0 && leader !== (previous ?? leader))
        witness.record('index build resumed under another leader')
      const [obstacle] = report.examples
      if (obstacle !== undefined) {
        witness.record('index build met a duplicate')
        if (this.#random.chance(0.1)) return this.#remove(index)
        this.#later(100, () => this.#call(this.#random.pick(['drop', 'expire']), { target: obstacle.key }))
      }
      if (obstacle !== undefined || report.after !== undefined)
        return this.#later(100, () => this.#build(index, leader))
      this.#later(2_000, () => this.#remove(index))
    })
  }

  /** Verifies the counters repeatedly, whatever the state of the index. Some passes are abandoned. */
  #recount(index: Definition, after = ''): void {
    const done = (report: IndexReport | null) => {
      if (report !== null && report.faults + report.repaired > 0)
        throw new Failure('indexes', `a recount from ${JSON.stringify(after)} disagrees with a counter`)
      if (report !== null && after.startsWith('=')) this.#world.witness.record('group recounted in several steps')
      const next = this.#random.chance(0.1) ? undefined : report?.after
      this.#later(next === undefined ? 600 : 200, () => this.#recount(index, next))
    }
    this.#step(index, 'compareCounters', done, after)
  }

  /** The unique index stays away for longer, so that duplicates can arise. */
  #remove(index: Definition): void {
    this.#step(index, 'remove', (report) => {
      if (report?.after === undefined) this.#later(index.name === 'stock.byMail' ? 1_000 : 300, () => this.#add(index))
      else this.#later(30, () => this.#remove(index))
    })
  }

  /** Repeats a request until it is answered. The report is null if a late request has removed the index. */
  #step(
    index: Definition,
    action: string,
    done: (report: IndexReport | null, leader: Machine) => void,
    after = '',
  ): void {
    const random = this.#random
    const request: IndexRequest = { ...index, action, limit: 1 + random.below(3), after, repairs: true }
    const sendLate = (late: IndexRequest) =>
      this.#later(1_500, () => {
        for (const machine of this.#world.machines)
          machine.manageModules({ type: 'index', ...late }, ADMIN, () => undefined)
      })
    if (random.chance(0.08)) sendLate(request)
    if (random.chance(0.08))
      sendLate({ ...request, after: '', action: random.pick(['compareRecords', 'compareEntries']) })
    this.#operator.manageModules({ type: 'index', ...request }, (response, leader) => {
      const report = response.type === 'committed' ? IndexReport.decode(response.value as Uint8Array) : null
      this.#later(1, () => done(report, leader))
    })
  }

  #use(): void {
    this.#later(60, () => this.#use())
    const random = this.#random
    const name = random.pick(NAMES)
    const tag = random.pick(TAGS)
    const mail = random.pick(MAILS)
    const holder = random.pick(OWNERS)
    const ms = random.pick([30n, 200n, 800n])
    const given = randomValue(random, String(this.#requests))
    const caller = this.#hasWriter && random.chance(0.4) ? WRITER : this.#world.caller
    const checkTagged = (value: Value, items: readonly Item[]) => expectEqual(value, idsWith(tag, items))
    const checkRetagged = (value: Value, items: readonly Item[]) =>
      expectEqual(value, [...(this.#stock === PLAIN_STOCK ? [] : totalsOf(tag, items)), idsWith(tag, items)])
    const checkFound = (value: Value, items: readonly Item[]) => {
      const idsOf = (each: string) => items.filter((item) => item.mail === each).map(({ id }) => id)
      expectEqual(value, [idsOf(mail)[0] ?? null, [...MAILS, 'r'].flatMap(idsOf)])
    }
    const checkAttempt = (value: Value, items: readonly Item[]) => {
      checkTagged(value, items)
      const saved = items.find(({ key }) => key === `${ITEM_PREFIX}/${name}`)
      expectEqual([saved?.id, saved?.expiresMs], [itemOf('', given).id, undefined])
      this.#world.witness.record('indexed writes undone by a caught abort')
    }
    if (this.#catchesAborts && random.chance(0.15))
      return this.#call('attempt', { name, given, tag, holder }, checkAttempt)
    random.pick([
      () => this.#call('save', { name, given }, undefined, caller),
      () => this.#call('lend', { name, given, ms }, undefined, caller),
      () => this.#call('attach', { name, given, holder, ms }),
      () => this.#call('attach', { name, given, holder, ms }),
      () => {
        const target = random.chance(0.3) ? holder : `${ITEM_PREFIX}/${name}`
        this.#call('drop', { target }, undefined, caller)
        if (target === holder) this.#later(5, () => this.#readTotals(tag))
      },
      () => (random.chance(0.3) ? this.#call('clear', { tag }) : this.#call('tagged', { tag }, checkTagged)),
      // An indexed owner hands its unique value to another record while its own deletion is unfinished.
      () => this.#call('succeed', { given }),
      () => this.#call('retag', { name, given, tag }, checkRetagged),
      () => this.#call('find', { mail }, checkFound),
      () => this.#list(random.pick(GROUPS), null, ''),
      () => (random.chance(0.5) ? this.#readTotals(tag) : this.#readAtOffset(tag, 1 + random.below(2))),
      () => this.#readColumns(),
    ])()
  }

  /** The program reads no records, because that would make it wait for their owners. */
  #readTotals(tag: string): void {
    if (this.#stock === PLAIN_STOCK) return
    this.#call('totals', { tag }, (value, items) => {
      const groups = TAGS.map((each) => [each, ...totalsOf(each, items)]).filter(([, count]) => count !== 0n)
      expectEqual(value, [...totalsOf(tag, items), groups])
      if (groups.length > 1) this.#world.witness.record('totals and groups compared with the records')
    })
  }

  #readAtOffset(tag: string, offset: number): void {
    this.#call('skip', { tag, n: BigInt(offset) }, (value, items) => {
      const rest = idsWith(tag, items).toReversed().slice(offset)
      expectEqual(value, rest.slice(0, 2))
      if (rest.length > 0) this.#world.witness.record('records found after an offset')
    })
  }

  #readColumns(): void {
    this.#call('labels', {}, (value, items) => {
      const [nowMs, found] = value as readonly Value[]
      expectEqual(
        found,
        TAGS.flatMap((tag) => itemsWith(tag, items).map(({ key }) => [tag, key])),
      )
      for (const { key, tags, expiresMs } of items) {
        if (tags.length === 0 || expiresMs === undefined) continue
        this.#world.witness.record('columns named an expiring record')
        if (this.#isExpiryBounded && expiresMs <= Number(nowMs) - OVERDUE_MS)
          throw new Failure('indexes', `columns named ${key} ${Number(nowMs) - expiresMs} ms after it expired`)
      }
    })
  }

  /** Reads the page that follows the position `after`, and later the next page. */
  #list(group: string, cursor: Value, after: string): void {
    const positionOf = ({ rank, key }: Item) => `${rank} ${key}`
    this.#call('list', { group, cursor }, (value, items) => {
      const { items: found = null, next = null } = Object.fromEntries(value as ReadonlyMap<string, Value>)
      const rest = items
        .filter((item) => item.group === group && positionOf(item) > after)
        .sort((a, b) => (positionOf(a) < positionOf(b) ? -1 : 1))
      expectEqual(
        [(opened(found) as readonly Value[]).map((item) => itemOf('', item).id), next !== null],
        [rest.slice(0, 2).map(({ id }) => id), rest.length > 2],
      )
      if (cursor !== null) this.#world.witness.record('page continued from a cursor')
      const [, last] = rest
      if (next !== null && last !== undefined) this.#later(100, () => this.#list(group, next, positionOf(last)))
    })
  }

  /** Sends a program, and follows a few redirects. `check` receives its result, and the true records at its revision. */
  #call(
    name: string,
    parameters: Readonly<Record<string, Value>>,
    check?: (value: Value, items: readonly Item[]) => void,
    caller = this.#world.caller,
  ): void {
    const { witness, truth, network, machines } = this.#world
    const text = this.#stock.programs.find((program) => program.name === name)?.text ?? ''
    // A node keeps the records in a request encoded.
    const encoded = new Map(Object.entries(parameters).map(([parameter, value]) => [parameter, toEncoded(value)]))
    const kind = { type: 'program', text, parameters: encoded } as const
    const request = { session: `xstock ${++this.#requests}`, number: 1, acked: 1, deadlineMs: 0, caller, kind }
    const sentAt = truth.decrees.indexes.revision
    // A failure has no revision, so any state between the request and its response can justify it.
    const checkDuplicate = (message: string): void => {
      witness.record('duplicate rejected')
      const states = truth.decrees.indexes.itemsSince(sentAt)
      // The programs without a `name` only keep or move a unique value.
      const { name: id, given = null } = parameters
      const written = id === undefined ? undefined : itemOf(`${ITEM_PREFIX}/${id}`, given)
      const isRival = ({ key, mail }: Item) => mail !== null && mail === written?.mail && key !== written.key
      if (states.some((items) => items?.some(isRival))) witness.record('duplicate justified by the records')
      else if (written === undefined || !states.includes(null))
        throw new Failure('indexes', `${name} failed although no other record had its value: ${message}`)
    }
    const checkResponse = (response: Response): void => {
      if (response.type === 'failed') {
        const { code, message } = response
        if (code === 'duplicate' && caller === WRITER && message.split(`"${ITEM_PREFIX}/`).length > 2)
          throw new Failure('indexes', `an error names a key that the token may not read: ${message}`)
        if (code === 'duplicate') return checkDuplicate(message)
        // An owner with all its records and their entries can exceed a tiny batch.
        if (
          code === 'limit_exceeded' &&
          (name === 'succeed' || name === 'attempt' || OWNERS.includes(String(parameters.target)))
        )
          return
        if (!EXPECTED_ERRORS.includes(code)) throw new Failure('indexes', `${name} failed with ${code}: ${message}`)
      }
      if (response.type !== 'committed') return
      if (name === 'succeed') witness.record('indexed record changed without being decoded')
      if (caller === WRITER) witness.record('indexed record written without read access')
      const items = check === undefined ? null : truth.decrees.indexes.itemsAt(response.revision)
      if (items === null) return
      check?.(withOpenedLists(response.value), items)
      witness.record('index read compared with the records')
    }
    const send = (machine: Machine, redirectsLeft: number): void => {
      const responded = (response: Response): void => {
        this.#leader = response.type === 'redirect' ? leaderIn(response, this.#world) : machine
        if (response.type === 'redirect' && redirectsLeft > 0 && (this.#isTimely || !response.proposed))
          this.#later(this.#leader === undefined ? 200 : 5, () =>
            send(this.#leader ?? this.#random.pick(machines), redirectsLeft - 1),
          )
        this.#world.checkSoon(() => checkResponse(response))
      }
      network.send(
        'c stock',
        machine.name,
        () => machine.submit(request, 1_000, responded, () => undefined),
        this.#isTimely,
      )
    }
    send((this.#random.chance(0.7) ? this.#leader : undefined) ?? this.#random.pick(machines), 4)
  }
}

function randomValue(random: Random, id: string): Value {
  return new Map<string, Value>([
    ['group', random.pick(GROUPS)],
    ['id', id],
    ...(random.chance(0.8) ? [['mail', random.pick(MAILS)] as const] : []),
    ['points', BigInt(random.below(9) - 3)],
    ['rank', String(random.below(3))],
    ['tags', Array.from({ length: random.below(3) }, () => random.pick(TAGS))],
  ])
}

function withOpenedLists(value: Value): Value {
  const outer = opened(value)
  return Array.isArray(outer) ? outer.map(withOpenedLists) : outer
}

function itemsWith(tag: string, items: readonly Item[]): readonly Item[] {
  return items.filter(({ tags }) => tags.includes(tag))
}

function idsWith(tag: string, items: readonly Item[]): readonly string[] {
  return itemsWith(tag, items).map(({ id }) => id)
}

function totalsOf(tag: string, items: readonly Item[]): readonly [count: bigint, sum: bigint] {
  const tagged = itemsWith(tag, items)
  return [BigInt(tagged.length), tagged.reduce((sum, { points }) => sum + points, 0n)]
}

function expectEqual(found: unknown, expected: unknown): void {
  if (isDeepStrictEqual(found, expected)) return
  throw new Failure('indexes', `a read returned ${inspect(found)} instead of ${inspect(expected)}`)
}
