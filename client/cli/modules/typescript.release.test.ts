import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import ts from 'typescript'
import { expect, onTestFinished, test, vi } from 'vitest'
import { compileModule } from '../../../lang/index.ts'
import { ROOT } from '../../../test/docs/blocks.ts'
import { compilerOptions, formatDiagnostics } from '../../../test/docs/snippets.ts'
import type { CallResult, Database, ModuleOptions } from '../../index.ts'
import * as library from '../../key.ts'
import { openLocal } from '../../local.ts'
import { failure } from '../../testing/connections.ts'
import { type TypeScriptOptions, typeScriptOf } from './typescript.ts'

const BANK = `module bank;
/// Pays into accounts/*/balance.
export program pay(to: string, cents: int, memo: string?): int { put to get to + cents; return get to; }
export program find(tags: [string?], rates: {[string]: float}): {name: string, photo: bytes?}? { return null; }
export program quote(): string { return "\`\${1}\\\\\r"; }
export program fail(n: int) { return 1 / n; }`

const ODD_NAMES = `module class;
type Promise = int; type Promise_ = Promise; type number = {}; type ClassAbort = [number]; type Error = int; type T = int;
export program then() { return 1; }
export program then_() { return 2; }
export program __proto__(__proto__: int) { return __proto__; }
export program new(this: any, default: {}) { return 4; }`

const PLANS = `// Plans.
module plans;
type Plan = {seats: int, status: Status, "x-y": string?};
type Code = "gone" | "locked";
export program other() { abort "😀"; } export program save(plan: Plan): Plan { // A comment.
  if plan.seats < 0 { abort {code: "negative", seats: plan.seats}; }
  if plan.seats == 0 { fail("gone"); }
  plan.seats = twice(plan.seats);
  return plan;
}

/// Doubles.
export program twice(n: int): int { return 2 * n; }
program fail(code: Code) { abort code; }
type Status = "active" | "past_due";`

type Methods = Record<string, (args?: object, options?: object) => Promise<CallResult>>

function load(
  source: string,
  given?: TypeScriptOptions,
): Record<string, (db: Pick<Database, 'call'>, options?: ModuleOptions) => Methods> {
  const exports = {}
  const options = { module: ts.ModuleKind.CommonJS, target: ts.ScriptTarget.ES2022 }
  new Function('exports', 'require', ts.transpile(typeScriptOf(compileModule(source), given), options))(
    exports,
    () => library,
  )
  return exports
}

test('generated code runs without a deployment, and its errors point into the source', async () => {
  await using db = await openLocal()
  const bank = load(BANK).bank!(db)
  expect((await bank.pay!({ to: 'ann', cents: 2n ** 60n, memo: undefined })).value).toBe(2n ** 60n)
  expect((await bank.quote!()).value).toBe(`\`\${1}\\\r`)
  const error = await failure(bank.fail!({ n: 0 }))
  expect(error).toMatchObject({ code: 'division_by_zero', program: 'bank.fail', position: { line: 7, column: 40 } })
})

test('with the `stored` option, generated code calls programs by name', async () => {
  const call = vi.fn()
  await load(BANK).bank!({ call }, { stored: true }).fail!({ n: 1 }, { timeoutMs: 7 })
  expect(call.mock.calls).toEqual([['bank.fail', { n: 1 }, { timeoutMs: 7 }]])
})

test('handles names that are special in JavaScript', async () => {
  await using db = await openLocal()
  const methods = load(ODD_NAMES).class_!(db)
  expect(Object.keys(methods)).toEqual(['then__', 'then_', '__proto__', 'new'])
  const args = [{}, {}, JSON.parse('{"__proto__": 3}'), { this: null, default: {} }]
  const results = await Promise.all(Object.values(methods).map((method, index) => method(args[index])))
  expect(results.map(({ value }) => value)).toEqual([1, 2, 3, 4])
})

test('generated code sends the texts that a deployment stores', async () => {
  const call = vi.fn()
  for (const method of Object.values(load(PLANS).plans!({ call }))) await method()
  expect(call.mock.calls.map(([{ text }]) => text)).toEqual(compileModule(PLANS).programs.map(({ text }) => text))
})

test('the client returns values, and throws for aborts and unsafe ints', async () => {
  await using db = await openLocal()
  const { plansClient, PlansAbort, PlansResultError } = load(PLANS, { int: 'number' })
  const save = (seats: number) => plansClient!(db).save!({ plan: { seats, status: 'active' } })
  expect(await save(2)).toEqual({ seats: 4, status: 'active' })
  await expect(save(-1)).rejects.toMatchObject({ program: 'plans.save', code: 'negative', value: { seats: -1 } })
  await expect(save(0)).rejects.toMatchObject({ code: 'gone', message: 'plans.save aborted: gone' })
  await expect(save(0)).rejects.toBeInstanceOf(PlansAbort)
  await expect(save(2 ** 52)).rejects.toBeInstanceOf(PlansResultError)
  await expect(save(2 ** 53)).rejects.toMatchObject({ outcome: 'none' })
})

