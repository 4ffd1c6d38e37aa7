import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { startDev } from '../support/dev.ts'
import { connect } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'
import { ADDRESS, moduleOf, namesOf, saveIn, startCluster, UNIQUE, withAge } from './dev-project.ts'

let directory: string
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-dev-'))
  return () => rmSync(directory, { recursive: true })
})

const save = (file: string, source: string) => saveIn(directory, file, source)

it('follows saves on its own node, whatever the environment names', async () => {
  await using production = await startCluster()
  const file = 'src/app.decree'
  await using dev = await startDev(directory, [file, 'copy.decree'], { DECREE_SERVER_IP: production.address })
  const address = await dev.take(ADDRESS)
  await dev.take(/your application needs DECREE_SERVER_IP/)
  await dev.take(/waiting for src\/app.decree/)
  mkdirSync(join(directory, 'src'))
  save(file, moduleOf('app', `${UNIQUE} export program all() { return scan user(); }`))
  await dev.take(/app is deployed/)
  await dev.take(/app.decree:9:\d+: warning: .*\[\S*grow\S*\]/)
  await using db = await connect(address)
  await db.call('app.add', { id: 'a', n: 1 })

  save(file, moduleOf('app', 'export program broken( {'))
  await dev.take(/app.decree:9:\d+: error/)
  await dev.take(/the last good version stays deployed/)
  await expect(db.call('app.add', { id: 'b', n: 1 })).rejects.toMatchObject({ code: 'duplicate' })

  // The second save arrives while the first is being deployed.
  const last = withAge(moduleOf('app', 'export program last() {}'))
  dev.child.stdout.once('data', () => writeFileSync(join(directory, file), last))
  save(file, moduleOf('app'))
  await dev.take(/the index app.byEmail .* is removed/)
  await dev.take(/"user\/a": the value.age must be int/)
  await waitFor('the client', () => readFileSync(join(directory, 'src/app.gen.ts'), 'utf8').includes('last('))
  await db.call('app.add', { id: 'b', n: 1 })
  expect(await db.count('user/')).toBe(2)

  save('copy.decree', 'module app; export program other() {}')
  await dev.take(/also declares the module app/)
  save(file, last.replace('module app', 'module shop'))
  await dev.take(/wrote copy.gen.ts/)
  expect(await namesOf(administer(address).modules.list())).toEqual(['app', 'shop'])
  expect(await administer(production.address).modules.list()).toEqual([])
})

it("on an existing cluster, protects the records and other modules' indexes", async () => {
  await using server = await startCluster()
  const { modules } = administer(server.address)
  await modules.deploy('module apps; key a("a", id: int): {n: int}; unique index unused of a(n);')
  await modules.remove('apps')
  await modules.deploy(moduleOf('other', UNIQUE))
  await modules.deploy(moduleOf('app', `${UNIQUE} unique index own of user(email, id);`), { noteWarnings: false })
  save('app.decree', moduleOf('app'))
  await using dev = await startDev(directory, ['app.decree', '--server-ip', server.address])
  await dev.take(/app is deployed/)
  expect(await namesOf(modules.listIndexes())).toEqual(['apps.unused', 'other.byEmail'])
  await runClient(['--server-ip', server.address, 'call', 'app.add', 'id=a', 'n=1'])
  save('app.decree', withAge(moduleOf('app')))
  await dev.take(/error: .*cannot read some stored records/)
  save('app.decree', moduleOf('shop'))
  await dev.take(/app stays deployed/)
  expect((await modules.get('app'))?.source).toBe(moduleOf('app'))
  expect(existsSync(join(directory, '.decree'))).toBe(false)
})
