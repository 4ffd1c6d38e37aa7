import {
  type Row,
  type RowChange,
  type Snapshot,
  TABLES,
  type Table,
  type TableRow,
  type Tables,
} from '../../node/store/tables.ts'
import type { Random } from '../support/random.ts'

/** The key of the row that names the checkpoint, like the node's state record. */
const STATE_KEY = Buffer.from('checkpoint')

const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1')
export const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')

/** The content of the tables after one checkpoint, as a sorted map. Keys and values have one character for each byte. */
export class Model {
  readonly id: number
  readonly #tables: ReadonlyMap<Table, Map<string, string>>

  constructor(id = 0, tables = new Map(TABLES.map((table) => [table, new Map<string, string>()]))) {
    this.id = id
    this.#tables = tables
  }

  /** The change that makes `idIn` return `id`. */
  static stateChange(id: number): RowChange {
    return { table: 'state', key: STATE_KEY, value: bytesOf(String(id)) }
  }

  /** Like `stateChange`, for a bulk load on top of the checkpoint `baseId`. A load cannot replace a row. */
  static loadedState(baseId: number, id: number): TableRow {
    return { table: 'state', key: bytesOf(`after ${baseId}`), value: bytesOf(String(id)) }
  }

  static idIn(tables: Pick<Tables, 'get'>): number {
    const follow = (id: string): number => {
      const next = tables.get('state', bytesOf(`after ${id}`))
      return next === undefined ? Number(id) : follow(textOf(next))
    }
    return follow(textOf(tables.get('state', STATE_KEY) ?? bytesOf('0')))
  }

  after(id: number, changes: readonly RowChange[]): Model {
    const next = new Model(id, new Map(TABLES.map((table) => [table, new Map(this.#table(table))])))
    for (const { table, key, value } of changes) {
      if (value === null) next.#table(table).delete(textOf(key))
      else next.#table(table).set(textOf(key), textOf(value))
    }
    return next
  }

  get(table: Table, key: string): string | undefined {
    return this.#table(table).get(key)
  }

  keys(table: Table): readonly string[] {
    return [...this.#table(table).keys()].sort()
  }

  get values(): readonly string[] {
    return TABLES.flatMap((table) => [...this.#table(table).values()])
  }

  get liveBytes(): number {
    return TABLES.flatMap((table) => [...this.#table(table)]).reduce(
      (sum, [key, value]) => sum + 1 + key.length + value.length,
      0,
    )
  }

  /** Makes one random read near `key`, and throws if its result differs from the model. */
  checkRead(tables: Tables, table: Table, key: string, random: Random, meanwhile: () => void): void {
    const prefix = key.slice(0, random.pick([0, 0, 1, 2, key.length]))
    const bound = random.pick([key, key, '', random.pick(this.keys(table)) ?? ''])
    const keys = this.keys(table).filter((other) => other.startsWith(prefix))
    const limit = random.pick([1, 3, Number.POSITIVE_INFINITY])
    const what = `${table}, prefix ${JSON.stringify(prefix)}, bound ${JSON.stringify(bound)}`
    const kind = random.below(3)
    if (kind === 0) this.checkGet(tables, table, key)
    else if (kind === 1) {
      const expected = keys.filter((other) => other >= bound)
      this.#checkRows(
        `scan of ${what}`,
        table,
        tables.scan(table, bytesOf(prefix), bytesOf(bound)),
        expected,
        limit,
        meanwhile,
      )
    } else {
      const expected = keys.filter((other) => bound === '' || other < bound).reverse()
      const rows = tables.scanBack?.(table, bytesOf(prefix), bytesOf(bound)) ?? []
      this.#checkRows(`reverse scan of ${what}`, table, rows, expected, limit, meanwhile)
    }
  }

  checkGet(tables: Pick<Tables, 'get'>, table: Table, key: string): void {
    const value = tables.get(table, bytesOf(key))
    expectEqual(`the value of ${JSON.stringify(key)} in ${table}`, value && textOf(value), this.#table(table).get(key))
  }

  checkSnapshot(snapshot: Snapshot, table: Table, after: string): void {
    this.checkGet(snapshot, table, after)
    const expected = this.keys(table).filter((key) => after === '' || key > after)
    this.#checkRows(
      `snapshot of ${table} after ${JSON.stringify(after)}`,
      table,
      snapshot.rows(table, bytesOf(after)),
      expected,
    )
  }

  checkAll(tables: Tables): void {
    expectEqual('the live bytes', tables.bytes().used, this.liveBytes)
    for (const table of TABLES) {
      const keys = this.keys(table)
      expectEqual(`the count of ${table}`, tables.count(table), keys.length)
      this.#checkRows(`scan of ${table}`, table, tables.scan(table, bytesOf(''), bytesOf('')), keys)
      for (const key of keys) this.checkGet(tables, table, key)
    }
  }

  /** The rows are compared only after the scan, because they must stay valid. `meanwhile` reads something else. */
  #checkRows(
    what: string,
    table: Table,
    rows: Iterable<Row>,
    keys: readonly string[],
    limit = Number.POSITIVE_INFINITY,
    meanwhile = (): void => undefined,
  ): void {
    const found: Row[] = []
    let isEnded = false
    try {
      for (const row of rows) {
        if (found.push(row) >= Math.min(limit, keys.length + 1)) break
        meanwhile()
      }
      isEnded = true
    } finally {
      for (const [at, { key, value }] of found.entries()) {
        expectEqual(`key ${at} of the ${what}`, textOf(key), keys[at])
        expectEqual(`value ${at} of the ${what}`, textOf(value), this.#table(table).get(textOf(key)))
      }
      if (isEnded) expectEqual(`the length of the ${what}`, found.length, Math.min(limit, keys.length))
    }
  }

  #table(table: Table): Map<string, string> {
    return this.#tables.get(table)!
  }
}

export function expectEqual(what: string, actual: unknown, expected: unknown): void {
  const show = (value: unknown): string => String(JSON.stringify(value)).slice(0, 200)
  if (actual !== expected) throw new Error(`${what} is ${show(actual)} instead of ${show(expected)}`)
}
