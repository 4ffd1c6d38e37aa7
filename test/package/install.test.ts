import { spawn, spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, normalize } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { IS_SHORT } from '../support/rounds.ts'
import { waitFor } from '../support/wait.ts'
import { copyTree, linkNodeModules, makeProject, ROOT, runOrThrow } from './project.ts'

const directory = mkdtempSync(join(tmpdir(), 'decree-install-'))
const project = join(directory, 'project')
const installed = join(project, 'node_modules', 'decree')

/** The file paths that `npm pack` reports. */
let packed: readonly string[]

/** Runs `npm pack` in the directory `clone`, and returns the path of the tarball. */
async function pack(clone: string, ...options: readonly string[]): Promise<string> {
  const command = ['npm', 'pack', '--silent', '--json', '--pack-destination', directory, ...options]
  const [{ files, filename }] = JSON.parse(await runOrThrow(clone, command)) as [
    { readonly files: readonly { readonly path: string }[]; readonly filename: string },
  ]
  packed = files.map(({ path }) => path)
  return join(directory, filename)
}

/** Runs `npm pack` on a copy of the source tree that has not been built. */
async function packCopy(): Promise<string> {
  const clone = join(directory, 'packed')
  copyTree(clone)
  linkNodeModules(clone)
  return pack(clone)
}

/** Commits an unbuilt copy of the tree, so that it can be installed as a git dependency. */
async function commit(): Promise<string> {
  const clone = join(directory, 'committed')
  copyTree(clone)
  const author = ['-c', 'user.name=Test', '-c', 'user.email=test@example.org']
  for (const args of [
    ['init', '--quiet'],
    ['add', '.'],
    [...author, 'commit', '--quiet', '--message', 'All'],
  ]) {
    await runOrThrow(clone, ['git', ...args])
  }
  return `git+${pathToFileURL(clone).href}`
}

beforeAll(async () => {
  makeProject(project)
  const install = async (source: string) =>
    runOrThrow(project, ['npm', 'install', '--prefer-offline', '--no-audit', '--no-fund', source])
  // Building a clone takes minutes, so the short test run installs this tree's existing build.
  if (IS_SHORT) return void (await install(await pack(ROOT, '--ignore-scripts')))
  // Installing a git dependency requires git.
  const hasGit = spawnSync('git', ['--version']).status === 0
  // The tests compare the installed files with the list from `npm pack`. Installing from git does not produce that
  // list, so get it from a dry run.
  if (hasGit) await Promise.all([pack(ROOT, '--dry-run', '--ignore-scripts'), commit().then(install)])
  else await install(await packCopy())
}, 180_000)

afterAll(() => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }))

