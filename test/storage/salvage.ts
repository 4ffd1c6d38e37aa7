import { type FileInfo, LIST_FILES } from '../../node/store/sorted/list.ts'
import { Remains } from '../../node/store/sorted/remains.ts'
import type { Settings } from '../../node/store/sorted/settings.ts'
import { type RowChange, TABLES, type Table } from '../../node/store/tables.ts'
import type { Random } from '../support/random.ts'
import { Damage } from './damage.ts'
import { FAULTLESS, Inode, type SimDirectory } from './directory.ts'
import { listIn } from './inspect.ts'
import { expectEqual, type Model, textOf } from './model.ts'
import type { Witness } from './witnesses.ts'

/** Damages copies of a directory beyond repair, and checks what `Remains` reads of them. */
export class Salvage {
  readonly #random: Random
  readonly #settings: Settings
  readonly #witnesses: Set<Witness>
  /** Each value that a file may contain, by the engine's key. Null is a deletion. */
  readonly #written = new Map<string, Set<string | null>>()

  constructor(random: Random, settings: Settings, witnesses: Set<Witness>) {
    this.#random = random
    this.#settings = settings
    this.#witnesses = witnesses
  }

  /** Call this before the engine receives the changes. */
  record(changes: readonly RowChange[]): void {
    for (const { table, key, value } of changes) {
      const name = nameOf(table, textOf(key))
      this.#written.set(name, (this.#written.get(name) ?? new Set()).add(value && textOf(value)))
    }
  }

  /** The directory must be undamaged, and its newest list must contain exactly the rows of `model`. */
  check(original: SimDirectory, model: Model): void {
    const random = this.#random
    const directory = original.syncedCopy()
    const files = listIn(directory)!.runs.flat()
    const damage = new Damage(directory, random, this.#settings)
    const damaged = random.shuffled(files).slice(0, random.pick([0, 1, 1, 2, 5]))
    for (const file of damaged) {
      damage.remember()
      for (let faults = random.pick([1, 3]); faults > 0; faults -= 1) damage.damageFile(file, true)
    }
    const hasList = random.chance(0.7)
    if (!hasList) for (const name of LIST_FILES) directory.replace(name, random.pick([undefined, new Inode()]))

    const sizeOf = (name: string) => directory.names.get(name)!.cached.length
    const remains = new Remains(directory.open(FAULTLESS), this.#settings, sizeOf)
    expectEqual('whether the salvage has a list', remains.hasList, hasList)
    for (const table of TABLES) this.#checkTable(remains, table, model, damaged)
    remains.close()
    expectEqual('the number of descriptors after a salvage', directory.descriptors, 0)
    expectEqual('the number of changes by a salvage', directory.changes, 0)
  }

  #checkTable(remains: Remains, table: Table, model: Model, damaged: readonly FileInfo[]): void {
    const holes: (readonly [Buffer | null, Buffer | null])[] = []
    const rows = [...remains.rows(table, (...hole) => holes.push(hole))]
    const found = new Map(rows.map((row) => [textOf(row.key), row]))
    const order = rows.map(({ key }) => textOf(key))
    expectEqual(`the order of the salvaged ${table}`, order.join(), [...found.keys()].sort().join())
    for (const key of new Set([...order, ...model.keys(table)])) {
      const name = nameOf(table, key)
      const row = found.get(key)
      const values = row?.values.map(textOf) ?? []
      const current = model.get(table, key)
      const written = this.#written.get(name)
      const isAffected = damaged.some(({ first, last }) => first <= name && name <= last)
      const isInHole = holes.some(([from, to]) => (!from || textOf(from) <= key) && (!to || key <= textOf(to)))
      const fail = (fault: string): never => {
        throw new Error(`a salvage ${remains.hasList ? 'with' : 'without'} a list ${fault}: ${JSON.stringify(name)}`)
      }

      if (values.some((value) => !written?.has(value))) fail('returns a value that was never written')
      if (row?.isSuspect && !isInHole) fail('suspects a key outside the holes')
      if (!remains.hasList) {
        // The order of a value and a tombstone is unknown, so only keys that were never deleted are sure to survive.
        if (!isAffected && !written?.has(null) && current !== undefined && !values.includes(current))
          fail('lacks a value of an intact file')
        if (values.length > 1) this.#witnesses.add('salvage without a list found several versions')
      } else if (row === undefined || row.isSuspect) {
        if (!isAffected) fail('loses a key outside the damaged files')
        if (!isInHole) fail('loses a key silently')
        if (row === undefined) this.#witnesses.add('salvage lost a key in a hole')
        else if (values[0] !== current)
          this.#witnesses.add(`salvage suspected ${current === undefined ? 'a deleted key' : 'an outdated value'}`)
      } else {
        if (values.length !== 1 || values[0] !== current) fail('trusts an outdated value or a deleted key')
        if (isInHole) this.#witnesses.add('salvage trusted a key in a hole')
      }
    }
  }
}

/** Returns a key in the form of `FileInfo.first`. */
function nameOf(table: Table, key: string): string {
  return String.fromCharCode(TABLES.indexOf(table)) + key
}
