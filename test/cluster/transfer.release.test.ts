import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { Database } from '../../client/index.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { type ProcessCluster, withCluster } from '../support/cluster.ts'
import { CLIENT, run } from '../support/commands.ts'
import { leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

/**
 * The number of entries to import. It is large so that, even on a fast machine, the import is still running when the
 * test kills a process.
 */
const ENTRIES = 20_000
/**
 * The timeout for tests that import all entries, in ms. An import usually takes a few seconds, but can take several
 * times as long on a busy machine.
 */
const SLOW_MS = 240_000

let directory: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-transfer-'))
})

afterEach(() => rmSync(directory, { recursive: true }))

/** Writes a CSV file that is large enough to take several seconds to import, and returns its path. */
function writeTable(): string {
  const file = join(directory, 'users.csv')
  const rows = Array.from({ length: ENTRIES }, (_, n) => `user/${n},name of ${n},${n}`)
  writeFileSync(file, `key,name,number\n${rows.join('\n')}\n`)
  return file
}

/** Runs the CLI client inside the test process, because spawning a child process is much slower. */
function client(cluster: ProcessCluster, ...args: readonly string[]): ReturnType<typeof runClient> {
  return runClient(['--server-ip', cluster.addresses.join(), ...args])
}

/** Checks that every entry was written exactly once. */
async function expectAllOnce(db: Database): Promise<void> {
  const found = { entries: 0, rewritten: 0 }
  let after: string | null = null
  do {
    const program = `
      entries = scan "user/" after $after limit 500;
      rewritten = 0;
      for key, value in entries { if version key != 0 { rewritten = rewritten + 1; } }
      if len(entries) == 0 { return [0, 0, null]; }
      return [len(entries), rewritten, entries[len(entries) - 1][0]];
    `
    const { value } = await db.run(program, { after })
    const [entries, rewritten, last] = value as readonly [number, number, string | null]
    found.entries += entries
    found.rewritten += rewritten
    after = last
  } while (after !== null)
  expect(found).toEqual({ entries: ENTRIES, rewritten: 0 })
}

describe('client import', () => {
  it('resumes after being killed, and writes no entry twice', { timeout: SLOW_MS }, async () => {
    await withCluster([], async (cluster, db) => {
      const file = writeTable()
      const args = ['--server-ip', cluster.addresses.join(), 'import', file]
      for (const last of ['user/2000', 'user/8000']) {
        const importing = spawn(process.execPath, [CLIENT, ...args, ...(last === 'user/2000' ? [] : ['--resume'])])
        const ended = once(importing, 'exit')
        await waitFor(`the entry ${last}`, async () => (await db.get(last)) !== null)
        importing.kill('SIGKILL')
        expect(await ended).toEqual([null, 'SIGKILL'])
      }
      const { status, stdout } = await runClient([...args, '--resume'])
      expect(status).toBe(0)
      expect(stdout).toMatch(
        /^imported 20,000 entries in [\d.]+ s, [\d,]+ of them earlier\nthe revision before .* \d+\n$/,
      )
      await expectAllOnce(db)
      const again = await run(CLIENT, [...args, '--resume'])
      expect(again).toMatchObject({ status: 2, stderr: expect.stringMatching(/^there is no import to continue: /) })
      expect((await client(cluster, 'export', 'import-progress/')).stdout).toBe('')
    })
  })

  it('continues when the leader is killed', { timeout: SLOW_MS }, async () => {
    await withCluster([], async (cluster, db) => {
      const importing = runClient(['--server-ip', cluster.addresses.join(), 'import', writeTable()])
      await waitFor('the first entries', async () => (await db.get('user/2000')) !== null)
      await cluster.kill(await leaderOf(cluster.addresses))
      expect(await importing).toMatchObject({ status: 0 })
      await expectAllOnce(db)
    })
  })
})

describe('client export', () => {
  const values = {
    int: 9007199254740993n,
    text: [
      '12',
      '007',
      'true',
      '',
      ' a ',
      '"quoted"',
      'a,b;c\td|e',
      'two\nlines',
      'CR\r\n',
      'null',
      '😀',
      '=1+1',
      '\\N',
    ],
    bytes: new Uint8Array([0, 255]),
    map: { a: 1, b: null, 'c d': [true, {}] },
  }
  const entries = [
    ...Object.entries(values),
    ...values.text.map((text, n): [string, string] => [`text/${n}`, text]),
    ['key', 'value'] as const,
    ['"k", 1', 1.5] as const,
    [' blanks\t', false] as const,
    ['-a\rb', 1] as const,
  ]

  it.each(['jsonl', 'json', 'csv', 'tsv'])('round-trips through import as %s', async (format) => {
    await withCluster(
      [],
      async (cluster, db) => {
        await db.load(entries)
        await db.run('put "float" 4.0; put "session" 1 ttl 3600000;')
        const expiry = (await db.run('return expires "session";')).value
        const before = await client(cluster, 'export')
        const file = join(directory, `all.${format}`)
        writeFileSync(file, (await client(cluster, 'export', '--format', format)).stdout)
        await db.run('for key, value in scan "" { delete key; }')
        expect(await client(cluster, 'import', file)).toMatchObject({ status: 0, stderr: '' })
        expect(await client(cluster, 'export')).toEqual(before)
        expect(before.stdout.split('\n')).toHaveLength(entries.length + 3)
        expect((await db.run('return expires "session";')).value).toBe(expiry)
      },
      1,
    )
  })

  it('writes map fields as columns, and reports entries that do not fit the columns', async () => {
    await withCluster(
      [],
      async (cluster, db) => {
        await db.load([
          ['user/a', { name: 'Ann', zip: '01067' }],
          ['user/b', { name: 'Ben, Jr.' }],
          ['x', 1],
        ])
        const args = ['--format', 'csv', '--columns', 'name,zip']
        const { stdout } = await client(cluster, 'export', 'user/', ...args)
        expect(stdout).toBe('key,name,zip\nuser/a,Ann,01067\nuser/b,"Ben, Jr.",\n')
        const all = await client(cluster, 'export', ...args)
        const message = 'error: the entry "x" is not a map, so it cannot be split into columns; omit --columns\n'
        expect(all).toMatchObject({ status: 1, stderr: message })
        const fewer = await client(cluster, 'export', 'user/', '--format', 'csv', '--columns', 'name')
        expect(fewer.stderr).toBe(
          'error: the entry "user/a" has the field "zip", which has no column; add it to --columns\n',
        )
      },
      1,
    )
  })
})
