import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const ROOT = fileURLToPath(new URL('../../', import.meta.url))
const LICENCES = readFileSync(join(ROOT, 'dist/package/THIRD-PARTY-LICENCES.txt'), 'utf8')

/** Returns the name and version of each package whose module paths appear in the text. */
function packagesIn(text: string): ReadonlySet<string> {
  const directories = text.match(/node_modules\/(?:\S+\/node_modules\/)?(?:@[^/\s]+\/)?[^/\s]+(?=\/)/g) ?? []
  const packages = [...new Set(directories)].map((directory) => {
    const { name, version } = JSON.parse(readFileSync(join(ROOT, directory, 'package.json'), 'utf8'))
    return `${name} ${version}`
  })
  return new Set(packages)
}

test('the package lists the licence and the version of every bundled dependency', () => {
  const files = ['dist/package', 'dist/client/frontends/http', 'dist/node'].flatMap((directory) =>
    readdirSync(join(ROOT, directory), { recursive: true, encoding: 'utf8' }).map((file) =>
      join(ROOT, directory, file),
    ),
  )
  // The bundler precedes each module with a comment that contains the module's path.
  const comments = [...files, join(ROOT, 'dist/client/main.js')]
    .filter((file) => /\.c?js$/.test(file))
    .flatMap((file) => readFileSync(file, 'utf8').match(/^\s*\/\/.* ?node_modules\/.*$/gm) ?? [])
  const inConsole = JSON.parse(readFileSync(join(ROOT, 'dist/client/console/.modules'), 'utf8')) as readonly string[]
  const packages = packagesIn([...comments, ...inConsole].join('\n'))
  for (const name of ['fastify', 'commander', '@bufbuild/protobuf', 'preact', 'uplot'])
    expect([...packages].join('\n')).toMatch(new RegExp(`^${name} `, 'm'))
  const missing = [...packages].filter((name) => !LICENCES.includes(`\n${name}\n`))
  expect(missing).toEqual([])

  const bill = JSON.parse(readFileSync(join(ROOT, 'dist/package/bundled.cdx.json'), 'utf8'))
  const urls: readonly string[] = bill.components.map(({ purl }: { purl: string }) => purl)
  const expected = [...packages].map((each) => `pkg:npm/${each.replace('@', '%40').replace(' ', '@')}`)
  expect(urls).toEqual(expect.arrayContaining(expected))
  expect(urls).toEqual([...new Set(urls)])
  expect(urls.join()).not.toContain('/vitest@')
})

test('the package lists the dependencies that glob builds into its minified file', () => {
  for (const name of ['minimatch', 'brace-expansion', 'path-scurry', 'lru-cache', 'minipass'])
    expect(LICENCES).toMatch(new RegExp(`^${name} \\d`, 'm'))
})

test('every licence includes its text and a copyright notice', () => {
  const parts = LICENCES.split(/^=+$/m).slice(1)
  expect(parts.filter((part) => !/copyright/i.test(part) || part.length < 500)).toEqual([])
})
