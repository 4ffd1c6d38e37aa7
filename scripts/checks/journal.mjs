// The record that lets a release check resume. Each line is a JSON object, and a job's last line is its state.
import { randomInt } from 'node:crypto'
import { appendFileSync } from 'node:fs'
import { readIfExists } from '../steps.mjs'

/** @import { Job } from './jobs.mjs' */
/** @typedef {{ job: string, outcome: 'pending' | 'passed' | 'FAILED', commit: string, seed: number, seconds: number }} Line */

const isDirty = (/** @type {string} */ commit) => commit.endsWith('-dirty')

export class Journal {
  /** @type {Line[]} */
  #lines
  #file
  #checkout
  #commit

  /**
   * @param {string | null} file Null keeps the lines only in memory.
   * @param {typeof import('./checkout.mjs').checkout} checkout
   */
  constructor(file, checkout) {
    this.#file = file
    this.#checkout = checkout
    this.#commit = checkout.commit()
    const text = (file && readIfExists(file)) ?? ''
    this.#lines = text.split('\n').flatMap((line) => (line === '' ? [] : JSON.parse(line)))
  }

  /**
   * Appends a line, and returns the job's seed. A job keeps its seed until it passes, so that a fix faces the same test.
   * @param {Job} job
   * @param {Line['outcome']} outcome
   */
  record(job, outcome, seconds = 0) {
    const last = this.#linesOf(job).at(-1)
    const needsSeed = last === undefined || (last.outcome === 'passed' && !isDirty(last.commit))
    const seed = needsSeed ? randomInt(1_000_000, 2 ** 31) : last.seed
    // After an edit during the run, the sources and the build no longer belong to one commit.
    if (outcome !== 'pending' && !isDirty(this.#commit) && this.#checkout.commit() !== this.#commit)
      this.#commit += '-dirty'
    const line = { job: job.name, outcome, commit: this.#commit, seed, seconds, at: new Date() }
    this.#lines.push(line)
    if (this.#file !== null) appendFileSync(this.#file, `${JSON.stringify(line)}\n`)
    return seed
  }

  /**
   * A pass outlasts later commits, except in the merge check. A pass with uncommitted changes never counts for a commit.
   * @param {Job} job
   */
  hasPassed(job) {
    const last = this.#linesOf(job).at(-1)
    if (last?.outcome !== 'passed') return false
    if (last.commit === this.#commit || `${last.commit}-dirty` === this.#commit) return true
    return job.suite !== 'merge' && !isDirty(last.commit) && this.#checkout.contains(last.commit)
  }

  /**
   * Whether the job has passed on exactly the code under test.
   * @param {Job} job
   */
  hasPassedOnThisCommit(job) {
    return !this.isDirty && this.hasPassed(job) && this.#linesOf(job).at(-1)?.commit === this.#commit
  }

  /**
   * Returns the job's line in the summary.
   * @param {Job} job
   */
  describe(job) {
    const lines = this.#linesOf(job)
    const last = lines.at(-1)
    if (last === undefined || last.outcome === 'pending') return `pending  ${job.name}`
    const { outcome, commit, seed, seconds } = last
    const isFlaky = outcome === 'passed' && lines.some((line) => line.outcome === 'FAILED' && line.commit === commit)
    const state = outcome === 'passed' && !this.hasPassed(job) ? 'outdated' : outcome
    const details = `${job.suite === 'merge' ? '' : `, seed ${seed}`}${isFlaky ? ', but has also FAILED on this commit' : ''}`
    return `${state.padEnd(8)} ${commit} ${String(seconds).padStart(5)} s  ${job.name}${details}`
  }

  /** Whether the jobs have run with uncommitted changes. */
  get isDirty() {
    return isDirty(this.#commit)
  }

  /** @param {Job} job */
  #linesOf({ name }) {
    return this.#lines.filter(({ job }) => job === name)
  }
}
