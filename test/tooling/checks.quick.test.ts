import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'

const load = (name: string) => import(resolve(`scripts/checks/${name}.mjs`))
const [
  { affectedJobs, SUITES_BY_PATH },
  { checkout },
  { releaseJobs },
  { Journal },
  { runJobs },
  { testFiles, tierOf },
] = await Promise.all(['affected', 'checkout', 'jobs', 'journal', 'run', 'tiers'].map(load))
const jobs: { name: string; suite: string; command: string }[] = releaseJobs()

let directory: string
const journalAt = (commit: string, current = () => commit) =>
  new Journal(join(directory, 'journal'), { commit: current, contains: (other: string) => other !== 'branch' })
const jobOf = (name: string, command = 'true', suite = 'sim') => ({ name, suite, command })

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-checks-'))
  vi.spyOn(process.stdout, 'write').mockReturnValue(true)
})
afterEach(() => {
  vi.restoreAllMocks()
  rmSync(directory, { recursive: true })
})

it.each([
  ['node/a.test.ts', 'quick'],
  ['test/cluster/a.quick.test.ts', 'quick'],
  ['node/a.merge.test.ts', 'merge'],
  ['test/cluster/a.timing.test.ts', 'merge'],
  ['test/cluster/a.release.test.ts', 'release'],
])('%s is in the tier %s', (file, tier) => expect(tierOf(file)).toBe(tier))

it('the release check names every test file once', () => {
  const named = jobs.flatMap(({ command }) => command.split(' ').filter((word) => word.endsWith('.test.ts')))
  expect(named.sort()).toEqual(testFiles())
})

it('the table of paths names existing paths, and every suite', () => {
  const rows: { prefixes: string[]; suites: string[] }[] = SUITES_BY_PATH
  expect(rows.flatMap(({ prefixes }) => prefixes).filter((path) => !existsSync(path))).toEqual([])
  expect(new Set(['merge', ...rows.flatMap(({ suites }) => suites)])).toEqual(new Set(jobs.map(({ suite }) => suite)))
})

it.each([
  ['node/exec/a.ts', 'postgres', 'redis'],
  ['node/store/a.ts', 'cluster', 'proto'],
  ['client/cli/a.ts', 'cluster', 'indexes'],
  ['client/a.ts', 'indexes', 'browser'],
  ['test/etcd/a.ts', 'etcd', 'cluster'],
])('a change to %s selects the suite %s, but not %s', (file, wanted, other) => {
  const both = jobs.filter(({ suite }) => suite === wanted || suite === other)
  expect(affectedJobs(both, [file])).toEqual(jobs.filter(({ suite }) => suite === wanted))
})

it('a changed test selects only its own job', () => {
  const files = [
    'test/sim/sim.release.test.ts',
    'test/tooling/checks.quick.test.ts',
    'node/deleted.test.ts',
    'CHANGELOG.md',
  ]
  expect(affectedJobs(jobs, files)).toMatchObject([{ name: files[0] }, { name: 'tooling: long forms' }])
})

it('the changed files include moved and uncommitted ones, but not the later changes of the base', () => {
  // A git hook sets variables that point to the real repository.
  for (const name of Object.keys(process.env)) if (name.startsWith('GIT_')) vi.stubEnv(name, undefined)
  vi.stubEnv('GIT_CONFIG_GLOBAL', '/dev/null')
  vi.stubEnv('GIT_DIR', join(directory, '.git'))
  vi.stubEnv('GIT_WORK_TREE', directory)
  onTestFinished(() => void vi.unstubAllEnvs())
  const script = `commit() { git add .; git -c user.name=test -c user.email=test@example.com commit -qm change; }
    git init -qb main; for name in edited moved kept; do echo $name > $name; done; commit
    git branch topic; echo later > kept; commit
    git checkout -q topic; mv moved renamed; commit; echo again > edited; touch 'new ß'`
  execFileSync('sh', ['-ec', script], { cwd: directory })
  expect(checkout.changedFiles('main')).toEqual(['edited', 'moved', 'renamed', 'new ß'])
  expect(spawnSync('.ci/run', ['changed', 'mian'], { encoding: 'utf8' })).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('cannot compare with mian'),
  })
})

it('only a pass on the same commit, without uncommitted changes, covers a change', () => {
  const job = jobOf('a')
  const covered = () => ['one', 'one-dirty', 'two'].filter((commit) => journalAt(commit).hasPassedOnThisCommit(job))
  journalAt('one').record(job, 'FAILED')
  expect(covered()).toEqual([])
  journalAt('one').record(job, 'passed')
  expect(covered()).toEqual(['one'])
  journalAt('one-dirty').record(job, 'passed')
  expect(covered()).toEqual([])
})

it('a failed job is not retried, does not stop the others, and keeps its seed until it passes', async () => {
  const seeds = join(directory, 'seeds')
  const fix = join(directory, 'fix')
  const failing = { ...jobOf('a', `echo $TEST_SEED >> ${seeds}; test -e ${fix}`), isParallel: true }
  const other = jobOf('b')
  await runJobs([failing, other], journalAt('one'), directory)
  expect([failing, other].map((job) => journalAt('two').hasPassed(job))).toEqual([false, true])
  writeFileSync(fix, '')
  await runJobs([failing], journalAt('one'), directory)
  expect(journalAt('two').describe(failing)).toMatch(/^passed +one .* also FAILED on this commit$/)
  await runJobs([failing], journalAt('two'), directory)
  const [first, ...later] = readFileSync(seeds, 'utf8').trim().split('\n')
  expect(later.map((seed) => seed === first)).toEqual([true, false])
})

it('a pass does not count for a later merge check, with uncommitted changes, or once a repetition has begun', async () => {
  const merge = jobOf('a', 'true', 'merge')
  const dirty = jobOf('b')
  const repeated = jobOf('c')
  await runJobs([merge, repeated], journalAt('one'), directory)
  await runJobs([dirty], journalAt('two-dirty'), directory)
  expect(journalAt('one').hasPassed(merge)).toBe(true)
  const running = runJobs([jobOf('d'), repeated], journalAt('two'), directory)
  expect([merge, dirty, repeated].filter((job) => journalAt('two').hasPassed(job))).toEqual([])
  await running
})

it('a pass does not count if it is from another branch, or if the checkout changed during the run', async () => {
  const foreign = jobOf('a')
  const edited = jobOf('b', `printf two > ${directory}/head`)
  const file = join(directory, 'head')
  writeFileSync(file, 'one')
  await runJobs([foreign], journalAt('branch'), directory)
  await runJobs(
    [edited],
    journalAt('one', () => readFileSync(file, 'utf8')),
    directory,
  )
  for (const job of [foreign, edited]) expect(journalAt('two').describe(job)).toMatch(/^outdated/)
})
