// Compares the methods that combine or split writes with a model that applies one write at a time.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { credentialsOf } from '../../client/access.ts'
import { openBackup } from '../../client/admin/backup/reader.ts'
import { ATOMIC_RECORDS_MAX } from '../../client/admin/prefix/exchange.ts'
import { withBulkRunner } from '../../client/admin/prefix/programs.ts'
import { restorePrefix } from '../../client/admin/prefix/restore.ts'
import { DecreeError, type Transaction } from '../../client/index.ts'
import { KeyvDecree } from '../../client/keyv.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'
import { Random } from '../support/random.ts'
import { rounds } from '../support/rounds.ts'
import { BOARD, type Card, cards } from './board.ts'
import { PATIENT } from './suite.ts'

type Write = readonly [key: string, value: Card | null]

const HOUR_MS = 3_600_000

let node: NodeWithFrontends
let file: string
beforeAll(async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-batching-'))
  file = join(directory, 'backup.gz')
  node = await startWithFrontends()
  await node.admin.modules.deploy(BOARD)
  return () => node.stop().then(() => rmSync(directory, { recursive: true }))
})

const client = (args: readonly string[], input?: string) => runClient(['--server-ip', node.address, ...args], input)
const clear = () => new KeyvDecree(node.db, { prefix: '' }).clear()
afterEach(clear)

async function stored(): Promise<Record<string, unknown>> {
  const all: Record<string, unknown> = {}
  for await (const { key, value } of node.db.scan('card/', PATIENT)) all[key] = value
  return all
}

/** Applies a write to the model. Returns false for a duplicate. */
function apply(model: Record<string, Card>, [key, value]: Write): boolean {
  if (value === null) return delete model[key]
  for (const other in model) if (other !== key && model[other]!.place === value.place) return false
  model[key] = value
  return true
}

const succeeds = (call: Promise<unknown>) =>
  call.then(
    () => true,
    (error) => (DecreeError.from(error).code === 'duplicate' ? false : Promise.reject(error)),
  )

const randomWrites = (random: Random, count: number) =>
  Array.from(
    { length: count },
    (): Write => [`card/${random.below(4)}`, random.chance(0.2) ? null : { place: random.below(7) }],
  )

