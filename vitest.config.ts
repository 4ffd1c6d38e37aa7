import { availableParallelism } from 'node:os'
import { defineConfig } from 'vitest/config'
import { runsAlone, testFiles, tierOf } from './scripts/checks/tiers.mjs'
import { failureList, noSkips, slowestFiles } from './test/support/reporters.ts'

// The modes `quick` and `merge` select a tier. The mode `long` selects the long form of each test (test/support/rounds.ts).
export default defineConfig(({ mode }) => {
  const files = testFiles().filter((file) => !['quick', 'merge'].includes(mode) || tierOf(file) === mode)
  const project = (name: string, include: string[], maxWorkers: number, groupOrder: number) => ({
    mode,
    test: {
      name,
      include,
      maxWorkers,
      sequence: { groupOrder },
      setupFiles: ['work-clock', 'seed', 'each-file', 'encoded-values', 'v8-flags'].map(
        (file) => `test/support/${file}.ts`,
      ),
      pool: 'forks',
      // Test files share loaded modules, because reloading them for each file takes as long as most tests.
      isolate: false,
      experimental: { fsModuleCache: true },
      // These limits only end a test that hangs.
      testTimeout: mode === 'long' ? 300_000 : 180_000,
      hookTimeout: 180_000,
      expect: { poll: { timeout: 50_000 } },
      // A test that fails only sometimes may have found a race in the product.
      retry: 0,
      allowOnly: false,
    },
  })
  // Many short forms spend their time waiting, as for an election, so an extra worker keeps the CPUs busy.
  const workers = availableParallelism() + (['quick', 'merge'].includes(mode) ? 1 : 0)
  return {
    test: {
      projects: [
        project(
          'parallel',
          files.filter((file) => !runsAlone(file)),
          workers,
          1,
        ),
        project('alone', files.filter(runsAlone), 1, 2),
      ],
      reporters: ['default', slowestFiles, noSkips, failureList],
    },
  }
})
