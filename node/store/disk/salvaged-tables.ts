import { statSync } from 'node:fs'
import { join } from 'node:path'
import { State as WireState } from '../../../proto/gen/decree/v1/record.ts'
import { ACCESS_KEY } from '../../access/index.ts'
import { type Keyed, mergeScans } from '../../shared/merge-scans.ts'
import { SortedKeys } from '../../shared/sorted-keys.ts'
import { isLostRow, isReadable, slotOf } from '../format/rows.ts'
import { DataFile } from '../lmdb/data-file.ts'
import { ACCEPTED_KEY } from '../recent-decrees.ts'
import { directoryFiles } from '../sorted/files.ts'
import { Remains } from '../sorted/remains.ts'
import { SETTINGS } from '../sorted/settings.ts'
import { textOf } from '../tables.ts'
import { isConverted } from './conversion.ts'

const TOKENS = Buffer.from(ACCESS_KEY)

export const OUTDATED = 'The backup may lack recent writes.'
export const INCONSISTENT = 'Entries and access tokens may be missing or outdated, and deleted keys may reappear.'

/** What is readable of a stopped node's last checkpoint. */
export interface SalvagedTables {
  /** The latest readable version of the state row. */
  readonly state: Uint8Array | undefined
  /** The accepted decree. Undefined unless both it and `state` are current. */
  readonly accepted: Uint8Array | undefined
  /** Whether the store may have had access tokens although `state` does not say so. It is known after a pass. */
  mayHaveHadTokens(): boolean
  /** Yields the encoded entries in key order, with null for a key whose current value is unknown. */
  entries(): Iterable<Keyed<Uint8Array | null>>
  close(): void
}

/** Reads sorted files, or the data file of an earlier release. Some warnings are added only by a pass over the entries. */
export function salvageTables(directory: string, warnings: Set<string>): SalvagedTables {
  return isConverted(directory) ? sortedFiles(directory, warnings) : dataFile(directory, warnings)
}

function sortedFiles(directory: string, warnings: Set<string>): SalvagedTables {
  const remains = new Remains(directoryFiles(directory), SETTINGS, (name) => statSync(join(directory, name)).size)
  if (!remains.hasList) warnings.add(`Both copies of the list of files are damaged. ${INCONSISTENT}`)
  const [state] = remains.rows('state')
  const [accepted] = remains.rows('journal')
  const isCurrent = remains.hasList && state?.isSuspect === false
  let mayLackTokens = false
  const reportHole = (from: Buffer | null, to: Buffer | null): void => {
    const start = from === null ? 'the first key' : JSON.stringify(textOf(from))
    const end = to === null ? 'the last key' : JSON.stringify(textOf(to))
    mayLackTokens ||= (from?.compare(TOKENS) ?? 0) <= 0 && (to?.compare(TOKENS) ?? 0) >= 0
    warnings.add(`Keys from ${start} to ${end} may be missing.`)
  }
  if (state?.isSuspect) warnings.add(`The record of the node’s own state is damaged. ${OUTDATED}`)
  return {
    state: state && newest(state.values, (row) => WireState.decode(row).log?.sequence ?? 0),
    accepted:
      isCurrent && accepted?.isSuspect === false && ACCEPTED_KEY.equals(accepted.key) ? accepted.values[0] : undefined,
    mayHaveHadTokens: () => !isCurrent && mayLackTokens,
    *entries() {
      for (const { key, values, isSuspect } of remains.rows('entries', reportHole)) {
        const isUsable = !isSuspect && values.every((row) => isReadable('entries', row))
        const row = isUsable ? newest(values, slotOf) : null
        yield [textOf(key), row === null || isLostRow(row) ? null : row]
      }
    },
    close: () => remains.close(),
  }
}

function newest(rows: readonly Buffer[], ageOf: (row: Buffer) => number): Buffer {
  return rows.reduce((best, row) => (ageOf(row) > ageOf(best) ? row : best))
}

function dataFile(directory: string, warnings: Set<string>): SalvagedTables {
  const file = new DataFile(directory)
  const rows = file.allRows()
  let next = rows.next()
  while (!next.done) next = rows.next()
  if (next.value !== null)
    warnings.add(`The data file ${next.value}. ${INCONSISTENT} The same command of release 0.9.0 may save more.`)
  const [accepted] = file.rows('journal')
  function* readable(): Iterable<Keyed<Uint8Array | null>> {
    for (const { key, value } of file.rows('entries')) yield [textOf(key), isReadable('entries', value) ? value : null]
  }
  const lost = new SortedKeys([...file.lostKeys]).toArray().map((key) => [key, null] as const)
  return {
    state: file.state && WireState.encode(file.state).finish(),
    accepted: next.value === null && accepted && ACCEPTED_KEY.equals(accepted.key) ? accepted.value : undefined,
    mayHaveHadTokens: () => file.state === undefined,
    entries: () => mergeScans([lost, readable()]),
    close: () => file.close(),
  }
}
