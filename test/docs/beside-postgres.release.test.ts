import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { ProcessCluster } from '../support/cluster.ts'
import { runCommand } from '../support/commands.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { readPage } from './blocks.ts'
import { commandsOf, withCompiledScripts } from './shell.ts'

/** Runs the blocks of a page in order, and returns the output of its SQL. */
async function follow(page: string, lastQuery?: string): Promise<string[]> {
  await using postgres = await PostgresServer.start()
  await using cluster = await ProcessCluster.start(1)
  postgres.query(`CREATE TABLE account (id int, holder text, balance numeric(9, 2), opened_at timestamptz);
    INSERT INTO account VALUES (1, 'Ann', 4.99, '2026-06-01'), (2, 'null', 10, '2026-07-01');
    CREATE USER reports; GRANT CREATE ON DATABASE postgres TO reports`)
  const place = {
    cwd: cluster.directory,
    env: {
      ...process.env,
      PATH: `${postgres.bin}:${process.env.PATH}`,
      DECREE_SERVER_IP: cluster.addresses.join(),
      DECREE_TIMEOUT: '60s',
    },
  }
  const results: string[] = []
  for (const block of readPage(page).blocks.filter(({ language }) => language !== 'table')) {
    if (block.language === 'decree') writeFileSync(join(place.cwd, block.note), block.text)
    else if (block.language === 'sql') results.push(postgres.query(`\\cd '${place.cwd}'\n${block.text}`))
    else
      for (const command of commandsOf(block)) {
        const line = withCompiledScripts(command).replace(/postgres:\S+/, postgres.url('postgres', 'reports'))
        expect(await runCommand(['sh', '-c', line], place)).toMatchObject({ status: block.note === 'erase' ? 5 : 0 })
      }
  }
  return lastQuery === undefined ? results : [...results, postgres.query(lastQuery)]
}

test('the page leads from a table to Decree, and back to a report', async () => {
  expect(await follow('docs/beside-postgres.md')).toEqual([
    'COPY 2',
    'CREATE VIEW\n2026|17.49',
    expect.stringMatching(/^00:00:.*\|t$/),
    'CREATE INDEX',
    expect.stringContaining('ALTER DEFAULT PRIVILEGES'),
  ])
})

test('the page on archives moves a record, which the view still shows, and moves it back', async () => {
  const state = 'SELECT value, (SELECT count(*) FROM ledger._archive_entry), cents FROM ledger._raw_entry, ledger.entry'
  expect(await follow('docs/archive.md', state)).toEqual([
    expect.stringMatching(/^250\nentry\|1\|90 days/),
    'UPDATE 1\nUPDATE 0',
    '',
    '{"at": 1767225600000, "cents": 250, "amount": 250}|0|250',
  ])
})
