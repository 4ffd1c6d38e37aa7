import { beforeAll, expect, it } from 'vitest'
import { type Admin, type AdminModules, administer } from '../../client/admin.ts'
import { type Database, program } from '../../client/index.ts'
import { hasNoExpiringTask, TALLY, writeRandomly } from '../indexes/tally.ts'
import { connect, PATIENT } from '../support/patience.ts'
import { Random } from '../support/random.ts'
import { rounds } from '../support/rounds.ts'
import { waitFor } from '../support/wait.ts'
import { follow } from './follow.ts'

/** Each program has one kind of read, so that no other read can conceal a missing dependency. */
const READS = [
  'get task("7")',
  'all().count',
  'byLabel("l1").sum',
  'scan byLabel() groups limit 2',
  'scan byLabel("l2") reverse limit 3',
  'scan all() columns offset 3 limit 2',
  '(page task() limit 4).items',
  'scan task() from "3" to "5"',
]
const MODULE = TALLY + READS.map((read, n) => `export program q${n}() { return ${read}; }`).join('\n')
const greeter = (body: string) => `module greeter; export program greet() { ${body} }`

export interface LiveStore {
  readonly db: Database
  /** A client of another server, if there is one. */
  readonly writer: Database
  readonly modules: AdminModules
  /** Injects a fault, and repairs it. */
  readonly disturb?: (() => Promise<void>) | undefined
  close(): Promise<void>
}

/** Defines the tests that every storage engine must pass. */
export function describeLive(open: () => Promise<LiveStore>): void {
  let store: LiveStore
  beforeAll(async () => {
    store = await open()
    return () => store.close()
  })

  it('agrees with ordinary calls after bursts of writes, expiry and faults', async () => {
    const { db, writer, modules, disturb } = store
    await modules.deploy(MODULE, PATIENT)
    const queries = READS.map((_, n) => follow(db.liveCall(`tally.q${n}`)))
    const random = new Random(1)
    for (let round = 0; round < rounds(100, 10); round += 1) {
      const writes = Array.from({ length: 1 + random.below(12) }, () => writeRandomly(writer, random))
      await Promise.all([...writes, round % 10 === 5 && disturb?.()])
      await waitFor('the expiry', () => hasNoExpiringTask(writer))
      for (const [n, query] of queries.entries()) await query.reaches((await writer.call(`tally.q${n}`)).value)
    }
  }, 300_000)

  it('starts with all acknowledged writes, and never goes backwards', async () => {
    const counter = store.db.live<number>(program`return get ${'\ufeffcounter'};`)
    await store.writer.put('\ufeffcounter', 0)
    const first = follow(counter)
    for (let n = 1; n <= 5; n += 1) {
      await store.writer.put('\ufeffcounter', n)
      for await (const result of counter) {
        expect(result).toEqual({ status: 'committed', value: n })
        break
      }
    }
    await store.writer.put('\ufeffcounter', 6)
    await first.reaches(6)
    expect(first.values).toEqual(first.values.toSorted())
  })

  it('finds a change at the end of a large transaction', async () => {
    const query = follow(store.db.live('return get "many/999";'))
    await query.reaches(null)
    await store.writer.run('for n in range(1200) { put ("many/" + str(n)) n; }')
    await query.reaches(999)
  })

  it('notices an expiry that no other client reads', async () => {
    await store.writer.put('brief', 1)
    const query = follow(store.db.live('if exists "brief" { return "there"; } abort "gone";'))
    await query.reaches('there')
    await store.writer.touch('brief', 200)
    await query.reaches('gone')
  })

  it('follows deployments until the program can write', async () => {
    await store.modules.deploy(greeter('return 1;'), PATIENT)
    const query = follow(store.db.liveCall('greeter.greet'))
    await query.reaches(1)
    await store.modules.deploy(greeter('return 2;'), PATIENT)
    await query.reaches(2)
    await store.modules.deploy(greeter('put "written" 1; return 3;'), PATIENT)
    expect(await query.ended).toMatchObject({ code: 'invalid_argument', program: 'greeter.greet' })
    await store.modules.remove('greeter', PATIENT)
  })

  it('ends only the query that fails', async () => {
    const other = follow(store.db.live('return [get "written", get "other"];'))
    for (const [text, code] of [
      ['put "written" 1;', 'invalid_argument'],
      ['dry run put "written" 1;', 'invalid_argument'],
      ['return uuid();', 'invalid_argument'],
      ['return (', 'syntax_error'],
      ['call no.such', 'unknown_program'],
    ] as const)
      expect(await follow(store.db.live(text)).ended, text).toMatchObject({ code })
    const greedy = store.db.live('return [exists ($k + str(n)) for n in range(300)];', { k: 'k'.repeat(1_000) })
    expect(await follow(greedy).ended).toMatchObject({ code: 'limit_exceeded', subject: 'readSetBytesMax' })
    await store.writer.put('other', 1)
    await other.reaches([null, 1])
  })
}

/** Runs `describeLive` on empty servers, and adds the tests that need access tokens. */
export function describeLiveServers(
  addressesOf: () => readonly string[],
  disturb?: (token: string) => Promise<void>,
): void {
  let admin: Admin
  let writer: Database
  const connectTo = (position: number, token: string | (() => string)) =>
    connect({ servers: addressesOf().at(position)!, token })

  describeLive(async () => {
    const servers = addressesOf()
    await (await connect({ servers })).close()
    const { secret } = await administer(servers).tokens.add({ name: 'ops', admin: true }, PATIENT)
    admin = administer({ servers, token: secret })
    const db = await connectTo(0, secret)
    writer = await connectTo(-1, secret)
    const close = async () => void (await Promise.all([db.close(), writer.close()]))
    return { db, writer, modules: admin.modules, disturb: disturb && (() => disturb(secret)), close }
  })

  it('serves a token that may only call programs, until it is revoked or replaced', async () => {
    await admin.modules.deploy(greeter('return get "private";'), PATIENT)
    const add = async (name: string) => (await admin.tokens.add({ name, call: ['greeter.*'] }, PATIENT)).secret
    let secret = await add('old')
    await using fixed = await connectTo(0, secret)
    await using renewing = await connectTo(0, () => secret)
    expect(await follow(fixed.live('return get "private";')).ended).toMatchObject({ code: 'not_allowed' })
    const revoked = follow(fixed.liveCall('greeter.greet'))
    const renewed = follow(renewing.liveCall('greeter.greet'))
    await writer.put('private', 'before')
    await Promise.all([revoked.reaches('before'), renewed.reaches('before')])
    secret = await add('new')
    await admin.tokens.revoke('old', PATIENT)
    await writer.put('private', 'after')
    expect(await revoked.ended).toMatchObject({ code: 'not_allowed' })
    expect(revoked.values.at(-1)).toBe('before')
    await renewed.reaches('after')
  })
}
