import { availableParallelism } from 'node:os'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { failureList, noSkips, slowestFiles } from './test/support/reporters.ts'

const ALL = ['{lang,node,client,proto,test,bench}/**/*.test.ts']

/**
 * The files that `npm test` (`--mode quick`) leaves to `.ci/run` (`--mode slow`): most tests that start processes or whole
 * servers, and the tests of tools. Both modes run the short form of each test (test/support/rounds.ts).
 */
const SLOW = [
  'test/!(quick|conformance)/**/*.test.ts',
  'test/conformance/node.test.ts',
  'client/{keyv,local,server}.test.ts',
  'client/cli/modules/openapi.test.ts',
  'client/{admin/prefix,cli/certificates,cli/copy,cli/top}/**/*.test.ts',
  'client/{cli/command,in-process/advance,load/load,transaction/transact}.test.ts',
  'client/cli/modules/typescript.test.ts',
  'node/conformance/**/*.test.ts',
  'node/store/{crash,lmdb/data-file,lmdb/page-splits}.test.ts',
  'bench/**/*.test.ts',
  // These wait for the timers of real sockets and threads.
  'client/session/{home,names,session-failures}.test.ts',
  'node/{connections/connections,forward/forwarder,metrics/pages,parser/parser,server/frontend-thread}.test.ts',
  'proto/transport/http2/outgoing.test.ts',
  // These need a server for each test, or tens of thousands of rows.
  'client/cli/transfer/forms.test.ts',
  'node/{api/session,store/sweeping}.test.ts',
]

/** The files that only `npm run test:all` and `npm run test:cockroach` run. */
const LONG = [
  // Benchmarks, and tests of the testing tools that need processes or run mutants.
  'bench/bench.test.ts',
  'bench/{regions,outages}/*.test.ts',
  'bench/watch/faults.test.ts',
  'test/{chaos/chaos,explore/explore,walk/walk}.test.ts',
  'test/harness/{callers/load,network/*}.test.ts',
  // These saturate the machine, so tests that run at the same time would miss their deadlines.
  'test/cluster/{busy-locks,crowd,overload}.test.ts',
  // These wait for the timers of server processes, or for slow networks.
  'test/cluster/{comparison,doctor,full,lines,locks,names,operate}.test.ts',
  'test/etcd/{patroni,sessions}.test.ts',
  'test/redis/ownership.test.ts',
  // This needs a C compiler, and a second CockroachDB cluster.
  'test/cockroach/skew.test.ts',
  // These need kube-apiserver, or SeaweedFS and rclone, and download them if necessary.
  'test/kubernetes/*.test.ts',
  'test/docs/object-storage.test.ts',
  // This installs Next.js, and builds an application with it.
  'test/package/next.test.ts',
  // These repeat, with many processes, what other tests check in one process.
  'test/cluster/{backup,following,http,http-admin,metrics,optimistic,stored-programs,tls,transfer,watch-client}.test.ts',
  'test/cluster/wrong-use-{client,disk}.test.ts',
  'test/docs/{kubernetes,other-languages,shop}.test.ts',
  'test/redis/language.test.ts',
]

/** The slowest files. They start first, because starting one of them last would leave CPUs idle until it finishes. */
const LONGEST = [
  /test\/(package\/install|docs\/(blocks|life)|sim\/sim|damage\/campaign|language\/(agreement|deployable))\.test\.ts$/,
  /test\/cluster\/(comparison|doctor|migrate|recovery)\.test\.ts$/,
]

/** Runs the `LONGEST` files first. Without timings from an earlier run, Vitest would order files only by size. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files)
    const isLong = ({ moduleId }: TestSpecification) => LONGEST.some((pattern) => pattern.test(moduleId))
    return [...sorted.filter(isLong), ...sorted.filter((file) => !isLong(file))]
  }
}

/** These need Chromium, and run only with `--mode browser`. */
const BROWSER = ['test/browser/**/*.test.ts']

/** These need CockroachDB, and run only with `--mode cockroach` or `--mode cockroach-short`. */
const COCKROACH = ['test/cockroach/*.test.ts']

export default defineConfig(({ mode }) => ({
  test: {
    include: mode === 'browser' ? BROWSER : mode.startsWith('cockroach') ? COCKROACH : mode === 'slow' ? SLOW : ALL,
    exclude: [
      ...(mode === 'browser' ? [] : BROWSER),
      ...(mode.startsWith('cockroach') ? [] : COCKROACH),
      ...(mode === 'quick' ? SLOW : []),
      ...(mode === 'slow' || mode === 'cockroach-short' ? LONG : []),
    ],
    setupFiles: ['test/support/seed.ts', 'test/support/encoded-values.ts', 'test/support/v8-flags.ts'],
    pool: 'forks',
    // Three nodes and a browser already saturate two cores, and so does a CockroachDB cluster.
    fileParallelism: mode !== 'browser' && mode !== 'cockroach',
    // Test files share loaded modules, because reloading them for each file takes as long as most tests.
    isolate: false,
    sequence: { sequencer: LongestFirst },
    // Quick mode uses an extra worker, because many tests spend their time waiting. The slow tests start additional
    // processes themselves.
    maxWorkers: availableParallelism() + (mode === 'quick' ? 1 : 0),
    // The default mode runs the long form of each test, which has many times as many rounds.
    testTimeout: mode === 'test' ? 300_000 : 60_000,
    hookTimeout: 60_000,
    allowOnly: false,
    reporters: ['default', slowestFiles, noSkips, failureList],
  },
}))