test('the live client has the read-only programs, yields values, and throws like the client', async () => {
  await using db = await openLocal()
  expect(Object.keys(load(BANK).bankLive!(db))).toEqual(['find', 'quote', 'fail'])
  const { plansLive, PlansAbort, PlansResultError } = load(PLANS, { int: 'number' })
  const first = async (name: string, args?: object) => {
    for await (const value of plansLive!(db)[name]!(args) as unknown as AsyncIterable<unknown>) return value
    return undefined
  }
  expect(await first('twice', { n: 2 })).toBe(4)
  await expect(first('other')).rejects.toBeInstanceOf(PlansAbort)
  await expect(first('twice', { n: 2 ** 52 })).rejects.toBeInstanceOf(PlansResultError)
})

test('a lost result is an error only if the program returns a value', async () => {
  const call = vi.fn().mockResolvedValue({ status: 'committed', complete: false, value: null })
  const client = load(PLANS).plansClient!({ call })
  await expect(client.twice!({ n: 1 })).rejects.toThrow('plans.twice committed, but')
  expect(await client.other!()).toBeNull()
})

test('changes to different programs merge in the generated file', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'decree-merge-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const generate = (a: string, b: string) =>
    typeScriptOf(
      compileModule(
        `module m;\nexport program a() {\nb();\n${a}}\nexport program b() {\n${b}}\nprogram c() {}\nprogram d() {}`,
      ),
    )
  const a = 'c();\nabort "a";\n'
  const b = 'd();\n\nabort "b";\n'
  const versions = { left: generate(a, ''), base: generate('', ''), right: generate('', b) }
  for (const [name, text] of Object.entries(versions)) writeFileSync(join(cwd, name), text)
  expect(String(execFileSync('git', ['merge-file', '-p', ...Object.keys(versions)], { cwd }))).toBe(generate(a, b))
})

const SEATS = `module seats;
type Seat = {tier: string};
key seat(class: string, "se/at", row: int): Seat;
key count("count"): int;
export program add(): string { put seat("a/b", 7) {tier: "box"}; return seat("a/b", 7); }`

test('generated functions build the same keys as the programs', async () => {
  await using db = await openLocal()
  const generated = load(SEATS)
  const build = (name: string, ...parts: unknown[]) => Reflect.apply(generated[name]!, undefined, parts)
  expect(build('seatKey', 'a/b', 7)).toBe(await generated.seatsClient!(db).add!())
  expect([build('seatPrefix', 'a/b'), build('countKey')]).toEqual(['a%2Fb/se%2Fat/', 'count'])
  expect(() => build('seatPrefix', undefined)).toThrow('part 1 of the key')
})

test('documentation comments are kept', () => {
  expect(typeScriptOf(compileModule(BANK))).toContain('/** Pays into accounts/*\\/balance. */\n    pay(')
})

const USERS = `module users;
key user("user", id: int): {email: string};
unique index byEmail of user(email);
export program add(id: int, email: string) { put user(id) {email: email}; }
export program find(email: string): bool { return exists byEmail(email); }`

test('generated code reads deployed indexes, and names the index of a duplicate', async () => {
  await using db = await openLocal()
  const generated = load(USERS)
  const users = generated.usersClient!(db)
  const duplicateIn = (error: unknown) => Reflect.apply(generated.usersDuplicate!, undefined, [error])
  const undeployed = await failure(users.find!({ email: 'a' }))
  expect([undeployed.code, duplicateIn(undeployed), duplicateIn(null)]).toEqual(['unknown_index', undefined, undefined])
  await db.modules.deploy(USERS)
  await users.add!({ id: 1, email: 'a' })
  expect(await users.find!({ email: 'a' })).toBe(true)
  expect(duplicateIn(await failure(users.add!({ id: 2, email: 'a' })))).toBe('byEmail')
})

test('generated code warns of an undeployed unique index, and recognizes it under any name', async () => {
  await using db = await openLocal({ noteWarnings: false })
  const generated = load(USERS)
  const users = generated.users!(db)
  expect((await users.add!({ id: 1, email: 'a' })).notes?.[0]?.message).toContain('users.byEmail is not deployed')
  await db.modules.deploy(USERS.replace('users', 'others').replaceAll('byEmail', 'byAddress'))
  const twin = [library.key('user', 2), { email: 'a' }] as const
  for (const write of [
    () => users.add!({ id: 2, email: 'a' }),
    () => db.put(...twin),
    () => db.load([twin]),
    () => db.change(twin[0], () => twin[1]),
    () => db.transact((tx) => tx.put(...twin)),
  ]) {
    const error = await failure(write())
    expect([error.subject, Reflect.apply(generated.usersDuplicate!, undefined, [error])]).toEqual([
      'others.byAddress',
      'byEmail',
    ])
  }
})

