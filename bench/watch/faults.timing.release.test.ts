import { expect, test } from 'vitest'
import { runWatchers, watchersNotes, watchersTable } from './faults.ts'

test('every watcher converges with the store after nodes are killed', { timeout: 300_000 }, async () => {
  const { signal } = new AbortController()
  const watched = await runWatchers({ watchers: 100, seconds: 10, server: [] }, signal, () => {})
  expect(watched.problems).toEqual([])
  expect(watched.kills).toBeGreaterThan(0)
  expect(watched.writes).toBeGreaterThan(0)
  expect(watched.batches.ordinary).toBeGreaterThan(watched.writes)
  expect(watchersTable(watched).rows).toContainEqual(['watchers', '100'])
  expect(watchersNotes(watched)).toEqual(['At the end, the copy of every watcher matched the store.'])
})
