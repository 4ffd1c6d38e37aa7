import { spawnSync } from 'node:child_process'

const git = (/** @type {string[]} */ ...args) => spawnSync('git', args, { encoding: 'utf8' })

/** What git knows about the code under test. */
export const checkout = {
  /** Returns the current commit, followed by `-dirty` if there are uncommitted changes. */
  commit() {
    const head = git('rev-parse', '--short=9', 'HEAD').stdout?.trim()
    return head && git('status', '--porcelain').stdout === '' ? head : `${head || 'unknown'}-dirty`
  },
  /** @param {string} commit */
  contains: (commit) => git('merge-base', '--is-ancestor', commit, 'HEAD').status === 0,
}
