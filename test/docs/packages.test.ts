import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { expect, test } from 'vitest'

const LOCK_FILES = ['package-lock.json', 'spec/package-lock.json']

interface LockedPackage {
  readonly resolved?: string
  readonly engines?: { readonly node?: string }
  readonly optionalDependencies?: Readonly<Record<string, string>>
}

// If the lock file is regenerated while node_modules exists, npm lists only the optional packages for the current
// platform. Installations on other platforms would then be incomplete.
test.each(LOCK_FILES)('%s lists the optional packages for every platform', (file) => {
  const packages = packagesIn(file)
  const places = Object.keys(packages)
  const missing = Object.values(packages)
    .flatMap(({ optionalDependencies = {} }) => Object.keys(optionalDependencies))
    .filter((name) => !places.some((place) => place.endsWith(`node_modules/${name}`)))
  expect(missing).toEqual([])
})

// Depending on the user's configuration, npm may omit download URLs from the lock file. See .npmrc for why we keep
// them.
test.each(LOCK_FILES)('%s contains the download URL of every package', (file) => {
  const missing = Object.entries(packagesIn(file)).filter(([place, { resolved }]) => place !== '' && !resolved)
  expect(missing.map(([place]) => place)).toEqual([])
})

test('all dependencies support the oldest Node.js version that Decree supports', () => {
  const { satisfies } = createRequire(import.meta.url)('semver') as {
    satisfies(version: string, range: string): boolean
  }
  const [, least] = /^>=(\d+\.\d+)$/.exec(read('package.json').engines.node) ?? []
  const refusing = Object.entries(packagesIn('package-lock.json')).filter(
    ([, { engines }]) => !satisfies(`${least}.0`, engines?.node ?? '*'),
  )
  expect(refusing.map(([place, { engines }]) => `${place}: ${engines?.node}`)).toEqual([])
})

function packagesIn(file: string): Readonly<Record<string, LockedPackage>> {
  return read(file).packages
}

function read(file: string) {
  return JSON.parse(readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8'))
}
