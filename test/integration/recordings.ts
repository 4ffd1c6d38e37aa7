// Helpers for the tests that record continuous backups and copy their files.
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll } from 'vitest'
import { runClient } from '../../client/testing/run-client.ts'
import { startWriter } from '../support/backup-writer.ts'
import type { NodeWithFrontends } from '../support/frontends.ts'
import { waitFor } from '../support/wait.ts'

export const namesIn = (directory: string, pattern: RegExp) =>
  readdirSync(directory).filter((name) => pattern.test(name))
export const finishedIn = (directory: string) => namesIn(directory, /changes-\d+$/)
export const get = async (key: string, from: string) => (await runClient(['get', key, '--from', from])).stdout.trim()
export const metric = (directory: string, name: string) =>
  Number(
    new RegExp(`^decree_backup_${name}.* (.*)`, 'm').exec(
      readFileSync(join(directory, 'decree-backup.prom'), 'utf8'),
    )?.[1],
  )

/** Copies to `bucket` unless it contains the file `down`, and lists the copied names in its file `log`. */
export const copyTo = (bucket: string) => {
  const script = 'if [ -e "$0/down" ]; then echo no route >&2; exit 3; fi; cp "$1" "$0" && echo "$2" >> "$0/log"'
  return ['sh', '-c', script, bucket, '{path}', '{name}']
}
export const logOf = (bucket: string) => readFileSync(join(bucket, 'log'), 'utf8').trim().split('\n')

/** Records a node's backups in directories that are deleted after the test file. */
export function recordings(nodeOf: () => NodeWithFrontends) {
  const root = mkdtempSync(join(tmpdir(), 'decree-copies-'))
  afterAll(() => rmSync(root, { recursive: true }))
  return {
    root,
    // File names must never reach a shell.
    newDirectory: () => mkdtempSync(join(root, `$(d) '`)),
    record: (directory: string, options: Parameters<typeof startWriter>[2] = {}) =>
      startWriter(nodeOf().address, directory, { continuous: true, fileMs: 0, ...options }),
    /** Writes `k`, and waits until another change file is finished. */
    async finishFile(directory: string, value: number): Promise<void> {
      const before = finishedIn(directory).length
      await nodeOf().db.put('k', value)
      await waitFor('a finished file', () => finishedIn(directory).length > before)
    },
  }
}
