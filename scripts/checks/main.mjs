// The command line of .ci/run. See docs/internals/testing.md.
import { spawnSync } from 'node:child_process'
import { readFileSync, rmSync } from 'node:fs'
import { constants } from 'node:os'
import { resolve } from 'node:path'
import { fail, readIfExists } from '../steps.mjs'
import { affectedJobs } from './affected.mjs'
import { checkout } from './checkout.mjs'
import { MERGE_JOBS, releaseJobs } from './jobs.mjs'
import { Journal } from './journal.mjs'
import { runJobs, stopJobs } from './run.mjs'

const RESULTS = resolve('.ci/results')
const SUITES = [...new Set(releaseJobs().map(({ suite }) => suite))].sort()
const USAGE = `Usage:
  .ci/run [STEP…]         the merge check, or some of its steps: ${MERGE_JOBS.map(({ name }) => name).join(' ')}
  .ci/run changed [BASE]  the jobs of the release check for the changes since BASE (default: main). --list only names them
  .ci/run release         the jobs of the release check that have not passed yet
  .ci/run release SUITE…  all jobs of these suites. A job's name selects only that job
  .ci/run status          the state of the release check
  .ci/run suites          the names of the suites`

const args = process.argv.slice(2)
const action = ['changed', 'release', 'status', 'suites'].includes(args[0] ?? '') ? args.shift() : 'merge'
const all = action === 'merge' ? MERGE_JOBS : releaseJobs()
const named = (/** @type {string} */ wanted) =>
  all.filter(({ name, suite }) => (action !== 'merge' && SUITES.includes(wanted) ? suite : name) === wanted)
if (action === 'changed') await checkChanged()
else if (args.some((wanted) => named(wanted).length === 0)) fail(USAGE)
else if (action === 'suites') process.stdout.write(`${SUITES.join('\n')}\n`)
else await check(args.length === 0 ? all : [...new Set(args.flatMap(named))])

async function checkChanged() {
  const [base = 'main', ...others] = args.filter((argument) => argument !== '--list')
  if (others.length > 0 || base.startsWith('-')) fail(USAGE)
  const files = checkout.changedFiles(base) ?? fail(`git cannot compare with ${base}. Name another branch or commit.`)
  const jobs = affectedJobs(all, files)
  process.stderr.write(`changed files since ${base}: ${files.length}, affected jobs: ${jobs.length}\n`)
  if (args.includes('--list')) process.stdout.write(jobs.map(({ name }) => `${name}\n`).join(''))
  else if (jobs.length > 0) await check(jobs)
}

/** @param {typeof all} jobs */
async function check(jobs) {
  const isWholeRelease = (action === 'release' || action === 'status') && args.length === 0
  const { version } = JSON.parse(readFileSync('package.json', 'utf8'))
  const journal = new Journal(action === 'merge' ? null : `${RESULTS}/${version}.jsonl`, checkout)
  if (isWholeRelease && journal.isDirty) fail('The release check needs a commit. Commit your changes, or name a suite.')

  if (action !== 'status') {
    if (spawnSync('.ci/prepare', [action === 'merge' ? 'merge' : 'release'], { stdio: 'inherit' }).status !== 0)
      fail('The checks could not be prepared.')
    process.stdout.write(`=== prepared after ${process.uptime().toFixed(0)} s\n`)
    process.on('exit', stopJobs)
    for (const signal of /** @type {const} */ (['SIGINT', 'SIGTERM', 'SIGHUP']))
      process.on(signal, () => process.exit(128 + constants.signals[signal]))
    process.env.FAILED_TESTS = `${RESULTS}/failed-tests.txt`
    rmSync(process.env.FAILED_TESTS, { force: true })
    const due = jobs.filter((job) =>
      action === 'changed' ? !journal.hasPassedOnThisCommit(job) : !(isWholeRelease && journal.hasPassed(job)),
    )
    await runJobs(due, journal, RESULTS)
    const failures = readIfExists(process.env.FAILED_TESTS)
    if (failures) process.stdout.write(`\n=== failed tests\n${failures}`)
    process.stdout.write(`\n=== summary after ${process.uptime().toFixed(0)} s\n`)
  }
  const passed = jobs.filter((job) => journal.hasPassed(job))
  const others = jobs.filter((job) => !journal.hasPassed(job))
  for (const job of [...passed, ...others]) process.stdout.write(`${journal.describe(job)}\n`)
  process.stdout.write(`jobs: ${passed.length} passed, ${others.length} failed or unfinished\n`)
  if (isWholeRelease && journal.isDirty) fail('The checkout has changed during the run. Repeat the command.')
  process.exitCode = others.length === 0 ? 0 : 1
}
