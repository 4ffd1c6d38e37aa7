import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { open } from 'lmdb'
import { State } from '../../../proto/gen/decree/v1/record.ts'
import { STATE_KEY } from '../format/node-state.ts'
import { checksumOf, type FileTable, sealed } from '../lmdb/checksum.ts'
import { isEngineFile } from '../sorted/list.ts'
import { TABLES, type TableRow } from '../tables.ts'
import { withTables } from './damage.ts'

const BINARY = { encoding: 'binary', keyEncoding: 'binary', overlappingSync: false } as const
const NOTHING = new Uint8Array()

export interface OldFormat {
  readonly release: '0.1.0' | '0.2.0' | '0.9.0'
  readonly pageBytes?: number
  /** Whether a short key is padded. 0.9.0 pads only the rows that it has written itself. Default: all of its keys. */
  readonly isPadded?: (key: Uint8Array) => boolean
  /** The value of `State.damaged`. */
  readonly damaged?: readonly string[]
}

/** Rewrites a closed store as an earlier release would have stored it. test/released has those releases' own files. */
export async function toOldFormat(directory: string, format: OldFormat): Promise<void> {
  const { release, pageBytes = 4096, isPadded = () => release === '0.9.0', damaged = [] } = format
  const rows = await withTables(directory, (tables) =>
    TABLES.flatMap((table) => Array.from(tables.scan(table, NOTHING, NOTHING), (row): TableRow => ({ table, ...row }))),
  )
  for (const name of readdirSync(directory))
    if (isEngineFile(name) || name === 'data.mdb' || name === 'ballast') rmSync(join(directory, name))
  const old = State.decode(rows[0]?.value ?? NOTHING)
  const state = { ...old, damaged: [...damaged], format: release === '0.1.0' ? 2 : old.format }
  rows[0] = { table: 'state', key: STATE_KEY, value: State.encode(state).finish() }
  await withLmdb(directory, pageBytes, (tableOf) => {
    const put = (table: FileTable, key: Uint8Array, value: Uint8Array): void => {
      const stored = sealed(table, key, value)
      if (release === '0.2.0') stored[value.length] = 0x8d
      const isShort = key.length < 5 && table !== 'journal' && isPadded(key)
      tableOf(table).putSync(isShort ? padded(key) : key, stored)
    }
    for (const { table, key, value } of rows) {
      const live = table === 'deletedEntries' ? 'entries' : table === 'deletedSessions' ? 'sessions' : table
      if (release === '0.1.0') tableOf(live).putSync(key, value)
      else put(table, key, value)
    }
    if (release !== '0.9.0') return
    let sum = 0
    for (const { table, key, value } of rows) {
      const item = Buffer.concat([Buffer.alloc(3), key, Buffer.alloc(4)])
      item.writeUIntLE(key.length << 12, 0, 3)
      item.writeUInt32LE(checksumOf(table, key, value), 3 + key.length)
      put('manifest', Buffer.concat([Buffer.of(TABLES.indexOf(table)), key]), item)
      sum = (sum + checksumOf(table, key, value)) >>> 0
    }
    const counts = TABLES.map((table) => rows.filter((row) => row.table === table).length)
    put('state', Buffer.from('manifest'), Buffer.from([...counts, sum].join(' ')))
  })
}

interface LmdbTable {
  get(key: Uint8Array): Uint8Array | undefined
  putSync(key: Uint8Array, value: Uint8Array): unknown
  removeSync(key: Uint8Array): unknown
}

/** Changes an LMDB file in one transaction. */
export async function withLmdb(
  directory: string,
  pageSize: number,
  change: (tableOf: (name: string) => LmdbTable) => void,
): Promise<void> {
  const root = open<Uint8Array, Uint8Array>({ path: directory, noSubdir: false, maxDbs: 10, pageSize, ...BINARY })
  const tables = new Map<string, LmdbTable>()
  const tableOf = (name: string): LmdbTable => {
    const table = tables.get(name) ?? root.openDB<Uint8Array, Uint8Array>(name, BINARY)
    tables.set(name, table)
    return table
  }
  try {
    root.transactionSync(() => change(tableOf))
  } finally {
    await root.close()
  }
}

function padded(key: Uint8Array): Buffer {
  return Buffer.concat([key, Buffer.alloc(9 - key.length), Buffer.of(0xf8 + key.length)])
}
