import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const DIST = fileURLToPath(new URL('../../dist/', import.meta.url))

test('every source map refers only to files that exist', () => {
  const maps = readdirSync(DIST, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.map'))
  expect(maps.length).toBeGreaterThan(100)
  const astray = maps.flatMap((name) => {
    const file = join(DIST, name)
    const { sources } = JSON.parse(readFileSync(file, 'utf8')) as { readonly sources: readonly string[] }
    return sources.map((source) => join(dirname(file), source)).filter((source) => !existsSync(source))
  })
  expect(astray).toEqual([])
})
