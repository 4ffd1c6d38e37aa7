// A command that takes several transactions reports how far it came if it stops halfway.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { DecreeError } from '../../client/index.ts'
import { Session } from '../../client/session/session.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { ROOT } from '../docs/blocks.ts'
import { type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'

const COUNT = 3_000
let node: NodeWithFrontends
let directory: string
const client = (...args: string[]) => runClient(['--server-ip', node.address, ...args])

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'decree-partial-'))
  node = await startWithFrontends()
  await node.db.load(Array.from({ length: COUNT }, (_, n) => [`n/${1_000 + n}`, 1] as const))
})
afterEach(async () => {
  vi.restoreAllMocks()
  await node.stop()
  rmSync(directory, { recursive: true })
})

/** Matches the revision at which the next command begins. A command that opens a session first takes one more. */
async function revisionAtStart() {
  const revision = Number(await node.db.revision())
  return expect.toBeOneOf([revision, revision + 1])
}
const revisionIn = (report: string) => Number(/the revision before this change was (\d+)\n/.exec(report)?.[1])

/** Lets one program that matches `pattern` commit, and rejects the later ones. */
function failAfterFirst(pattern: RegExp): void {
  const { execute } = Session.prototype
  let sent = 0
  vi.spyOn(Session.prototype, 'execute').mockImplementation(function (this: Session, ...call) {
    if ('text' in call[0] && pattern.test(call[0].text) && ++sent > 1)
      return Promise.reject(new DecreeError('overloaded', 'busy'))
    return execute.apply(this, call)
  })
}

it('a failed migration names its progress and the revision before its first run', async () => {
  const source = 'module m; export program p(k: string, v: int) { if k == "n/1200" { abort 0; } put k v + 1; }'
  const revisionBefore = await revisionAtStart()
  const partial = { changed: 200, revisionBefore }
  await expect(node.admin.migrate('n/', source)).rejects.toMatchObject({ subject: 'n/1200', partial })
  const file = join(directory, 'm.decree')
  writeFileSync(file, source)
  const { stderr } = await client('migrate', 'n/', file)
  expect([stderr, revisionIn(stderr)]).toEqual([expect.stringContaining('so far: 200 entries'), revisionBefore])
  expect(JSON.parse((await client('migrate', 'n/', file, '--json')).stdout)).toMatchObject(partial)
  expect((await client('migrate', 'n/', file, '--dry-run')).stderr).not.toContain('so far')
})

it('a cancelled migration names its progress', async () => {
  const stop = new AbortController()
  const migration = node.admin.migrate('n/', 'module m; export program p(k: string, v: int) { put k v + 1; }', {
    signal: stop.signal,
    onProgress: ({ keys }) => keys > 0 && stop.abort(),
  })
  await expect(migration).rejects.toMatchObject({ code: 'cancelled', partial: { changed: 64 } })
})

it('a failed deletion names its progress and the revision before it', async () => {
  const revisionBefore = await revisionAtStart()
  failAfterFirst(/delete key/)
  const { stdout } = await client('delete', 'n/', '--yes', '--json')
  const changed = COUNT - (await node.db.count('n/'))
  expect(JSON.parse(stdout)).toMatchObject({ code: 'overloaded', changed, revisionBefore })
})

it('a failed restore of a prefix names its progress and the revision before it', async () => {
  const backup = join(directory, 'backup')
  await node.admin.backup(backup)
  await node.db.run('delete scan "n/";')
  const revisionBefore = await revisionAtStart()
  failAfterFirst(/\$revisions/)
  const error = await node.admin.restorePrefix(backup, 'n/', { exact: true }).catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ partial: { changed: await node.db.count('n/'), revisionBefore } })
})

it('a cancelled restore names its progress', async () => {
  const backup = join(directory, 'backup')
  await node.admin.backup(backup)
  const empty = await startWithFrontends()
  onTestFinished(() => empty.stop())
  const stop = new AbortController()
  const restore = empty.admin.restore(backup, { signal: stop.signal, onProgress: () => stop.abort() })
  await expect(restore).rejects.toMatchObject({ code: 'cancelled', partial: { changed: 1_000 } })
})

it('a signal makes an import print the revision before it', async () => {
  const revisionBefore = await revisionAtStart()
  const child = spawn(process.execPath, [`${ROOT}dist/client/main.js`, '--server-ip', node.address, 'import', '-'])
  onTestFinished(() => void child.kill('SIGKILL'))
  const stderr = text(child.stderr)
  const lines = Array.from({ length: 4_000 }, (_, n) => `["new/${n}", "${'x'.repeat(100)}"]\n`)
  await new Promise((resolve) => child.stdin.write(lines.join(''), resolve))
  await vi.waitFor(async () => expect(await node.db.count('new/')).toBeGreaterThan(0), 30_000)
  child.kill('SIGINT')
  expect(await once(child, 'exit')).toEqual([null, 'SIGINT'])
  expect(await stderr).toContain('imported so far: at least')
  expect(revisionIn(await stderr)).toEqual(revisionBefore)
})

it('a finished migration explains how to run a corrected one', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-migration-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const app = join(directory, 'app.decree')
  const up = join(directory, 'up.decree')
  writeFileSync(app, 'module app; type N = int;')
  writeFileSync(up, 'module up; export program p(k: string, v: N) { put k v + 1; }')
  const migrate = async () => (await client('migrate', 'n/', up, '--module', app)).stdout
  expect(await migrate()).toContain('visited')
  expect(await migrate()).toMatch(/^nothing to do.*\nTo run a corrected.*"migration\/up"/)
})
