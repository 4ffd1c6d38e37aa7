import { spawn } from 'node:child_process'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { administer } from '../../client/admin.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { killAndWait, runCommand } from '../support/commands.ts'
import { connect } from '../support/patience.ts'
import { leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'
import { readPage } from './blocks.ts'
import { withCompiledScripts } from './shell.ts'

it('the commands in "Undo a mistake" find out who deleted a prefix, and bring it back', async () => {
  const story = /## Undo a mistake.*?\n###/s.exec(readPage('docs/operating/recovery.md').text)?.[0] ?? ''
  const [backUp = '', mistake = '', when = '', who = '', undo = ''] = Array.from(
    story.matchAll(/^\$ (.*)/gm),
    ([, line]) => withCompiledScripts(line!.replace('/backups', 'backups').replace('/var/log/decree/', '')),
  )
  const [servers = ''] = await freeAddresses(1)
  await using cluster = new ProcessCluster([servers], () => ({ prefix: [], options: [] }))
  const cwd = cluster.directory
  cluster.start(servers, { options: ['--audit-log', join(cwd, 'audit.jsonl')] })
  await leaderOf([servers])
  const { secret: token } = await administer(servers).tokens.add({ name: 'cleanup', admin: true })
  const env = { ...process.env, DECREE_SERVER_IP: servers, DECREE_TOKEN: token, DECREE_TIMEOUT: '60s' }
  const run = async (line: string) => (await runCommand(['sh', '-c', line], { cwd, env })).stdout
  await using db = await connect({ servers, token })
  await db.load([
    ['account/ann', 100],
    ['account/closed', 0],
  ])

  const backups = join(cwd, 'backups')
  mkdirSync(backups)
  await administer({ servers, token }).backup(join(backups, 'decree-20000101T000000Z.gz'))
  writeFileSync(join(backups, 'decree-20000101T000000Z.gz.changes-1'), '')
  const backup = spawn('sh', ['-c', `exec ${backUp} --keep 1`], { cwd, env, stdio: ['ignore', 'ignore', 'inherit'] })
  onTestFinished(() => killAndWait(backup))
  await waitFor('the old files to be deleted', () => !readdirSync(backups).join().includes('-2000'))
  await waitFor('the recording', () => readdirSync(backups).join().includes('.changes-1'))
  await db.run('put "account/ann" 70; delete "account/closed";')
  const good = new Date()

  expect(await run(mistake)).toMatch(/the revision before this change was \d+/)
  const revision = await waitFor(
    'the deletion',
    async () => /revision (\d+) {2}"account\/ann" {2}deleted/.exec(await run(when))?.[1],
  )
  const line = await waitFor('the audit log', async () => JSON.parse(await run(who.replace('2345678', revision))))
  expect(line).toMatchObject({ token: 'cleanup', keys: ['account/ann'] })
  expect(await run(undo.replace('2026-12-28T14:02:59Z', good.toISOString()))).toMatch(/1 entry .* revision \d+/)
  expect((await db.run('return scan "account/";')).value).toEqual([['account/ann', 70]])
  expect(await run(withCompiledScripts('decree-client doctor --backups backups'))).toMatch(/backup is [\d.]+ s behind/)
  await killAndWait(backup)
})
