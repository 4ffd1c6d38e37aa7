// The jobs of the merge check and the release check.
import { runsAlone, suiteOf, testFiles, tierOf } from './tiers.mjs'

/**
 * @typedef {object} Job
 * @property {string} name
 * @property {string} suite
 * @property {string} command A Bash command. In the release check, `TEST_SEED` contains the job's seed.
 * @property {boolean} [isParallel] Whether the job can run beside other such jobs.
 */

/**
 * These use fixed seeds, so that only a change can make them fail.
 * @type {readonly Job[]}
 */
export const MERGE_JOBS = Object.entries({
  static: 'npm run check:static',
  quick: 'npm test',
  integration: 'npx vitest run --mode merge',
  seeds:
    'npm run sim -- --seeds 20 && npm run sim -- --nodes 5 --seeds 4 && npm run life -- --seeds 4 && npm run storage -- --seeds 100',
}).map(([name, command]) => ({ name, suite: 'merge', command }))

/**
 * Uses the container image's Node.js for the areas that differ between releases: native modules, streams, timers, TLS,
 * HTTP and package resolution. Without `unset`, the inner npm commands would inherit the options of `npm exec`.
 */
const ON_NEWEST_NODE = `npm exec --yes --package="node-linux-${process.arch}@$(sed -n 's/^ARG NODE=//p' Dockerfile)" --call "
  unset npm_config_call npm_config_package npm_config_yes; node --version && npx vitest run --mode long $(
  echo node/{connections,metrics,parser,peer,runtime,server,store,tls}/ client/ proto/ test/{integration,package}/ test/cluster/leader-killed)"`

const TOOL_JOBS = Object.entries({
  'sim: three nodes (1)': 'npm run sim -- --seeds 150 --from $TEST_SEED',
  'sim: three nodes (2)': 'npm run sim -- --seeds 150 --from $TEST_SEED',
  'sim: five nodes': 'npm run sim -- --nodes 5 --seeds 100 --from $TEST_SEED',
  // New seeds can miss a rare witness by chance, which would not be a bug.
  'sim: coverage': 'npm run sim -- --seeds 300',
  'sim: mutants': 'npm run sim -- --mutants',
  'life: new seeds': 'npm run life -- --seeds 80 --from $TEST_SEED',
  'life: coverage': 'npm run life -- --seeds 100',
  'life: mutants': 'npm run life -- --mutants',
  'storage: new seeds': 'npm run storage -- --seeds 1000 --from $TEST_SEED',
  'storage: mutants': 'npm run storage -- --mutants --seeds 1000',
  'explore: search': 'npm run explore -- --minutes 0.5',
  'explore: mutants': 'npm run explore -- --mutants',
  'spec: model': 'npm run spec',
  'newest: Node.js': ON_NEWEST_NODE,
}).map(([name, command]) => ({ name, suite: name.replace(/:.*/, ''), command }))

/**
 * Each file of the release tier is a job. A suite's other files are too cheap to start Vitest for each.
 * @returns {readonly Job[]}
 */
export function releaseJobs() {
  const files = testFiles()
  const vitest = 'npx vitest run --mode long'
  const cheap = files.filter((file) => tierOf(file) !== 'release')
  const groups = [...new Set(cheap.map(suiteOf))].map((suite) => {
    const own = cheap.filter((file) => suiteOf(file) === suite)
    return { name: `${suite}: long forms`, suite, command: `${vitest} ${own.join(' ')}` }
  })
  const singles = files
    .filter((file) => tierOf(file) === 'release')
    .map((name) => ({ name, suite: suiteOf(name), command: `${vitest} ${name}`, isParallel: !runsAlone(name) }))
  return [...singles, ...groups, ...TOOL_JOBS, ...MERGE_JOBS]
}
