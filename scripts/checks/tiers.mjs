// What a test file's path says about when and how it runs. See "Tiers" in docs/internals/testing.md.
import { readdirSync } from 'node:fs'
import { SOURCE_DIRECTORIES } from '../layout.mjs'

/** Lists all test files. The paths are relative to the repository's root. */
export function testFiles() {
  return SOURCE_DIRECTORIES.flatMap((directory) =>
    readdirSync(new URL(`../../${directory}`, import.meta.url), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.test.ts'))
      .map((name) => `${directory}/${name}`),
  ).sort()
}

/** @param {string} file */
export function tierOf(file) {
  if (file.endsWith('.release.test.ts')) return 'release'
  if (file.endsWith('.quick.test.ts')) return 'quick'
  return file.endsWith('.merge.test.ts') || /^(bench|test)\//.test(file) ? 'merge' : 'quick'
}

/** @param {string} file */
export function suiteOf(file) {
  return file.replace(/^test\//, '').replace(/\/.*/, '')
}

/**
 * Tests of timing must not compete for the CPU. A browser or a CockroachDB cluster saturates two cores by itself.
 * @param {string} file
 */
export function runsAlone(file) {
  return file.includes('.timing.') || ['browser', 'cockroach'].includes(suiteOf(file))
}
