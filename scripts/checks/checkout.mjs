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
  /**
   * Lists the files that have changed since the branch left `base`, whether or not they are committed. A moved file
   * appears under both paths. Returns null if git cannot compare with `base`.
   * @param {string} base
   */
  changedFiles(base) {
    const lists = [
      git('diff', '--name-only', '--no-renames', '-z', '--merge-base', '--end-of-options', base, '--'),
      git('ls-files', '--others', '--exclude-standard', '-z'),
    ]
    if (lists.some(({ status }) => status !== 0)) return null
    return lists.flatMap(({ stdout }) => stdout.split('\0').filter((file) => file !== ''))
  },
}
