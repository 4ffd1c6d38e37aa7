import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { ACCESS_KEY } from '../../access/index.ts'
import { decodeEntry } from '../format/rows.ts'
import { openDiskStore, Salvage, textOf } from '../index.ts'
import { accepted, decree, marks, merge, type PatchParts } from '../testing/conformance.ts'
import { damageEntry, destroyBlockWith, flipBitIn, sortedFilesIn } from '../testing/damage.ts'

const keyAt = (n: number) => `key ${1_000 + n}`
const range = (from: number, to: number, step = 1) =>
  Array.from({ length: (to - from) / step }, (_, n) => from + step * n)
const entriesOf = (numbers: readonly number[], text: string | null) =>
  Object.fromEntries(numbers.map((n) => [keyAt(n), text && `${text} ${n} `.repeat(20)]))

let directory: string
let model: Record<string, unknown>

/** Two checkpoints, of which the second replaces or deletes some keys, and a log. */
beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'decree-salvage-'))
  const patches: NonNullable<PatchParts['entries']>[] = [
    { ...entriesOf(range(0, 600), 'old'), [ACCESS_KEY]: 'the tokens' },
    { ...entriesOf(range(0, 600, 3), 'new'), ...entriesOf(range(1, 601, 3), null) },
    { ...entriesOf([300], 'logged'), ...entriesOf([2], null), late: 'logged' },
  ]
  const store = await openDiskStore(directory, { checkpointsOnClose: false })
  for (const [index, entries] of patches.entries()) {
    await store.write([merge(index + 1, { entries }), marks(index + 1, index + 1), { type: 'forget', through: 3 }])
    if (index < 2) await store.measure(true)
  }
  await store.close()
  model = Object.fromEntries(Object.entries(Object.assign({}, ...patches)).filter(([, value]) => value !== null))
})

afterEach(() => rmSync(directory, { recursive: true }))

async function salvaged() {
  const contents = () => readdirSync(directory).map((name) => readFileSync(join(directory, name)).toString('base64'))
  const before = contents()
  const salvage = await Salvage.open(directory)
  const skipped: string[] = []
  const rows = [...salvage.entries((key) => skipped.push(key))].flat()
  salvage.close()
  expect(contents()).toEqual(before)
  const saved = Object.fromEntries(rows.map(({ key, value }) => [textOf(key), decodeEntry(value).value]))
  return { saved, skipped, warnings: [...salvage.warnings], head: salvage.head }
}

it('saves everything if the parity corrects the damage', async () => {
  flipBitIn(directory, 'new 150 ')
  expect(await salvaged()).toMatchObject({ saved: model, skipped: [], warnings: [], head: { slot: 3, tokens: true } })
})

it('names the range of a lost block, and never saves a version that the block may have replaced', async () => {
  destroyBlockWith(directory, 'new 303 ')
  const { saved, skipped, warnings } = await salvaged()
  expect(model).toMatchObject(saved)
  // The log has a newer version of the first key, and the block had none of the second.
  expect(Object.keys(saved)).toEqual(expect.arrayContaining([keyAt(300), keyAt(302)]))
  expect(Object.keys(model).filter((key) => !(key in saved) && !skipped.includes(key))).toEqual([])
  expect(skipped).toEqual(expect.arrayContaining([keyAt(303), keyAt(304)]))
  expect(skipped.length).toBeLessThan(100)
  expect(warnings).toEqual([expect.stringMatching(/^Keys from "key 1[23]\d*" to "key 13\d*" may be missing\.$/)])
})

it('finds the accepted decree in the log if its block is lost', async () => {
  const store = await openDiskStore(directory, { checkpointsOnClose: false })
  // A large decree has a block of its own.
  const entries = { latest: 'only accepted '.repeat(5_000) }
  await store.measure(true)
  await store.write([accepted(4, decree(4, { entries }))])
  await store.measure(true)
  await store.write([merge(4, { entries }), marks(4, 4)])
  await store.close()
  destroyBlockWith(directory, 'only accepted')
  expect(await salvaged()).toMatchObject({ saved: { ...model, ...entries }, warnings: [] })
})

it('reports the tokens if they were in a lost range', async () => {
  destroyBlockWith(directory, 'the tokens')
  const { skipped, warnings } = await salvaged()
  expect(skipped).toEqual([ACCESS_KEY])
  expect(warnings).toEqual([expect.stringContaining('Keys from the first key to "key 10')])
})

it('reports that there may have been tokens if their range and the state are lost', async () => {
  destroyBlockWith(directory, 'state')
  destroyBlockWith(directory, 'the tokens')
  rmSync(join(directory, 'journal-1'))
  expect((await salvaged()).skipped).toContain(ACCESS_KEY)
})

it('saves the newer files if an older one is missing', async () => {
  rmSync(
    join(directory, sortedFilesIn(directory).find((name) => readFileSync(join(directory, name)).includes('old 5 '))!),
  )
  const { saved, warnings } = await salvaged()
  expect(saved).toEqual(
    Object.fromEntries(Object.entries(model).filter(([, value]) => /^(new|logged)/.test(`${value}`))),
  )
  expect(warnings).toEqual([expect.stringMatching(/^Keys from the first key to "key 1599" may be missing/)])
})

it('reads the files without their list, and says that it cannot be sure', async () => {
  for (const name of ['list-1', 'list-2']) rmSync(join(directory, name))
  const { saved, warnings } = await salvaged()
  expect(saved).toEqual(model)
  expect(warnings).toEqual([expect.stringContaining('deleted keys may reappear')])
})

it('saves the writes in the log if the lists and all sorted files are missing', async () => {
  for (const name of ['list-1', 'list-2', ...sortedFilesIn(directory)]) rmSync(join(directory, name))
  const { saved, warnings } = await salvaged()
  expect(saved).toEqual(model)
  expect(warnings).toContainEqual(expect.stringContaining('Entries and access tokens may be missing'))
})

it.each(['garble', 'lose'] as const)('skips an entry that the node cannot read (%s)', async (how) => {
  await damageEntry(directory, keyAt(5), how)
  const { saved, skipped } = await salvaged()
  expect([skipped, { ...saved, [keyAt(5)]: model[keyAt(5)] }]).toEqual([[keyAt(5)], model])
})
