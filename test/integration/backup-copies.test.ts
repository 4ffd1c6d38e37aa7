import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'
import { waitFor } from '../support/wait.ts'
import { copyTo, get, logOf, metric, namesIn, recordings } from './recordings.ts'

let node: NodeWithFrontends
beforeAll(async () => {
  node = await startWithFrontends()
  await node.db.put('k', 0)
  return node.stop
})
const { newDirectory, record, finishFile } = recordings(() => node)

describe('the archive command', () => {
  it('copies each file once and in order, despite failures and restarts', async () => {
    const directory = newDirectory()
    const bucket = newDirectory()
    const options = { archiveCommand: copyTo(bucket) }
    writeFileSync(join(bucket, 'down'), '')
    const writer = record(directory, options)
    onTestFinished(async () => void (await Promise.allSettled([writer.stop()])))
    await waitFor('a failure', () => writer.events.join().includes('ended with status 3: no route'))
    for (const value of [1, 2]) await finishFile(directory, value)
    expect(metric(directory, 'archived')).toBe(0)
    await expect(writer.stop()).rejects.toThrow('before it could copy all files')

    rmSync(join(bucket, 'down'))
    for (const value of [3, 4]) {
      await using next = record(directory, options)
      await node.db.put('k', value)
      await next.stop()
      expect([await get('k', bucket), next.events]).toEqual([String(value), []])
    }
    expect(logOf(bucket)).toEqual(namesIn(directory, /gz/).sort((a, b) => a.localeCompare(b, 'en', { numeric: true })))

    const other = newDirectory()
    await record(directory, { archiveCommand: copyTo(other) }).stop()
    expect(await get('k', other)).toBe('4')
  })

  it('makes --keep wait for the copies', async () => {
    const directory = newDirectory()
    const bucket = newDirectory()
    writeFileSync(join(bucket, 'down'), '')
    await using writer = record(directory, { archiveCommand: copyTo(bucket), everyMs: 1_000, keep: 1 })
    const made = () => writer.events.flatMap((event) => ('file' in event ? [event] : []))
    await waitFor('three backups', () => made().length >= 3)
    expect(made().filter(({ file }) => !existsSync(file))).toEqual([])
    rmSync(join(bucket, 'down'))
    await waitFor('a deletion', () => made().some(({ deleted }) => deleted > 0))
    await writer.stop()
    expect(namesIn(bucket, /gz$/).length).toBeGreaterThanOrEqual(made().length)
  })
})
