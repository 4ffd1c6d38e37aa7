import { mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { requireInOtherRealm } from './other-realm.ts'

type Library = typeof import('../../client/index.ts')
type Local = typeof import('../../client/local.ts')

const fileOf = (name: string) => fileURLToPath(new URL(`../../dist/package/${name}.cjs`, import.meta.url))

describe('the CommonJS build in a Jest-like sandbox', () => {
  const load = requireInOtherRealm()
  const library = load(fileOf('index')) as Library
  const local = load(fileOf('local')) as Local
  let directory: string

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'decree-require-'))
  })

  afterEach(() => rmSync(directory, { recursive: true }))

  it('has the same exports as the ES modules', async () => {
    const names = (module: object) => Object.keys(module).sort()
    expect(names(library)).toEqual(names(await import('../../client/index.ts')))
    expect(names(local)).toEqual(names(await import('../../client/local.ts')))
    expect(names(load(fileOf('admin')) as object)).toEqual(names(await import('../../client/admin.ts')))
  })

  it('stores values in a local store, in memory and on disk', async () => {
    for (const options of [{}, { directory }]) {
      const db = await local.openLocal(options)
      await db.put('k', { list: [1, { bytes: Buffer.from('a') }], float: library.float(4) })
      expect(await db.get('k')).toEqual({ list: [1, { bytes: Uint8Array.of(97) }], float: 4 })
      await db.close()
    }
  })

  it('runs a local store while timers are faked', async () => {
    const faked = requireInOtherRealm()
    const { openLocal, startCluster } = faked(fileOf('local')) as Local
    faked.stopTime()
    const db = await openLocal({ directory })
    expect(await db.change('n', (old) => Number(old) + 1)).toBe(1)
    await db.close()
    const cluster = await startCluster()
    await (await cluster.connect()).put('k', 1)
    await cluster.close()
  })

  it('explains and formats programs', async () => {
    expect(await library.format('put "a"   1;')).toBe('put "a" 1;\n')
    expect((await library.explain('put "a" 1;')).canWrite).toBe(true)
  })

  it("throws the shared DecreeError class, and includes the operating system's error", async () => {
    const error = await local.openLocal({ directory: '/proc/decree' }).catch((thrown: unknown) => thrown)
    expect(error).toBeInstanceOf(library.DecreeError)
    expect(error).toHaveProperty(
      'message',
      expect.stringMatching(/^the data directory \/proc\/decree cannot be used: E\w+:/),
    )
  })
})

it('Node.js resolves import and require to the same build, so that they share error classes', async () => {
  const require = createRequire(import.meta.url)
  // Node.js lets a package import itself by name, so `decree` resolves here just as it would in an application.
  expect(require.resolve('decree')).toBe(fileOf('index').replace(/\.cjs$/, '.js'))
  expect(import.meta.resolve('decree/local')).toBe(new URL('../../dist/package/local.js', import.meta.url).href)
})
