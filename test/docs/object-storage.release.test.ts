// Follows the steps for object storage in the manual with a real S3 server and rclone.

import { spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { administer } from '../../client/admin.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { killAndWait, runCommand } from '../support/commands.ts'
import { findOrInstall } from '../support/conda.ts'
import { connect } from '../support/patience.ts'
import { S3Server } from '../support/s3-server.ts'
import { leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'
import { fileIn, ROOT } from './blocks.ts'
import { withCompiledScripts } from './shell.ts'

const BACKUPS = 'docs/operating/backups.md'
const RECOVERY = 'docs/operating/recovery.md'
const STEP_MS_MAX = 180_000

it('a cluster is rebuilt from an encrypted bucket that was unreachable for a while', async () => {
  const root = mkdtempSync(join(tmpdir(), 'decree-bucket-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const s3 = await S3Server.start(join(root, 's3'))
  onTestFinished(() => s3.kill())
  const servers = await freeAddresses(3)
  const backups = join(root, 'backups')
  const config = join(root, 'rclone.conf')
  const env = {
    PATH: `${await findOrInstall(['rclone'], 'RCLONE_BIN', 'rclone=1.73.3')}:${process.env.PATH}`,
    HOME: root,
    DECREE_SERVER_IP: servers.join(),
    // Leave the retries to Decree.
    RCLONE_RETRIES: '1',
    RCLONE_LOW_LEVEL_RETRIES: '1',
  }
  const localize = (script: string) =>
    withCompiledScripts(
      script
        .replace(/^chown .*| -o decree|\/opt\/decree\/bin\//gm, '')
        .replaceAll('/etc/decree', root)
        .replace(/ \/backups\b/g, ` ${backups}`),
    )
  const run = async (script: string): Promise<string> => {
    const { status, stdout, stderr } = await runCommand(['sh', '-ec', localize(script)], { env, msMax: STEP_MS_MAX })
    expect(status, stderr).toBe(0)
    return stdout.trim()
  }
  const rclone = (args: string) => run(`rclone --config ${config} ${args}`)
  const startCluster = async () => {
    const cluster = new ProcessCluster(servers, () => ({ prefix: [], options: [] }))
    onTestFinished(() => cluster.stop())
    for (const address of servers) cluster.start(address)
    await leaderOf(servers)
    return cluster
  }
  let output = ''
  const startService = () => {
    const [environment, , command] = fileIn(BACKUPS, 'override.conf').match(/(?<=^(Environment|ExecStart)=).*/gm) ?? []
    const child = spawn('sh', ['-ec', localize(`export ${environment}\nexec ${command}`)], { env })
    onTestFinished(() => killAndWait(child))
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (output += data))
    return child
  }
  const awaitCopy = (sinceMs: number) => {
    const metric = /^decree_backup_archived_timestamp_seconds.* (.*)/m
    const copiedMs = () => 1_000 * Number(metric.exec(readFileSync(join(backups, 'decree-backup.prom'), 'utf8'))?.[1])
    return waitFor('the copies', () => copiedMs() > sinceMs, STEP_MS_MAX)
  }

  const settings = fileIn(BACKUPS, 'rclone.conf').replace(/^endpoint = .*/m, `endpoint = ${s3.url}`)
  expect(settings).toContain(`${s3.url}\nregion = REGION`)
  writeFileSync(
    config,
    settings.replace('REGION', 'eu-central-1').replace('PASSWORD', await run('rclone obscure "correct horse"')),
  )
  await waitFor('the bucket', () => rclone('mkdir --s3-no-check-bucket=false bucket:decree-backups'), STEP_MS_MAX)
  const lost = await startCluster()
  const { secret: token } = await administer(servers).tokens.add({ name: 'backup', admin: true })
  writeFileSync(join(root, 'backup.token'), token)
  const write = async (key: string): Promise<number> => {
    await using db = await connect({ servers, token, timeoutMs: STEP_MS_MAX })
    await db.put(key, true, { timeoutMs: STEP_MS_MAX })
    return Date.now()
  }
  await write('before')
  mkdirSync(backups)
  const service = startService()
  await awaitCopy(Date.now())

  await s3.kill()
  const writtenMs = await write('during the outage')
  await waitFor('a failed copy', () => output.includes('.changes-1 was not copied'), STEP_MS_MAX)
  s3.start()
  await awaitCopy(writtenMs)
  expect(await rclone('cat --head 6 --include "*.gz.bin" bucket:decree-backups')).toBe('RCLONE')

  await Promise.all([lost.stop(), killAndWait(service)])
  rmSync(backups, { recursive: true })
  await startCluster()
  await run(fileIn(RECOVERY, 'download'))
  expect(await run(fileIn(RECOVERY, 'restore'))).toContain('no file is damaged')
  await using db = await connect({ servers, token, timeoutMs: STEP_MS_MAX })
  expect([...(await db.getMany(['before', 'during the outage'])).values()]).toEqual([true, true])

  const resumed = startService()
  await waitFor(
    'a new backup',
    () => readdirSync(backups).filter((name) => name.endsWith('.gz')).length > 1,
    STEP_MS_MAX,
  )
  await awaitCopy(Date.now())
  await write('after')
  await killAndWait(resumed, 'SIGTERM')
  rmSync(backups, { recursive: true })
  await run(fileIn(RECOVERY, 'download'))
  expect(await run('decree-client get after --from /backups')).toBe('true')

  const check = () => run(readFileSync(join(ROOT, 'docs/operating/check-bucket.sh'), 'utf8'))
  const verified = () => Number(readFileSync(join(backups, 'decree-backup.check.prom'), 'utf8').split(' ')[1])
  // Neither a recent upload of an old backup nor the lost cluster's changes are downloaded.
  const [old] = readdirSync(backups)
    .filter((name) => name.endsWith('.gz'))
    .sort()
  await rclone(`deletefile backups:${old}`)
  await rclone('touch backups:decree-20200101T000000Z.gz')
  await check()
  expect(verified()).toBeGreaterThan(writtenMs / 1_000)
  // After the bucket is emptied, the service at first adds only change files.
  for (const pattern of ['*.gz', '*']) {
    await rclone(`delete --include "${pattern}" backups:`)
    await expect(check()).rejects.toThrow('contains no backups')
    expect(verified()).toBe(0)
  }
  await expect(run(fileIn(RECOVERY, 'download'))).rejects.toMatchObject({ actual: 9 })
}, 900_000)
