// Which jobs of the release check a change needs.
import { suiteOf } from './tiers.mjs'

/** Path prefixes and their suites, both separated by spaces. The first matching row applies. */
export const SUITES_BY_PATH = Object.entries({
  'lang/': 'lang language conformance indexes',
  'node/core/ spec/': 'node sim walk explore spec chaos',
  'node/exec/': 'node sim life cluster indexes postgres',
  'node/engine/': 'node sim life cluster indexes',
  'node/watch/ node/history/': 'node sim life live etcd mirror',
  'node/store/': 'node storage sim cluster damage redis released',
  'node/postgres/': 'postgres cockroach indexes live',
  'node/ proto/': 'node proto cluster integration',
  'client/admin/backup/ client/cli/scheduled-backup/': 'client life integration cluster indexes',
  'client/console/': 'browser',
  'client/frontends/etcd/': 'etcd kubernetes',
  'client/cli/mirror/': 'mirror',
  'client/cli/': 'client cluster integration terminal docs',
  'client/': 'client integration cluster indexes',
  'docs/ README.md compose.yaml': 'docs',
  'scripts/checks/ .ci/ vitest.config.ts': 'tooling',
  'scripts/ package.json package-lock.json tsconfig.json Dockerfile': 'package newest',
  'test/released/': 'released cluster language docs',
  'test/check/ test/workload/': 'check workload sim chaos',
  'test/support/': 'cluster integration',
  'bench/ test/harness/': 'bench harness',
}).map(([prefixes, suites]) => ({ prefixes: prefixes.split(' '), suites: suites.split(' ') }))

/**
 * A changed test file selects only the job that runs it. Other files select whole suites.
 * @param {readonly import('./jobs.mjs').Job[]} jobs
 * @param {readonly string[]} files Paths relative to the repository's root.
 */
export function affectedJobs(jobs, files) {
  const tests = new Set(files.filter((file) => file.endsWith('.test.ts')))
  const suites = new Set(files.filter((file) => !tests.has(file)).flatMap(suitesFor))
  return jobs.filter(({ suite, command }) => suites.has(suite) || command.split(' ').some((word) => tests.has(word)))
}

/** @param {string} file */
function suitesFor(file) {
  const row = SUITES_BY_PATH.find(({ prefixes }) => prefixes.some((prefix) => file.startsWith(prefix)))
  return row?.suites ?? (file.startsWith('test/') ? [suiteOf(file)] : [])
}
