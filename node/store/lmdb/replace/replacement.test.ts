import fs, { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { hashOf, marks, merge } from '../../testing/conformance.ts'
import { openLmdbStore } from '../store.ts'
import { COPY_DIRECTORY, RECEIVED_DIRECTORY, Replacement, STAGING_DIRECTORY } from './replacement.ts'
import { beginStaging } from './staging.ts'

let home: string

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'decree-replacement-'))
})

afterEach(() => rmSync(home, { recursive: true }))

const dataFile = () => join(home, 'data.mdb')

/**
 * Runs `work`, and lists its steps in the file system. The step with the index `failing` throws. So do all later steps, which
 * leaves the directory as a crash of the process would.
 */
async function trace(work: () => Promise<unknown>, failing = Number.POSITIVE_INFINITY) {
  const steps: string[] = []
  const step = (name: string): void => {
    if (steps.push(name) > failing) throw new Error('injected failure')
  }
  const nameOf = (path: unknown) => relative(home, String(path))
  const intercept = (target: object, method: string, describe: (first: never) => string): void => {
    const methods = target as Record<string, (first: never, ...rest: unknown[]) => unknown>
    const real = methods[method]!
    vi.spyOn(methods, method).mockImplementation(function (this: unknown, first, ...rest) {
      step(describe(first))
      return real.call(this, first, ...rest)
    })
  }
  const handle = await fs.promises.open(home)
  await handle.close()
  intercept(Object.getPrototypeOf(handle), 'sync', () => 'sync the file')
  intercept(fs, 'fsyncSync', (descriptor) =>
    fs.fstatSync(descriptor).ino === statSync(home).ino ? 'sync home' : 'sync',
  )
  intercept(fs, 'mkdirSync', (path) => `create ${nameOf(path)}`)
  intercept(fs, 'renameSync', (path) => `move ${nameOf(path)}`)
  intercept(fs, 'rmSync', (path) => `remove ${nameOf(path)}`)
  syncBuiltinESMExports()
  try {
    const [result] = await Promise.allSettled([work()])
    return { steps, failure: result.status === 'rejected' ? String(result.reason) : null }
  } finally {
    vi.restoreAllMocks()
    syncBuiltinESMExports()
  }
}

async function finished(subdirectory?: Parameters<typeof Replacement.begin>[1]): Promise<Replacement> {
  const replacement = Replacement.begin(home, subdirectory)
  writeFileSync(replacement.file, 'new', { mode: 0o600 })
  await replacement.finish()
  return replacement
}

it.each([COPY_DIRECTORY, RECEIVED_DIRECTORY] as const)(
  'a failure at any step in %s leaves the old file or the new one, and can be repeated',
  async (name) => {
    const replace = async () => (await finished(name)).install()
    const { steps } = await trace(replace)
    expect(steps).toEqual([
      `remove ${name}`,
      `create ${name}`,
      'sync the file',
      `move ${name}/data.mdb`,
      'sync home',
      `remove ${name}`,
    ])
    for (const failing of steps.keys()) {
      writeFileSync(dataFile(), 'old')
      expect((await trace(replace, failing)).failure).toContain('injected failure')
      expect(readFileSync(dataFile(), 'utf8')).toBe(failing > steps.indexOf(`move ${name}/data.mdb`) ? 'new' : 'old')
      await replace()
      expect(readFileSync(dataFile(), 'utf8')).toBe('new')
      expect(readdirSync(home)).toEqual(['data.mdb'])
    }
  },
)

it('a store keeps its data if its compaction fails at any step', async () => {
  let store = await openLmdbStore(home)
  await store.write([merge(1, { entries: { a: 'A' } }), marks(1)])
  const hash = await hashOf(store)
  const compact = () => store.compact(new AbortController().signal)
  const { steps } = await trace(compact)
  expect(steps).toContain(`move ${COPY_DIRECTORY}/data.mdb`)
  for (const failing of steps.keys()) {
    expect((await trace(compact, failing)).failure).toContain('injected failure')
    await store.close()
    store = await openLmdbStore(home)
    expect(await hashOf(store)).toBe(hash)
    expect(readdirSync(home)).not.toContain(COPY_DIRECTORY)
  }
  await store.close()
})

it('a restore that fails at any step is either complete, or prevents a start until it is repeated', async () => {
  const restore = async (failing?: number) => {
    const staging = await beginStaging(home)
    const store = await openLmdbStore(staging.path)
    await store.write([merge(1, { entries: { a: 'A' } }), marks(1)])
    await store.close()
    const { steps } = await trace(staging.install, failing)
    await staging.close()
    return steps
  }
  const steps = await restore()
  const moves = ['journal-1', 'journal-synced', 'data.mdb'].map((name) => `move ${STAGING_DIRECTORY}/${name}`)
  expect(steps).toEqual([
    'sync the file',
    ...moves.flatMap((move) => [move, 'sync home']),
    `remove ${STAGING_DIRECTORY}`,
  ])
  for (const failing of steps.keys()) {
    rmSync(home, { recursive: true })
    await restore(failing)
    if (failing <= steps.indexOf(moves.at(-1)!)) {
      await expect(openLmdbStore(home)).rejects.toThrow('has not finished')
      await restore()
    }
    const store = await openLmdbStore(home)
    expect(store.view.get('a')?.value).toBe('A')
    expect(readdirSync(home)).not.toContain(STAGING_DIRECTORY)
    await store.close()
  }
})

it('a repeated restore empties its subdirectory without removing it', async () => {
  await finished(STAGING_DIRECTORY)
  const { steps } = await trace(async () => Replacement.begin(home, STAGING_DIRECTORY))
  expect(steps).toEqual([`remove ${STAGING_DIRECTORY}/data.mdb`])
})

it('the leftovers of all kinds are removed, under the names that every release uses', () => {
  writeFileSync(dataFile(), 'old')
  for (const name of ['compacted.tmp', 'received.tmp', 'restoring.tmp']) {
    mkdirSync(join(home, name))
    writeFileSync(join(home, name, 'data.mdb'), 'half')
  }
  Replacement.removeLeftovers(home)
  expect(readdirSync(home)).toEqual(['data.mdb'])
})

it('a file whose sync has failed cannot be installed', async () => {
  const replacement = Replacement.begin(home)
  writeFileSync(replacement.file, 'new')
  expect((await trace(() => replacement.finish(), 0)).failure).toContain('injected failure')
  expect(() => replacement.install()).toThrow('only a finished data file is installed')
})

it('a discarded replacement cannot affect its successor', async () => {
  const first = await finished()
  first.discard()
  expect(readdirSync(home)).toEqual([])
  const second = await finished()
  expect(() => first.install()).toThrow('only a finished data file is installed')
  first.discard()
  second.install()
  expect(readFileSync(dataFile(), 'utf8')).toBe('new')
})

it('a copy gets the mode of the original', async () => {
  writeFileSync(dataFile(), 'old', { mode: 0o700 })
  const replacement = await finished()
  replacement.install()
  expect(statSync(dataFile()).mode & 0o777).toBe(0o700)
})
