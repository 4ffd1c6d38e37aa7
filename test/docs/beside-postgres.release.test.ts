import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { ProcessCluster } from '../support/cluster.ts'
import { runCommand } from '../support/commands.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { readPage } from './blocks.ts'
import { commandsOf, withCompiledScripts } from './shell.ts'

test('the page leads from a table to Decree, and back to a report', async () => {
  await using postgres = await PostgresServer.start()
  await using cluster = await ProcessCluster.start(1)
  postgres.query(`CREATE TABLE account (id int, holder text, balance numeric(9, 2), opened_at timestamptz);
    INSERT INTO account VALUES (1, 'Ann', 4.99, '2026-06-01'), (2, 'null', 10, '2026-07-01');
    CREATE USER reports; GRANT CREATE ON DATABASE postgres TO reports`)
  const place = {
    cwd: cluster.directory,
    env: { ...process.env, DECREE_SERVER_IP: cluster.addresses.join(), DECREE_TIMEOUT: '60s' },
  }
  const results: string[] = []
  for (const block of readPage('docs/beside-postgres.md').blocks.filter(({ language }) => language !== 'table')) {
    if (block.language === 'decree') writeFileSync(join(place.cwd, block.note), block.text)
    else if (block.language === 'sql') results.push(postgres.query(`\\cd '${place.cwd}'\n${block.text}`))
    else
      for (const command of commandsOf(block)) {
        const line = withCompiledScripts(command).replace(/postgres:\S+/, postgres.url('postgres', 'reports'))
        expect(await runCommand(['sh', '-c', line], place)).toMatchObject({ status: 0 })
      }
  }
  expect(results).toEqual(['COPY 2', 'CREATE VIEW\n2026|17.49', expect.stringMatching(/^00:00:/), 'CREATE INDEX'])
})