describe(`the package installed from ${IS_SHORT ? 'this build' : 'an unbuilt clone'}`, () => {
  it('contains exactly the files that npm pack reports', () => {
    const files = readdirSync(installed, { recursive: true, encoding: 'utf8', withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name).slice(installed.length + 1))
    expect(files.length).toBeGreaterThan(200)
    expect(files.sort()).toEqual(packed.map(normalize).sort())
  })

  it('contains every page that is reachable by links from its README', () => {
    const pages = ['README.md']
    for (const page of pages) {
      if (!page.endsWith('.md')) continue
      const prose = readFileSync(join(installed, page), 'utf8').replace(/^```[\s\S]*?^```$/gm, '')
      const targets = [...prose.matchAll(/\]\((?!https?:|#)([^)#]+)/g)].map((match) => match[1] ?? '')
      for (const target of targets.map((path) => normalize(join(dirname(page), path)))) {
        if (!pages.includes(target)) pages.push(target)
      }
    }
    expect(pages.length).toBeGreaterThan(20)
    expect(pages.filter((page) => !existsSync(join(installed, page)))).toEqual([])
  })

  it.each([
    ['ES modules', 'use.mjs', (names: string, from: string) => `import { ${names} } from '${from}'`],
    ['CommonJS', 'use.cjs', (names: string, from: string) => `const { ${names} } = require('${from}')`],
  ])('can be imported from %s', async (_kind, file, load) => {
    const use = `
      ${load('explain, DecreeError', 'decree')}
      ${load('administer', 'decree/admin')}
      ${load('openLocal', 'decree/local')}
      explain('get "n";').then(async ({ canWrite }) => {
        const db = await openLocal({ directory: './${file}.data' })
        console.log(canWrite, await db.change('n', (old) => Number(old) + 1))
        await db.close()
        const nobody = administer({ servers: '127.0.0.1:1' })
        console.log((await nobody.status()).summary)
        await nobody.handOff().catch((error) => console.log(error instanceof DecreeError, error.code))
      })`
    const expectedTail = 'no node can be reached\ntrue unreachable\n'
    writeFileSync(join(project, file), use)
    expect(await runOrThrow(project, [process.execPath, file])).toBe(`false 1\n${expectedTail}`)
    // Jest and older loaders cannot `require` ES modules. Check that the package works under the same restriction.
    expect(await runOrThrow(project, [process.execPath, '--no-experimental-require-module', file])).toBe(
      `false 2\n${expectedTail}`,
    )
  })

  it.each([
    ['ES modules', 'own.mjs', (names: string, from: string) => `import { ${names} } from '${from}'`],
    ['CommonJS', 'own.cjs', (names: string, from: string) => `const { ${names} } = require('${from}')`],
  ])(
    'runs the conformance tests for a custom storage and network under node:test, from %s',
    async (_kind, file, load) => {
      const use = `
      ${load('test', 'node:test')}
      ${load('createMemoryNetwork, createStorage', 'decree/extend')}
      ${load('networkTests, storageTests', 'decree/conformance')}
      const create = () => {
        const pairs = new Map()
        const write = async (changes) => {
          for (const pair of changes) pairs.set(pair.key, pair)
        }
        const open = async () => ({ pairs: [...pairs.values()], write, close: async () => {} })
        return { storage: createStorage({ name: 'the map', open }), network: createMemoryNetwork() }
      }
      for (const { name, run } of [...storageTests(create), ...networkTests(create)]) test(name, run)`
      writeFileSync(join(project, file), use)
      expect(await runOrThrow(project, [process.execPath, '--test-reporter=tap', file])).toMatch(/^# fail 0$/m)
    },
  )

  it('starts a server with HTTP and metrics from code, and lets the process exit after it stops', async () => {
    const [address = '', http = '', metrics = ''] = await freeAddresses(3)
    const options = { myIp: address, nodeIps: [address], memory: true, http, metrics, logLevel: 'silent' }
    const use = `
      const { startServer } = require('decree/server')
      startServer(${JSON.stringify(options)}).then(async (server) => {
        const put = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '"v"' }
        console.log((await fetch('http://${http}/v1/kv/k', put)).status)
        console.log((await (await fetch('http://${metrics}/metrics')).text()).includes('decree_role{role="leader"} 1'))
        await server.stop()
        console.log((await server.ended).reason)
      })`
    writeFileSync(join(project, 'server.cjs'), use)
    expect(await runOrThrow(project, [process.execPath, 'server.cjs'])).toBe('201\ntrue\nstopped\n')
  })

  it("type-checks under strict TypeScript, as ESM and CommonJS, including its dependencies' types", async () => {
    const use = `
      import { type Collection, connect, DecreeError, type Database, key, type KeyPart, parseKey, type Schema } from 'decree'
      import { type Admin, administer } from 'decree/admin'
      export const admin: Admin = administer({ servers: 'a' })
      // @ts-expect-error: a token requires a name
      export const add = () => admin.tokens.add({ read: ['a'] })
      import { storageTests } from 'decree/conformance'
      import { type Backend, createStorage } from 'decree/extend'
      import { KeyvDecree } from 'decree/keyv'
      export const store = (db: Database) => new KeyvDecree(db, { prefix: 'cache/' })
      import { openLocal } from 'decree/local'
      import type { PostgresOptions } from 'decree/postgres'
      export const options: PostgresOptions = { schema: 'a' }
      import { startServer } from 'decree/server'
      interface User { name: string }
      export const tests = (backend: Backend) => storageTests(() => ({ storage: createStorage(backend) }))
      // @ts-expect-error: the address is missing
      export const start = () => startServer({ nodeIps: ['127.0.0.1'] })
      export async function use(user: User): Promise<User | null> {
        const db: Database = await openLocal()
        await db.put('user', { ...user, note: undefined })
        const schema: Schema<User> = { '~standard': { version: 1, vendor: 'a', validate: () => ({ value: user }) } }
        const users: Collection<User> = db.collection('user/', schema)
        // @ts-expect-error: a user requires a name
        await users.put('ann', {})
        const parts: KeyPart[] = parseKey(key('user', 7))
        // @ts-expect-error: a keysOnly scan returns no values
        for await (const { value } of db.scan('user/', { keysOnly: true })) parts.push(value)
        // @ts-expect-error: this would compile if the exports were typed as any
        connect(5).catch((error) => error instanceof DecreeError && error.code === 'no such code')
        return db.get<User>('user')
      }`
    for (const file of ['use.mts', 'use.cts', 'use.ts']) writeFileSync(join(project, file), use)
    const compiler = join(process.cwd(), 'node_modules/typescript/lib/tsc.js')
    const newest = join(process.cwd(), 'node_modules/typescript-native/bin/tsc')
    const check = (tsc: string, ...args: string[]) =>
      runOrThrow(project, [process.execPath, tsc, '--noEmit', '--strict', '--target', 'es2022', ...args])
    const compilers = IS_SHORT ? [newest] : [compiler, newest]
    for (const tsc of compilers) await check(tsc, '--module', 'node16', 'use.mts', 'use.cts')
    await check(compiler, '--module', 'commonjs', '--moduleResolution', 'node10', '--skipLibCheck', 'use.ts')
  })

  it('provides the decree-server, decree-client and decree-start commands', async () => {
    const npx = (...args: string[]) => ['npx', '--no-install', ...args]
    for (const command of ['decree-server', 'decree-client', 'decree-start']) {
      expect(await runOrThrow(project, npx(command, '--help'))).toContain(`Usage: ${command} `)
    }
    // Also run `cert init`, because it loads packages that no other command needs.
    expect(await runOrThrow(project, npx('decree-client', 'cert', 'init'))).toContain('ca.pem and ca-key.pem written')
    const port = String(randomInt(20_000, 32_000))
    const said = await runOrThrow(project, npx('decree-start', '--port', port), 'put "a" "b";\n\nget "a";\n\n')
    expect(said).toContain('result: {"a": "b"}')
    expect(readdirSync(join(project, 'data'))).toHaveLength(6)
  })

  it('reports which package to install for a Redis store', () => {
    const options = ['--my-ip', '127.0.0.1', '--node-ips', '127.0.0.1', '--store', 'redis://127.0.0.1:1']
    const server = join(installed, 'dist/node/main.js')
    const { status, stdout } = spawnSync(process.execPath, [server, ...options], { cwd: project, encoding: 'utf8' })
    expect(status).toBe(1)
    expect(stdout).toContain('a store in Redis needs the package @redis/client: npm install @redis/client.')
  })

  it('reports which package to install for a PostgreSQL store', async () => {
    const url = 'postgres://127.0.0.1:1/db'
    const server = join(installed, 'dist/node/main.js')
    const { status, stdout } = spawnSync(process.execPath, [server, '--store', url], { cwd: project, encoding: 'utf8' })
    expect(status).toBe(1)
    expect(stdout).toContain('PostgreSQL needs the package pg: run npm install pg.')
    for (const [file, load] of [
      ['pg.mjs', "import { connectPostgres } from 'decree/postgres'"],
      ['pg.cjs', "const { connectPostgres } = require('decree/postgres')"],
    ] as const) {
      const use = `connectPostgres('${url}').catch(({ code, message }) => console.log(code, message))`
      writeFileSync(join(project, file), `${load}\n${use}`)
      const said = await runOrThrow(project, [process.execPath, file])
      expect(said).toBe('invalid_argument PostgreSQL needs the package pg: run npm install pg.\n')
    }
  })

  it('serves the web console', async () => {
    const [address = '', http = ''] = await freeAddresses(2)
    const options = ['--my-ip', address, '--node-ips', address, '--http', http, '--memory', '--exit-with-stdin']
    const server = spawn(process.execPath, [join(installed, 'dist/node/main.js'), ...options], { cwd: project })
    try {
      const page = await waitFor('the page', async () => (await fetch(`http://${http}/`)).text())
      const [, script] = /src="\.\/(assets\/[^"]+\.js)"/.exec(page) ?? []
      const response = await fetch(`http://${http}/${script}`)
      expect([response.status, response.headers.get('content-type')]).toEqual([
        200,
        expect.stringContaining('javascript'),
      ])
    } finally {
      server.stdin.end()
      await once(server, 'close')
    }
  })
})
