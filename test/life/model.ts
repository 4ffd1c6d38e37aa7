import { encodeValue } from '../../node/codec/testing/wire-value.ts'
import { decodePatch, type PatchEntry } from '../../node/store/index.ts'
import type { PatchEntry as WireEntry } from '../../proto/gen/decree/v1/record.ts'

/** An entry, including the hidden ones of modules and indexes. `text` has everything but the expiry time. */
export interface ModelEntry {
  readonly text: string
  /** 0 if the entry does not expire. */
  readonly expiresMs: number
}

export type Entries = ReadonlyMap<string, ModelEntry>

export interface State {
  readonly slot: number
  /** The state lasts from this revision until the next state's. */
  readonly revision: number
  /** The time of the decree. */
  readonly timeMs: number
  /** The true time at which the state began. */
  readonly trueMs: number
  readonly entries: Entries
}

export function fromWire({ value, version, revision, owner, expiresMs }: WireEntry): ModelEntry {
  return { text: `${Buffer.from(value ?? []).toString('hex')} v${version} r${revision} ${owner}`, expiresMs }
}

export function fromStore({ value, version, revision, owner = '', expiresMs = 0 }: PatchEntry): ModelEntry {
  return fromWire({ key: '', value: encodeValue(value), version, revision, owner, expiresMs, created: 0 })
}

/** Every state that a data directory has committed. It is built from the decrees, and not from watches or backups. */
export class History {
  readonly name: string
  readonly states: State[]
  /** The states in which the node has started. */
  readonly starts = new Set<State>()
  cluster = ''

  constructor(name: string, first: State) {
    this.name = name
    this.states = [first]
  }

  get latest(): State {
    return this.states.at(-1)!
  }

  /** Returns the history of a copy of the data directory. */
  fork(name: string): History {
    const copy = new History(name, this.states[0]!)
    copy.states.push(...this.states.slice(1))
    for (const state of this.starts) copy.starts.add(state)
    copy.cluster = this.cluster
    return copy
  }

  /** Records a start of the node, which has lost the decrees after `slot`. */
  startAt(slot: number): void {
    while (this.latest.slot > slot) this.states.pop()
    this.starts.add(this.latest)
  }

  /** Adds a decree. After a restart, a node accepts its last one again. */
  add(slot: number, body: Uint8Array, trueMs: number): void {
    if (body.length === 0) return
    const { revision: last, timeMs, entries, replaced = [], isWhole } = decodePatch(body)
    const before = this.latest.revision
    if (last <= before) return
    const writes = [...(isWhole ? replaced : []), ...entries]
    const revisionOf = ({ revision }: PatchEntry) => (isWhole ? revision : last)
    for (const revision of [...new Set([...writes.map(([, entry]) => revisionOf(entry)), last])].sort(
      (a, b) => a - b,
    )) {
      const next = new Map(this.latest.entries)
      for (const [key, entry] of writes.filter(([, each]) => revisionOf(each) === revision)) {
        if (entry.value === null) next.delete(key)
        else next.set(key, fromStore(entry))
      }
      this.states.push({ slot, revision, timeMs, trueMs, entries: next })
    }
  }

  /** Returns the state at a revision or a time. Undefined if the history has not reached the revision. */
  at(point: number | Date): State | undefined {
    if (point instanceof Date) return this.states.findLast(({ timeMs }) => timeMs <= point.getTime())
    return point > this.latest.revision ? undefined : this.states.findLast(({ revision }) => revision <= point)
  }
}

/**
 * Compares a restored state with an original. Returns a difference, or else how much earlier all keys expire, which is
 * undefined if none does.
 */
export function compare(original: Entries, restored: Entries): { difference?: string; shiftMs?: number | undefined } {
  const shifts = new Set<number>()
  for (const key of new Set([...original.keys(), ...restored.keys()])) {
    const a = original.get(key)
    const b = restored.get(key)
    if (a === undefined || b === undefined || a.text !== b.text || a.expiresMs > 1 !== b.expiresMs > 1)
      return { difference: `${JSON.stringify(key)} is ${JSON.stringify(b)} instead of ${JSON.stringify(a)}` }
    if (a.expiresMs > 1) shifts.add(a.expiresMs - b.expiresMs)
  }
  const [shiftMs] = shifts
  return shifts.size > 1 ? { difference: `the expiry times are shifted by ${[...shifts].join(', ')} ms` } : { shiftMs }
}