describe.each(Array.from({ length: rounds(5, 1) }, (_, n) => n + 1))('seed %i matches the serial model', (seed) => {
  type Step = (model: Record<string, Card>, writes: readonly Write[], random: Random) => Promise<void>
  const compare = (name: string, count: number, step: Step) =>
    it(name, async () => {
      const random = new Random(seed)
      const model = {}
      for (let round = 0; round < count; round += 1) {
        await step(model, randomWrites(random, 2 + random.below(6)), random)
        expect(await stored()).toEqual(model)
      }
    })
  const ttlOf = (random: Random) => ({ ttlMs: random.pick([undefined, null, HOUR_MS]) })
  const applyAll = (model: Record<string, Card>, writes: readonly Write[]) =>
    [{ ...model }, model].every((each) => writes.every((write) => apply(each, write)))

  compare('transact', 100, async (model, writes, random) => {
    const work = (tx: Transaction) => {
      for (const [key, value] of writes) tx.put(key, value, ttlOf(random))
    }
    expect(await succeeds(node.db.transact(work, PATIENT))).toBe(applyAll(model, writes))
  })

  compare('a collection in a transaction', 40, async (model, writes, random) => {
    const validate = async (value: unknown) => {
      for (let turns = random.below(20); turns > 0; turns -= 1) await null
      return { value: value as Card }
    }
    const collection = node.db.collection<Card>('card/', { '~standard': { version: 1, vendor: 'test', validate } })
    const puts = writes.filter(([, value]) => value !== null)
    const work = (tx: Transaction) =>
      Promise.all(puts.map(([key, value]) => tx.collection(collection).put(key.slice(5), value!)))
    expect(await succeeds(node.db.transact(work, PATIENT))).toBe(applyAll(model, puts))
  })

  compare('change', 50, async (model, writes, random) => {
    const [key] = writes[0]!
    const changes = writes.map(([, value]) => (old: Card | null) => {
      if (value?.place === 0) throw new Error(`saw ${old?.place}`)
      return value && { place: ((old?.place ?? 0) + value.place) % 7 }
    })
    const outcomes = (calls: Promise<unknown>[]) =>
      Promise.all(calls.map((call) => call.catch((error) => error.code ?? error.message)))
    const found = await outcomes(
      changes.map((next) => node.db.change<Card>(key, next, { ...PATIENT, ...ttlOf(random) })),
    )
    const expected = changes.map(async (next) => {
      const value = next(model[key] ?? null)
      return apply(model, [key, value]) ? value : 'duplicate'
    })
    expect(found).toEqual(await outcomes(expected))
  })

  compare('setMany of Keyv', 30, async (model, writes) => {
    const call = new KeyvDecree(node.db, { prefix: '' }).setMany(writes.map(([key, value]) => ({ key, value })))
    expect(await succeeds(call)).toBe(writes.every((write) => apply(model, write)))
  })

  compare('import', 5, async (model, writes) => {
    const puts = writes.filter(([, value]) => value !== null)
    const { stdout } = await client(
      ['import', '-', '--json', '--allow', 'repeats'],
      puts.map(([key, value]) => JSON.stringify({ key, value })).join('\n'),
    )
    expect(JSON.parse(stdout).rejected).toBe(puts.filter((write) => !apply(model, write)).length)
  })

  compare('load', 6, async (model, _, random) => {
    // Large values make the batches short, and distinct keys let them overlap.
    const padding = 'x'.repeat(90_000)
    const writes = random
      .shuffled(cards(30, () => random.below(60)))
      .map(([key, value]): Write => [key, random.chance(0.1) ? null : value])
    const rejected: string[] = []
    await node.db.load(
      writes.flatMap((write, n) => [[`padding/${n}`, padding] as const, write]),
      {
        ...PATIENT,
        progressKey: random.pick([undefined, 'progress']),
        onRejected: (_, [key]) => rejected.push(key),
      },
    )
    expect(rejected).toEqual(writes.filter((write) => !apply(model, write)).map(([key]) => key))
  })

  compare('migrate', 8, async (model, writes) => {
    await node.db.load([['progress', null], ...writes.filter((write) => apply(model, write))])
    const source = 'module m; export program p(name: string, old: any) { put name {place: old.place + 1}; }'
    const isValid = Object.keys(model)
      .sort()
      .every((key) => apply(model, [key, { place: model[key]!.place + 1 }]))
    expect(await succeeds(node.admin.migrate('card/', source, { progressKey: 'progress' }))).toBe(isValid)
  })

  compare('an exact restore', 8, async (model, _, random) => {
    await node.db.load(
      [...randomWrites(random, 20), ['card/9', { place: 9 }] as const].filter((write) => apply(model, write)),
    )
    await node.admin.backup(file)
    const places = random.shuffled(Object.values(model))
    await clear()
    await node.db.load(places.map((value, n) => [`card/${n}`, value] as const))
    expect(await node.admin.restorePrefix(file, 'card/', { exact: true })).toMatchObject({ concurrent: 0, kept: 0 })
  })
})

it.each([20_000, 100_000])('a transaction can swap values while it overwrites a key %i times', async (count) => {
  await node.db.load(cards(2))
  const swap = (last: number) => (tx: Transaction) => {
    tx.put('card/c1000', { place: 9 })
    for (let n = 0; n < count; n += 1) tx.put('count', n)
    tx.put('card/c1001', { place: 0 })
    tx.put('card/c1000', { place: last })
  }
  expect(await succeeds(node.db.transact(swap(0), PATIENT))).toBe(false)
  using warnings = vi.spyOn(process, 'emitWarning')
  await node.db.transact(swap(1), PATIENT)
  expect(warnings).not.toHaveBeenCalled()
  expect(await stored()).toEqual(Object.fromEntries(cards(2, (n) => 1 - n)))
})

it('thousands of changes to an indexed record all take effect', async () => {
  const next = (old: Card | null) => ({ place: (old?.place ?? -1) + 1 })
  const values = await Promise.all(cards(3_000).map(() => node.db.change<Card>('card/a', next, PATIENT)))
  expect(new Set(values.map((value) => value?.place)).size).toBe(3_000)
  expect(await stored()).toEqual({ 'card/a': { place: 2_999 } })
})

it('a change cannot create a duplicate key, even if the next change deletes it', async () => {
  await node.db.put('seat/a/ann', 'x')
  const calls = [null, 'x', 'y', null].map((value) => succeeds(node.db.change('seat/b/ann', () => value)))
  expect(await Promise.all(calls)).toEqual([true, false, false, true])
})

