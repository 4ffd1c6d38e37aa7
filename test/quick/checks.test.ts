import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'

const load = (name: string) => import(resolve(`scripts/checks/${name}.mjs`))
const [{ releaseJobs }, { Journal }, { runJobs }, { testFiles, tierOf }] = await Promise.all(
  ['jobs', 'journal', 'run', 'tiers'].map(load),
)
const jobs: { suite: string; command: string }[] = releaseJobs()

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
  ['test/quick/a.test.ts', 'quick'],
  ['node/a.merge.test.ts', 'merge'],
  ['test/cluster/a.timing.test.ts', 'merge'],
  ['test/quick/a.release.test.ts', 'release'],
])('%s is in the tier %s', (file, tier) => expect(tierOf(file)).toBe(tier))

it('the release check names every test file once', () => {
  const named = jobs.flatMap(({ command }) => command.split(' ').filter((word) => word.endsWith('.test.ts')))
  expect(named.sort()).toEqual(testFiles())
})

it('CONTRIBUTING.md mentions every suite', () => {
  const page = readFileSync('docs/CONTRIBUTING.md', 'utf8')
  expect(jobs.map(({ suite }) => suite).filter((suite) => !page.includes(`\`${suite}\``))).toEqual([])
})

it('a failed job is not retried, does not stop the others, and keeps its seed until it passes', async () => {
  const [seeds, fix] = [join(directory, 'seeds'), join(directory, 'fix')]
  const [failing, other] = [
    { ...jobOf('a', `echo $TEST_SEED >> ${seeds}; test -e ${fix}`), isParallel: true },
    jobOf('b'),
  ]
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
  const [merge, dirty, repeated] = [jobOf('a', 'true', 'merge'), jobOf('b'), jobOf('c')]
  await runJobs([merge, repeated], journalAt('one'), directory)
  await runJobs([dirty], journalAt('two-dirty'), directory)
  expect(journalAt('one').hasPassed(merge)).toBe(true)
  const running = runJobs([jobOf('d'), repeated], journalAt('two'), directory)
  expect([merge, dirty, repeated].filter((job) => journalAt('two').hasPassed(job))).toEqual([])
  await running
})

it('a pass does not count if it is from another branch, or if the checkout changed during the run', async () => {
  const [foreign, edited, file] = [jobOf('a'), jobOf('b', `printf two > ${directory}/head`), join(directory, 'head')]
  writeFileSync(file, 'one')
  await runJobs([foreign], journalAt('branch'), directory)
  await runJobs(
    [edited],
    journalAt('one', () => readFileSync(file, 'utf8')),
    directory,
  )
  for (const job of [foreign, edited]) expect(journalAt('two').describe(job)).toMatch(/^outdated/)
})
