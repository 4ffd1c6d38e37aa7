import { expect, test } from 'vitest'
import type { ArchiveRecord } from '../../admin/modules/archives.ts'
import { type Batch, type Count, findFaults, judge, type Sides, successorOf } from './verdict.ts'

/** Both sides agree on two batches. The pending one has two new records and a repeat. */
const OWN = { batch: 2, records: 10, checksum: 100 }
const NONE = { batch: 0, records: 0, checksum: 0 }
const PENDING: Batch = {
  from: { ...OWN, revision: 50 },
  to: { batch: 3, skipped: [] },
  before: 0,
  records: [1, 2, 4].map((hash) => ({ key: `k${hash}`, revision: 1, row: '', hash, isRepeat: hash === 4 })),
}

function decree(change: Partial<ArchiveRecord> = {}): ArchiveRecord {
  return { ...OWN, key: '', module: '', name: '', copy: '', before: 0, moved: '', revision: 50, ...change }
}

const MOVED = decree({ batch: 3, records: 11, checksum: 102, moved: '011', revision: 60 })
const EARLIER = decree({ batch: 1, records: 4, checksum: 40 })
const LATER = decree({ batch: 5, records: 20, checksum: 200 })
const sidesWith = (change: Partial<Sides>): Sides => ({
  progress: decree(),
  own: OWN,
  isInUse: true,
  isCounted: true,
  pending: undefined,
  ...change,
})

test.each<[string, Partial<Sides>, string]>([
  ['the totals are equal', {}, 'agree'],
  ['nothing was ever archived', { progress: undefined, own: NONE, isInUse: false }, 'agree'],
  ['SQL has touched the rows', { isCounted: false }, 'count'],
  ['the store was replaced', { isReplaced: true }, 'count'],
  ["Decree's key is gone", { progress: undefined }, 'count'],
  ['Decree is behind', { progress: EARLIER }, 'count'],
  ['Decree is ahead', { progress: LATER }, 'count'],
  ['only the checksum differs', { progress: decree({ checksum: 1 }) }, 'count'],
  ['the schema lacks an erasure', { progress: decree({ amendedMs: 2 }), amendedMs: 1 }, 'count'],
  ['Decree has no record of an erasure', { progress: decree({ amendedMs: 1 }), amendedMs: 2 }, 'agree'],
  ['Decree has not seen the batch', { pending: PENDING }, 'send'],
  ['Decree has not seen a batch of 0.9.0', { pending: { ...PENDING, from: OWN } }, 'send'],
  ['Decree has deleted the batch', { pending: PENDING, progress: MOVED }, 'settle'],
  [
    'Decree has deleted the batch, and SQL has touched the rows',
    { pending: PENDING, progress: MOVED, isCounted: false },
    'count',
  ],
  [
    'Decree has deleted another batch with that number',
    { pending: PENDING, progress: { ...MOVED, checksum: 1 } },
    'count',
  ],
  [
    "Decree's key was restored to the state before the batch",
    { pending: PENDING, progress: decree({ revision: 70 }) },
    'count',
  ],
])('if %s, the verdict is right', (_, change, type) => {
  const { isTrusted, step } = judge(sidesWith(change))
  expect(isTrusted ? (step?.type ?? 'agree') : 'count').toBe(type)
})

const RECREATED = decree(successorOf(OWN, 1_000))

test.each<[string, Partial<Sides>, Partial<Count>, string]>([
  ['the rows are intact', {}, {}, ''],
  ['a value has changed', {}, { changed: 1 }, 'changes'],
  ['a restore has undone an erasure', { progress: decree({ amendedMs: 1 }) }, {}, 'changes'],
  ['a row is missing', {}, { records: 9 }, 'loss'],
  ['a row was exchanged', {}, { checksum: 1 }, 'loss'],
  ["another history's row was inserted", {}, { outside: 1 }, 'loss'],
  ['a row is missing while a batch is moved', { pending: PENDING, progress: MOVED }, { records: 9 }, 'loss'],
  ['a batch is moved', { pending: PENDING, progress: MOVED }, OWN, ''],
  ['PostgreSQL was restored', { progress: LATER }, OWN, 'loss behind'],
  ['the missing rows were inserted', { progress: LATER }, {}, 'behind'],
  ['PostgreSQL was restored with a batch', { progress: LATER, pending: PENDING }, OWN, 'loss behind'],
  [
    'PostgreSQL was restored with a batch that was never sent',
    { progress: { ...LATER, skipped: [[3, 3]] }, pending: PENDING },
    OWN,
    'loss behind',
  ],
  [
    'PostgreSQL has only another history',
    { progress: EARLIER, own: { ...OWN, skipped: [[1, 1]] }, isReplaced: true },
    { records: 0, outside: 10 },
    'loss behind',
  ],
  ['Decree was restored', { progress: EARLIER, isReplaced: true }, { outside: 6 }, ''],
  ['Decree was restored to before a change in SQL', { amendedMs: 1, isReplaced: true }, {}, 'changes'],
  [
    'Decree was restored to before the archive',
    { progress: undefined, amendedMs: 1, isInUse: false, isReplaced: true },
    {},
    'changes',
  ],
  ['Decree has yet to record a change in SQL', { amendedMs: 1 }, {}, ''],
  ['Decree was restored, and a value has changed', { progress: EARLIER, isReplaced: true }, { changed: 1 }, 'changes'],
  ['another store has the state before the batch', { pending: PENDING, isReplaced: true }, {}, ''],
  ["only Decree's key was restored", { progress: EARLIER }, {}, 'loss ahead behind'],
  ["Decree's key and a row are gone", { progress: undefined }, { records: 9 }, 'loss loss ahead behind'],
  ["Decree's key is gone during a batch", { progress: undefined, pending: PENDING }, {}, 'loss ahead behind'],
  [
    "Decree's key is gone, and a dump is from before the first batch",
    { progress: undefined, own: NONE },
    {},
    'loss ahead behind',
  ],
  ["Decree's key was deleted after the archive was emptied", { progress: undefined, isInUse: false }, {}, ''],
  ["the dump from which Decree's key was recreated is restored again", { progress: RECREATED }, OWN, 'loss behind'],
])('if %s, the count finds the right faults', (_, change, difference, expected) => {
  const sides = sidesWith(change)
  const { basis, isAhead, isBehind } = judge(sides)
  const faults = findFaults('entry', sides, { ...basis, changed: 0, outside: 0, ...difference })
  const found = [...faults.map(({ acceptance }) => acceptance), isAhead && 'ahead', isBehind && 'behind']
  expect(found.filter(Boolean).join(' ')).toBe(expected)
})
