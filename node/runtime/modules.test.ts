import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { openLocal, startCluster } from '../../client/local.ts'

const COUNTER = 'module counter; export program add() { put "count" (get "count") + 1; return get "count"; }'

test('a module survives a restart and the replacement of the only member, and does not count as a key', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-modules-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  await using cluster = await startCluster({ nodes: 1, directory })
  await cluster.modules.deploy(COUNTER)
  const first = await cluster.leader()
  const second = await cluster.add()
  await cluster.remove(first)
  await second.restart()
  await using db = await cluster.connect()
  expect(await db.call('counter.add')).toMatchObject({ value: 1 })
  await expect.poll(async () => (await second.status())?.held.entries).toBe(1)
})

test('watches and the history do not show modules', async () => {
  await using db = await openLocal({ history: true })
  const before = await db.put('count', 0)
  await db.modules.deploy(COUNTER)
  const { revision } = await db.put('count', 1)
  expect(await db.count('', { at: revision })).toBe(1)
  for (const options of [{ after: 0n }, { after: before.revision }, { after: before.revision, previous: true }]) {
    const keys = new Set<string>()
    for await (const batch of db.watch('', options)) {
      for (const { key } of batch.changes) keys.add(key)
      if (batch.revision >= revision) break
    }
    expect([...keys]).toEqual(['count'])
  }
})
