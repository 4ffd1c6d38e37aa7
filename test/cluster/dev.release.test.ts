import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { freePort } from '../../proto/testing/addresses.ts'
import { portOf } from '../../proto/transport/address.ts'
import { killAndWait } from '../support/commands.ts'
import { startDev } from '../support/dev.ts'
import { connect } from '../support/patience.ts'
import { ADDRESS, moduleOf, namesOf, saveIn, UNIQUE, withAge } from './dev-project.ts'

let directory: string
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-dev-'))
  return () => rmSync(directory, { recursive: true })
})

const save = (file: string, source: string) => saveIn(directory, file, source)

it('warns about an index that leaves out records, and about modules that disagree', async () => {
  for (const name of ['app', 'other']) save(`${name}.decree`, moduleOf(name))
  await using dev = await startDev(directory, ['app.decree', 'other.decree'])
  await using db = await connect(await dev.take(ADDRESS))
  await dev.take(/app is deployed/)
  await dev.take(/other is deployed/)
  await db.call('app.add', { id: 'a', n: 1 })
  save('app.decree', withAge(moduleOf('app', 'index byAge of user(age);')))
  await dev.take(/warning: the index byAge leaves out 1 of 1 record/)
  await dev.take(/warning: app and other disagree about the key user/)
  await dev.take(/app is deployed/)
})

it('keeps its data across Ctrl-C, a rename and a restart on a busy port', async () => {
  save('app.decree', moduleOf('app', `${UNIQUE} index byBoth of user(email, id);`))
  await using first = await startDev(directory, ['app.decree', '--int', 'number'])
  const address = await first.take(ADDRESS)
  await first.take(/app is deployed/)
  await runClient(['--server-ip', address, 'call', 'app.add', 'id=a', 'n=1'])
  await using rival = await startDev(directory, ['app.decree'])
  expect(await once(rival.child, 'close')).toEqual([1, null])
  expect(rival.rest()).toMatch(/^error: .*\.decree/)
  await killAndWait(first.child, 'SIGINT')
  expect([first.child.signalCode, first.rest()]).toEqual(['SIGINT', expect.not.stringContaining('error')])

  await using squatter = createServer((socket) => socket.destroy()).listen(portOf(address), '127.0.0.1')
  await once(squatter, 'listening')
  save('app.decree', moduleOf('shop', UNIQUE))
  await using second = await startDev(directory, ['app.decree', '--port', `${portOf(address)}`])
  const moved = await second.take(ADDRESS)
  await second.take(/another process is using the port/)
  await second.take(/shop is deployed/)
  const { modules } = administer(moved)
  expect([await namesOf(modules.list()), await namesOf(modules.listIndexes())]).toEqual([['shop'], ['shop.byEmail']])
  expect(readFileSync(join(directory, 'app.gen.ts'), 'utf8')).toContain('--int number from the module shop')
  await using db = await connect(moved)
  await expect(db.call('shop.add', { id: 'b', n: 1 })).rejects.toMatchObject({ code: 'duplicate' })
})

it('prints the log of each call once, including those that the caller may not see', async () => {
  save('app.decree', moduleOf('app'))
  await using dev = await startDev(directory, ['app.decree'])
  const servers = await dev.take(ADDRESS)
  const web = await dev.take(/http:\S+/)
  await dev.take(/app is deployed/)
  const logsOf = (id: string) => ({ logs: [{ line: 4, text: `adding ${id}` }] })
  await using db = await connect(servers)
  expect(await db.call('app.add', { id: 'a', n: 1 }, { dryRun: true })).toMatchObject(logsOf('a'))
  expect(await db.call('app.add', { id: 'b', n: -1 })).toMatchObject(logsOf('b'))
  await expect(db.run(moduleOf('app'), { id: 'c', n: 0 })).rejects.toMatchObject(logsOf('c'))
  expect((await runClient(['--server-ip', servers, '-e', 'log(7);'])).stderr).toBe('log, line 1: 7\n')

  const post = async (id: string, n: number) => {
    const headers = { 'content-type': 'application/json', 'idempotency-key': id }
    return (await fetch(`${web}/v1/call/app.add`, { method: 'POST', headers, body: JSON.stringify({ id, n }) })).json()
  }
  expect([await post('d', 0), await post('e', 1)]).toMatchObject([logsOf('d'), logsOf('e')])
  expect(await post('e', 1)).not.toHaveProperty('logs')

  const ops = await administer(servers).tokens.add({ name: 'ops', admin: true })
  const { secret } = await administer({ servers, token: ops.secret }).tokens.add({ name: 'web', call: ['app.add'] })
  await using limited = await connect({ servers, token: secret })
  for (const [id, n] of Object.entries({ f: 1, g: -1, h: 0 }))
    expect(await limited.call('app.add', { id, n }).catch((error) => error)).not.toHaveProperty('logs')

  save('app.decree', moduleOf('app', '// changed'))
  await dev.take(/app is deployed/)
  expect(dev.rest().match(/(?<=app.decree:4: log: adding )./g)).toEqual([...'abcdefgh'])
  expect(dev.rest().match(/app.decree:\d+: app.add aborted/g)).toEqual(Array(2).fill('app.decree:5: app.add aborted'))
  expect(dev.rest().match(/app.decree:7:12: error: division_by_zero.*\n {2}return 6 \/ n;/g)).toHaveLength(3)
})