async function interruptRestore(prefix: string, afterWrites: number): Promise<void> {
  const backup = await openBackup(file)
  const interrupt = (written: number) => written >= afterWrites && expect.fail('interrupted')
  const attempt = withBulkRunner({ servers: [node.address], credentials: credentialsOf({}) }, undefined, (runner) =>
    restorePrefix(runner, backup, prefix, { exact: true }, undefined, interrupt),
  )
  await expect(attempt.finally(backup.close)).rejects.toThrow('interrupted')
}

describe.each([200, ATOMIC_RECORDS_MAX + 400])('an exact restore of %i rotated values', (count) => {
  const saved = Object.fromEntries(cards(count))
  async function backUpAndReplace(placeOf: (n: number) => number): Promise<void> {
    await node.db.load(cards(count), PATIENT)
    await node.admin.backup(file)
    await clear()
    await node.db.load(cards(count, placeOf), PATIENT)
  }

  it('can be repeated after an interruption, and keeps owned keys', async () => {
    await backUpAndReplace((n) => (n + 1) % count)
    await node.db.put('comment', 1, { owner: 'card/c1001' })
    await interruptRestore('card/', 1)
    expect(JSON.stringify(await stored()).includes('$replacing')).toBe(count > ATOMIC_RECORDS_MAX)
    expect(await client(['restore', file, 'card/', '--exact'])).toMatchObject({ status: 0 })
    expect(await stored()).toEqual(saved)
    expect(await node.db.get('comment')).toBe(1)
  })

  it.each([false, true])(
    'leaves a record unchanged if a key outside the prefix has its value (interrupted: %s)',
    async (isInterrupted) => {
      await backUpAndReplace((n) => (n === 0 ? -1 : 1 + (n % (count - 1))))
      await node.db.put('card/other', { place: 0 })
      if (isInterrupted) await interruptRestore('card/c', count - 1)
      const found = await node.admin.restorePrefix(file, 'card/c', { exact: true })
      expect(found).toMatchObject({
        ...(!isInterrupted && { written: count - 1 }),
        concurrent: 0,
        rejected: [{ key: 'card/c1000' }],
      })
      expect(await stored()).toEqual({ ...saved, 'card/c1000': { place: -1 }, 'card/other': { place: 0 } })
    },
  )
})

it.each([0, 900_000])('an exact restore leaves a blocked chain of values unchanged (%i bytes each)', async (bytes) => {
  await node.db.load(
    cards(4).map(([key, card]) => [key, { ...card, text: 'x'.repeat(bytes) }] as const),
    PATIENT,
  )
  await node.admin.backup(file)
  await clear()
  await node.db.load([...cards(4, (n) => n + 1), ['card/other', { place: 0 }]])
  const before = await stored()
  expect((await node.admin.restorePrefix(file, 'card/c', { exact: true })).rejected).toHaveLength(4)
  expect(await stored()).toEqual(before)
})

it('an exact restore recreates an owner whose value has moved to the key that it owned', async () => {
  await node.db.run('put "card/a" {place: 1}; put "card/b" {place: 2} ttl "card/a";')
  await node.admin.backup(file)
  await node.db.run('delete "card/a"; put "card/b" {place: 1};')
  expect(await client(['restore', file, 'card/', '--exact'])).toMatchObject({ status: 0 })
  expect((await node.db.run('return [get "card/a", owned("card/a")];')).value).toEqual([{ place: 1 }, ['card/b']])
})

it('an exact restore deletes a new owner that has taken the value of the key that it owns', async () => {
  await node.db.put('card/a', { place: 1 })
  await node.admin.backup(file)
  await node.db.run('delete "card/a"; put "card/b" {place: 1}; put "card/a" {place: 2} ttl "card/b";')
  expect(await client(['restore', file, 'card/', '--exact'])).toMatchObject({ status: 0 })
  expect(await stored()).toEqual({ 'card/a': { place: 1 } })
})

it('an exact restore replaces a value that is too deep to be kept in a placeholder', async () => {
  const count = ATOMIC_RECORDS_MAX + 1
  await node.db.load(cards(count))
  await node.admin.backup(file)
  await clear()
  await node.db.load(cards(count, (n) => (n + 1) % count))
  await node.db.run('x = 1; for _ in range(30) { x = [x]; } put "card/c1000" {place: 1, x: x};')
  expect(await client(['restore', file, 'card/', '--exact'])).toMatchObject({ status: 0 })
  expect(await stored()).toEqual(Object.fromEntries(cards(count)))
})