const APPLICATION = `import { connect } from 'decree'
import { bank } from './bank.mts'
import { type Plan, PlansAbort, plansClient, plansLive } from './plans.mts'
import { seatKey, seatPrefix } from './seats.mts'
import { usersDuplicate } from './users.mts'
// @ts-expect-error: a misspelled index
void (usersDuplicate(null) === 'byEmial')
const db = await connect()
void ((await db.get(seatKey('a', 1)))?.tier satisfies string | undefined)
for await (const { value } of db.scan(seatPrefix('a'))) value.tier satisfies string
await db.put(seatKey('a', 1), { tier: 'box' })
// @ts-expect-error: not a Seat
await db.put(seatKey('a', 1), { tier: 1 })
// @ts-expect-error: a whole key is not a prefix
seatPrefix('a', 1)
for await (const n of plansLive(db).twice({ n: 1 }, { onStatus: (_, reason) => reason?.code })) n satisfies number
const plans = plansClient(await connect())
const plan: Plan = await plans.save({ plan: { seats: 1, status: 'active', 'x-y': 'z' } })
await plans.save({ plan: { ...plan, seats: plan.seats + 1 } }).catch((error: unknown) => {
  if (!(error instanceof PlansAbort) || error.code === 'negative' || error.code === 'locked') return
  // @ts-expect-error: a misspelled code
  if (error.code === 'gnoe') return
})
// @ts-expect-error: not a member of the union
plans.save({ plan: { seats: 1, status: 'activ' } })
const programs = bank(await connect())
await programs.quote()
const paid = await programs.pay({ to: 'ann', cents: 1n, memo: undefined }, { timeoutMs: 1 })
if (paid.complete) paid.value satisfies number | bigint
const found = await programs.find({ tags: ['a', null], rates: { eur: 1.5 } })
if (found.complete && found.value) found.value.name satisfies string
// @ts-expect-error: a misspelled program
programs.pya({ to: 'ann', cents: 1 })
// @ts-expect-error: a wrong type
programs.pay({ to: null, cents: 1 })
// @ts-expect-error: a missing argument
programs.pay({ to: 'ann' })
// @ts-expect-error: an unknown argument
programs.quote({ to: 'ann' })
// @ts-expect-error: the program may have aborted
paid.value satisfies number | bigint | null
// @ts-expect-error: the result may be incomplete
if (paid.status === 'committed') paid.value satisfies number | bigint
// @ts-expect-error: an int may be a bigint
if (paid.complete) paid.value satisfies number
// @ts-expect-error: an optional field may be absent
if (found.complete && found.value) found.value.photo satisfies Uint8Array | null
`

const ORDERS = `module orders;
type Order = {status: "open" | "paid", weight: float};
type Line = {item: string};
key order("order", org: string, id: int): Order;
key line("order", org: string, id: int, "line", n: int): Line;
key user("user", org: string, id: int): {name: string};
key users("user", "count"): int;
key use("use"): bool;
key blob("blob", id: int): any;
export program p() {}`

