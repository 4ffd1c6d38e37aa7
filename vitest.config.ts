import { availableParallelism } from 'node:os'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type Reporter, type TestModule, type TestSpecification } from 'vitest/node'

const ALL = ['{lang,node,client,proto,test,bench}/**/*.test.ts']

/**
 * What `npm test` leaves out, so that it takes only a few minutes; test/quick has short forms of it. `--mode quick`
 * runs the others. `--mode slow` runs these alone, without `LONG`, and repeats less at random (test/support/rounds.ts).
 */
const SLOW = ['node/store/crash.test.ts', 'test/!(quick|conformance|check)/**/*.test.ts', 'bench/**/*.test.ts']

/**
 * Benchmarks on whole clusters; what `npm run explore -- --mutants`, the simulator and `npm run chaos` show, too; and what loads the machine to
 * its limit, so that tests beside it would exceed their times.
 */
const LONG = [
  'bench/bench.test.ts',
  'bench/{regions,outages}/*.test.ts',
  'bench/watch/faults.test.ts',
  'test/{explore/explore,walk/walk}.test.ts',
  'test/chaos/chaos.test.ts',
  'test/cluster/overload.test.ts',
]

/** These files take the longest. If one of them were the last to begin, processors would be idle until it ends. */
const LONGEST = /test\/(package\/install|docs\/blocks|cluster\/(comparison|doctor))\.test\.ts$/

/** Without the durations of an earlier run, Vitest begins with the largest files. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files)
    const isLong = ({ moduleId }: TestSpecification) => LONGEST.test(moduleId)
    return [...sorted.filter(isLong), ...sorted.filter((file) => !isLong(file))]
  }
}

/** A skipped or unfinished test fails the run, unless a filter for test names was given. */
const noSkips: Reporter = {
  onTestRunEnd(modules: readonly TestModule[]) {
    const isFiltered = process.argv.some((argument) => /^(-t|--testNamePattern)/.test(argument))
    if (isFiltered) return
    const skipped = modules.flatMap((module) => [...module.children.allTests('skipped')])
    if (skipped.length === 0) return
    for (const test of skipped) process.stderr.write(`skipped: ${test.module.relativeModuleId} > ${test.fullName}\n`)
    process.stderr.write(`${skipped.length} tests were skipped; every test must run.\n`)
    process.exitCode = 1
  },
}

/** These need Chromium, and run only with `--mode browser`. */
const BROWSER = ['test/browser/**/*.test.ts']

export default defineConfig(({ mode }) => ({
  test: {
    include: mode === 'browser' ? BROWSER : mode === 'slow' ? SLOW : ALL,
    exclude: [
      ...(mode === 'browser' ? [] : BROWSER),
      ...(mode === 'quick' ? SLOW : []),
      ...(mode === 'slow' ? LONG : []),
    ],
    setupFiles: ['test/support/seed.ts', 'test/support/encoded-values.ts'],
    pool: 'forks',
    // Three nodes and a browser are enough for two cores.
    fileParallelism: mode !== 'browser',
    // Files share their modules, because loading them again for each file takes as long as most tests.
    isolate: false,
    sequence: { sequencer: LongestFirst },
    // Many tests wait rather than compute: for processes, and for time to pass. Those in the slow set start processes of their own.
    maxWorkers: availableParallelism() + (mode === 'slow' ? 0 : 1),
    testTimeout: 60_000,
    hookTimeout: 60_000,
    allowOnly: false,
    reporters: ['default', noSkips],
  },
}))
