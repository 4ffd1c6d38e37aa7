// A module with counters, random writes to it, and a recount that shares no code with the store.
import { expect } from 'vitest'
import type { Database } from '../../client/index.ts'
import type { Random } from '../support/random.ts'
import type { Rows } from './shop.ts'

export const TALLY = `module tally;
type Task = {labels: [string], points: int};
key task("task", id: string): Task;
index all of task(id) count();
index byLabel of task(labels, id) count(labels) sum(points);
export program summary() {
  groups = [[g.labels, t.count, t.sum] for g, t in scan byLabel() groups limit 100];
  return {count: all().count, groups: groups, third: [c.id for _, c in scan all() columns offset 2 limit 1]};
}
`

type Task = { labels: string[]; points: number }

export const tasks = (count: number) =>
  Array.from({ length: count }, (_, n): [string, Task] => [`task/${n}`, { labels: ['any', `l${n % 3}`], points: n }])

/** Writes, deletes, or writes with an expiry. With `owner`, also attaches records to that key and deletes it. */
export function writeRandomly(db: Database, random: Random, owner?: string): Promise<unknown> {
  const k = `task/${random.below(60)}`
  const v = {
    labels: Array.from({ length: random.below(3) }, () => `l${random.below(4)}`),
    points: random.below(99) - 20,
  }
  const choice = random.below(owner === undefined ? 4 : 6)
  if (choice === 0) return db.delete(k)
  if (choice < 4 || owner === undefined) return db.put(k, v, choice === 1 ? { ttlMs: 1 + random.below(40) } : {})
  return choice === 4 ? db.run('put $owner $v; put $k $v ttl $owner;', { k, v, owner }) : db.delete(owner)
}

export async function hasNoExpiringTask(db: Database): Promise<boolean> {
  return (await db.run('return len([k for k, _ in scan "task/" if expires k != null]);')).value === 0
}

/** Compares the counters with the records in `rows`, which must not change meanwhile. */
export async function checkTally(rows: Rows, db: Database): Promise<void> {
  const records = [...rows].filter(([key]) => key.startsWith('task/')) as [string, Task][]
  const groups = [...new Set(records.flatMap(([, { labels }]) => labels))].sort().map((label) => {
    const members = records.filter(([, { labels }]) => labels.includes(label))
    return [label, members.length, members.reduce((sum, [, { points }]) => sum + points, 0)]
  })
  expect((await db.call('tally.summary')).value).toEqual({
    count: records.length,
    groups,
    third: [records[2]![0].slice('task/'.length)],
  })
}
