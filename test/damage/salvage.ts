import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import type { Backup } from '../../client/admin/backup/backup.ts'
import { INCOMPLETE_STATUS } from '../../client/cli/command-result.ts'
import { INCONSISTENT, OUTDATED } from '../../node/store/disk/salvaged-tables.ts'
import { keyOf } from '../../node/store/sorted/key.ts'
import { run } from '../support/commands.ts'
import { DEADLINE_MS } from './cluster.ts'
import { type Damage, extentOf } from './damage.ts'
import type { Value, Workload } from './workload.ts'

const RANGE = /^Keys from (?:the first key|(".*")) to (?:the last key|(".*")) may be missing\.$/

/**
 * Salvages a stopped node's directory with the script `client`. Throws unless the salvage saves only right values, names
 * every key that it lacks, and lacks only keys of damaged blocks. After damage to the log or both lists, a warning suffices.
 */
export async function checkSalvage(
  client: string,
  directory: string,
  workload: Workload,
  damages: readonly Damage[],
): Promise<void> {
  const { saved, skipped, warnings } = await salvage(client, directory)
  const isDoubted = warnings.some((warning) => warning.includes(OUTDATED) || warning.includes(INCONSISTENT))
  if (isDoubted && extentOf(damages) === 'log or lists') return
  const ranges = warnings.flatMap((warning) => {
    const [line, from, to] = RANGE.exec(warning) ?? []
    return line === undefined ? [] : [[from && JSON.parse(from), to && JSON.parse(to)] as const]
  })
  const damaged = damages.flatMap(({ hit }) => hit.flatMap(({ keys }) => keys ?? []))
  for (const key of workload.keys) {
    const value = saved.get(key) ?? null
    if (workload.allows(key, value)) continue
    if (value !== null) throw new Error(`the salvage has a wrong value of ${key}`)
    const isNamed = skipped.includes(key) || ranges.some(([from = key, to = key]) => from <= key && key <= to)
    if (!isNamed) throw new Error(`the salvage lacks ${key} without naming it`)
    const { text } = keyOf('entries', Buffer.from(key))
    if (!damaged.some(({ first, last }) => first <= text && text <= last))
      throw new Error(`the salvage lacks ${key}, which is in no damaged block`)
  }
}

async function salvage(client: string, directory: string) {
  const file = `${directory}.gz`
  const args = ['backup', '--skip-damaged', '--directory', directory, '--json', file]
  const { status, stdout, stderr } = await run(client, args, { msMax: DEADLINE_MS })
  if (status !== 0 && status !== INCOMPLETE_STATUS) throw new Error(`the salvage has failed: ${stdout}${stderr}`)
  const { damage } = JSON.parse(stdout) as Backup
  if ((damage === undefined) !== (status === 0)) throw new Error(`the salvage exits with ${status} after ${stdout}`)
  // The first line is the header, and the last one is the trailer.
  const lines = gunzipSync(readFileSync(file)).toString().trim().split('\n').slice(1, -1)
  const entries = lines.map((line) => JSON.parse(line) as { key: string; value: Value })
  const saved = new Map(entries.map(({ key, value }) => [key, value]))
  return { saved, skipped: damage?.skipped ?? [], warnings: damage?.warnings ?? [] }
}