const TYPED_KEYS = `import { connect, float, type Value } from 'decree'
import * as keys from './orders.mts'
import type { Line, Order } from './orders.mts'
type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false
declare function typeOf<T>(value: T): { is<U>(...proof: Same<T, U> extends true ? [] : [never]): void }
type User = { readonly name: string }
const db = await connect()
const [order, line] = [keys.orderKey('a', 1), keys.lineKey('a', 1, 1)]
const open: Order = { status: 'open', weight: 1 }

typeOf((await db.getMany([order])).get(order)).is<Order | undefined>()
typeOf(await db.change(order, (old) => old && { ...old, status: 'paid' })).is<Order | null>()
await db.change(order, async () => ({ status: 'paid', weight: float(2) }))
await db.change(keys.blobKey(1), () => ({ a: [float(1)] }))
// @ts-expect-error: not an Order
await db.change(order, () => ({ status: 'payed', weight: 1 }))
await db.load([[order, { status: 'open', weight: 1 }], [line, { item: 'x' }], [line, null], ['other', 1]])
await db.load([1, 2].map((id) => [keys.orderKey('a', id), { status: 'open', weight: id }]))
await db.load(new Map([[order, open]]))
await db.load((async function* () { yield [order, open] as const })())
// @ts-expect-error: not a Line
await db.load([[order, open], [line, open]])
// @ts-expect-error: not a Line
await db.load(new Map([[line, open]]))
await db.transact(async (tx) => {
  typeOf(await tx.get(order)).is<Order | null>()
  tx.put(order, { status: 'open', weight: float(1) })
  // @ts-expect-error: not an Order
  tx.put(order, { item: 'x' })
  for await (const { value } of tx.scan(keys.linePrefix('a', 1))) typeOf(value).is<Line>()
})
for await (const { changes } of db.watch(line)) typeOf(changes[0]!.value).is<Line | null>()

for await (const { value } of db.scan(keys.orderPrefix('a'))) typeOf(value).is<Order | Line>()
for await (const { changes } of db.watch(order)) typeOf(changes[0]!.value).is<Order | Line | null>()
for await (const { value } of db.scan(keys.userPrefix())) typeOf(value).is<User | number | bigint>()
for await (const { value } of db.scan(keys.userPrefix('a'))) typeOf(value).is<User>()
for await (const { value } of db.scan(keys.useKey())) typeOf(value).is<boolean | User | number | bigint>()

// An explicit type argument overrides the key's type, so that such calls survive the regeneration of a file.
interface Own { status: string; weight: number }
declare const own: Own
await db.transact(async (tx) => tx.put<Own>(order, own))
await db.load<Own>([[order, own]])
typeOf(await db.change<number>(keys.usersKey(), (old) => (old ?? 0) + 1)).is<number | null>()
// @ts-expect-error: not an Order
await db.transact(async (tx) => tx.put(order, own))
// @ts-expect-error: not an Order
await db.load([[order, own]])

declare const untyped: any
typeOf(await db.change(untyped, (old) => old)).is<Value>()
typeOf((await db.getMany([])).get('')).is<Value | undefined>()
`

const GENERIC_KEYS = `import { connect, type LoadEntries } from 'decree'
const db = await connect()
export const loadAll = (entries: LoadEntries) => db.load(entries)
export const reset = <K extends string>(key: K) => [db.change(key, () => 0), db.transact(async (tx) => tx.put(key, 0))]
`

const GRANTS = `module grants;
type Grant = {
  /// What it pays for.
  scope: string = "*",
};
type GrantInput = int;
type Outcome = {status: "ok", grants: [Grant]} | {status: "no_credit", missing: int};
key grant("grant", id: string): Grant;
export program add(grants: [Grant] = []): Outcome { return {status: "ok", grants}; }`

const DEFAULTS_AND_UNIONS = `import { connect } from 'decree'
import { type Grant, grantKey, grantsClient } from './grants.mjs'
const db = await connect()
await grantsClient(db).add()
const outcome = await grantsClient(db).add({ grants: [{}] })
export const scopes: string[] = outcome.status === 'ok' ? outcome.grants.map(({ scope }) => scope) : [\`\${outcome.missing}\`]
// @ts-expect-error The status was not tested.
outcome.missing
// @ts-expect-error Only programs add the default.
export const stored: Grant | null = await db.get(grantKey('a'))
`

test('the compiler accepts generated code and correct calls, and rejects wrong ones', () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-types-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const texts = {
    bank: typeScriptOf(compileModule(BANK)),
    odd: typeScriptOf(compileModule(ODD_NAMES)),
    plans: typeScriptOf(compileModule(PLANS), { int: 'number' }),
    bigBank: typeScriptOf(compileModule(BANK), { int: 'bigint' }),
    bigOdd: typeScriptOf(compileModule(ODD_NAMES), { int: 'bigint' }),
    bigSeats: typeScriptOf(compileModule(SEATS), { int: 'bigint' }),
    seats: typeScriptOf(compileModule(SEATS)),
    users: typeScriptOf(compileModule(USERS)),
    orders: typeScriptOf(compileModule(ORDERS)),
    APPLICATION,
    TYPED_KEYS,
    GENERIC_KEYS,
    grants: typeScriptOf(compileModule(GRANTS)),
    bigGrants: typeScriptOf(compileModule(GRANTS), { int: 'bigint' }),
    DEFAULTS_AND_UNIONS,
  }
  expect(texts.grants).toContain('/** What it pays for. */\n  readonly scope: string\n')
  const files = Object.entries(texts).map(([name, text]) => {
    const file = join(directory, `${name}.mts`)
    writeFileSync(file, text)
    return file
  })
  const paths = { decree: [join(ROOT, 'client/index.ts')] }
  const program = ts.createProgram(files, compilerOptions({ noEmit: true, rootDir: undefined, paths }))
  expect(
    formatDiagnostics(files.flatMap((file) => ts.getPreEmitDiagnostics(program, program.getSourceFile(file)))),
  ).toEqual([])
})

test.each(['dryRun', 'dry_run'])('a generated client rejects the option %s', (name) => {
  expect(() => load(BANK).bankClient!({ call: vi.fn() }, { [name]: true })).toThrow(`no option ${name}`)
})
