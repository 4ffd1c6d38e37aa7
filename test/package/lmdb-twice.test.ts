import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { openLocal } from '../../client/local.ts'
import { run } from '../support/commands.ts'

const SECOND_DECREE = `await (await require('./dist/package/local.cjs').openLocal({ directory: directory + '-2' })).close()`
const EXPLANATION = /^DecreeError.*\nDecreeError.* has loaded the package lmdb twice\. The data is intact\./

it.each([
  ['a second copy of Decree', SECOND_DECREE, /^400\nopened\n$/],
  ['another package', `require('lmdb')`, EXPLANATION],
])('a store is unharmed if %s loads lmdb after require.cache was cleared', async (_, load, expected) => {
  const root = mkdtempSync(join(tmpdir(), 'decree-lmdb-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const directory = join(root, 'data')
  const script = join(root, 'main.mjs')
  {
    await using db = await openLocal({ directory })
    await db.load(Array.from({ length: 500 }, (_, n) => [`${n}`, n]))
    // A restarted node has the rows of its last decree in memory.
    await db.put('before', 0)
  }
  writeFileSync(
    script,
    `const require = process.getBuiltinModule('module').createRequire(${JSON.stringify(resolve('package.json'))})
    const directory = process.argv[2]
    const { openLocal } = require('./dist/package/local.cjs')
    const db = await openLocal({ directory })
    await db.put('before', 1)
    for (const file of Object.keys(require.cache)) delete require.cache[file]
    ${load}
    console.log(await db.get('400').catch(String))
    await db.close()
    console.log(await openLocal({ directory }).then((again) => again.close().then(() => 'opened'), String))`,
  )
  const { status, stdout, stderr } = await run(script, [directory])
  expect(stdout).toMatch(expected)
  expect(stdout + stderr).not.toMatch(/damaged/)
  expect(status).toBe(0)
  await using db = await openLocal({ directory })
  expect([await db.get('before'), await db.get('400'), await db.count('')]).toEqual([1, 400, 501])
})