it('follows the files of a directory as they are added, renamed and deleted', async () => {
  mkdirSync(join(directory, 'app'))
  save('app/users.decree', moduleOf('app'))
  await using dev = await startDev(directory, ['app'])
  await using db = await connect(await dev.take(ADDRESS))
  await dev.take(/wrote app.gen.ts\napp is deployed/)
  save('app/more.decree', `module app;\n${UNIQUE}\nexport program fail() { add("a", 0); }`)
  await dev.take(/byEmail is built.*app is deployed/s)
  renameSync(join(directory, 'app/users.decree'), join(directory, 'app/people.decree'))
  await dev.take(/app is deployed/)
  await expect(db.call('app.fail')).rejects.toMatchObject({ position: { file: 'people.decree' } })
  await dev.take(/app\/people.decree:4: log: /)
  await dev.take(/app\/people.decree:7:12: error: .*called at more.decree:3.*\n {2}return 6 \/ n;/)
  rmSync(join(directory, 'app/more.decree'))
  await dev.take(/is removed.*app is deployed/s)
  await expect(db.call('app.fail')).rejects.toMatchObject({ code: 'unknown_program' })
})

it('removes the modules that were renamed while it was stopped, and only warns about other modules', async () => {
  const minimal = (name: string) => `module ${name}; export program one() { return 1; }`
  save('blog.decree', moduleOf('blog', UNIQUE))
  for (const name of ['old', 'unwatched', 'missing']) save(`${name}.decree`, minimal(name))
  await using first = await startDev(directory, ['blog.decree', 'old.decree', 'unwatched.decree', 'missing.decree'])
  await first.take(/missing is deployed/)
  await administer(await first.take(ADDRESS)).modules.deploy(minimal('manual'))
  await killAndWait(first.child, 'SIGINT')

  for (const file of ['blog.decree', 'blog.gen.ts', 'old.gen.ts', 'missing.decree']) rmSync(join(directory, file))
  save('old.decree', minimal('renamed'))
  save('shop.decree', 'module {')
  await using second = await startDev(directory, ['old.decree', 'shop.decree', 'missing.decree'])
  const address = await second.take(ADDRESS)
  await using db = await connect(address)
  await db.call('blog.add', { id: 'a', n: 1 })
  save('shop.decree', moduleOf('shop'))
  await second.take(/no watched file declares unwatched/)
  expect(await namesOf(administer(address).modules.list())).toEqual([
    'manual',
    'missing',
    'renamed',
    'shop',
    'unwatched',
  ])
  await db.call('shop.add', { id: 'b', n: 1 })
  expect(await db.count('user/')).toBe(2)
})

it('makes an application that starts with it wait for the first deployment', async () => {
  const sent = `module app; key user("user", id: string): {email: string}; ${UNIQUE}
    export program find() { return get byEmail("none"); }`
  save('first.decree', moduleOf('first'))
  save('app.decree', sent)
  const port = await freePort('127.0.0.1')
  await using dev = await startDev(directory, ['first.decree', 'app.decree', '--port', `${port}`])
  const overHttp = async () => {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' }
    return (await fetch(`${await dev.take(/http:\S+/)}/v1/call/app.find?timeoutMs=60000`, request)).json()
  }
  await using db = await connect(`127.0.0.1:${port}`)
  const live = db.liveCall('app.find')[Symbol.asyncIterator]()
  const results = [db.call('app.find'), db.run(sent), live.next().then(({ value }) => value), overHttp()]
  expect(await Promise.all(results)).toMatchObject(Array(4).fill({ status: 'committed' }))
})

it('restores a deleted or reverted client with its options, but never overwrites another file', async () => {
  const client = join(directory, 'app.gen.ts')
  const read = () => readFileSync(client, 'utf8')
  save('app.decree', moduleOf('app'))
  await runClient(['types', join(directory, 'app.decree'), '--out', client, '--int', 'number'])
  const old = read()
  save('app.decree', moduleOf('app', 'export program more() {}'))
  await using dev = await startDev(directory, ['app.decree'])
  await dev.take(/wrote app.gen.ts/)
  const current = read()
  save('app.decree', moduleOf('app', 'broken'))
  await dev.take(/has errors/)
  for (const content of [null, null, old]) {
    if (content === null) rmSync(client)
    else save('app.gen.ts', content)
    await dev.take(/wrote app.gen.ts/)
    expect(read()).toBe(current)
  }
  save('app.gen.ts', '// mine')
  await dev.take(/is not a generated file/)
  expect(read()).toBe('// mine')
})
