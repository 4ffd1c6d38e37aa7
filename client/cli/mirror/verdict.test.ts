import { expect, test } from 'vitest'
import type { ArchiveRecord } from '../../admin/modules/archives.ts'
import { type Batch, basisOf, type Count, judge, type Sides } from './verdict.ts'

/** Both sides agree on two batches. The pending one has two new records and a repeat. */
const OWN = { batch: 2, records: 10, checksum: 100 }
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
  isCounted: true,
  pending: undefined,
  ...change,
})

test.each<[string, Partial<Sides>, string]>([
  ['the totals are equal', {}, 'agree'],
  ['nothing was ever archived', { progress: undefined, own: { batch: 0, records: 0, checksum: 0 } }, 'agree'],
  ['SQL has touched the rows', { isCounted: false }, 'count'],
  ['the store was replaced', { isReplaced: true }, 'count'],
  ["Decree's key is gone", { progress: undefined }, 'count'],
  ['Decree is behind', { progress: EARLIER }, 'count'],
  ['Decree is ahead', { progress: LATER }, 'count'],
  ['only the checksum differs', { progress: decree({ checksum: 1 }) }, 'count'],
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
  expect(judge(sidesWith(change)).type).toBe(type)
})

test.each<[string, Partial<Sides>, Partial<Count>, string]>([
  ['the rows are intact', {}, {}, ''],
  ['a value has changed', {}, { changed: 1 }, 'changed'],
  ['a row is missing', {}, { records: 9 }, 'lost'],
  ['a row was exchanged', {}, { checksum: 1 }, 'lost'],
  ['a row is missing while a batch is moved', { pending: PENDING, progress: MOVED }, { records: 9 }, 'lost'],
  ['a batch is moved', { pending: PENDING, progress: MOVED }, OWN, ''],
  ['PostgreSQL was restored', { progress: LATER }, OWN, 'lost behind'],
  ['the missing rows were inserted', { progress: LATER }, {}, ''],
  ['PostgreSQL was restored with a batch', { progress: LATER, pending: PENDING }, OWN, 'lost behind aside'],
  [
    'PostgreSQL has only another history',
    { progress: EARLIER, own: { ...OWN, skipped: [[1, 1]] } },
    { records: 0, outside: 10 },
    'rewound lost behind forked',
  ],
  [
    'PostgreSQL has both histories',
    { progress: EARLIER, own: { ...OWN, skipped: [[1, 1]] } },
    { outside: 10 },
    'rewound forked',
  ],
  ['Decree was restored', { progress: EARLIER }, { outside: 6 }, 'rewound'],
  [
    'Decree was restored, and a value has changed',
    { progress: EARLIER },
    { outside: 6, changed: 1 },
    'changed rewound',
  ],
  ["Decree's key and all rows are gone", { progress: undefined, shown: 10 }, {}, 'rewound'],
  ['another store has the state before the batch', { pending: PENDING, isReplaced: true }, {}, 'rewound aside'],
  ["Decree's key is gone during a batch", { progress: undefined, pending: PENDING }, {}, 'rewound aside'],
])('if %s, the count finds the right faults', (_, change, difference, expected) => {
  const sides = sidesWith(change)
  const { faults, isBehind, isForked, setsPendingAside } = judge(sides, {
    ...basisOf(sides),
    changed: 0,
    outside: 0,
    ...difference,
  })
  expect(
    [...faults, isBehind && 'behind', isForked && 'forked', setsPendingAside && 'aside'].filter(Boolean).join(' '),
  ).toBe(expected)
})
