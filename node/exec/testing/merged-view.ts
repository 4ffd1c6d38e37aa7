import { compareKeys, type ScanRange } from '../../../lang/index.ts'
import { naiveScan, ownedBy } from '../../../lang/testing/scanned.ts'
import type { FeatureName } from '../../../proto/wire/features.ts'
import { decodePatch, type Entry, type ReadView, type RecordCounts, type Session } from '../../store/index.ts'
import { addFeaturesOf } from '../../store/merged/entries.ts'

/** An in-memory fake of a store's readable state, built by applying decrees in slot order. */
export class MergedView implements ReadView {
  readonly entries = new Map<string, Entry>()
  readonly sessions = new Map<string, Session>()
  revision = 0
  timeMs = 0
  applied = 0

  get(key: string): Entry | undefined {
    const entry = this.entries.get(key)
    return entry?.value === null ? undefined : entry
  }

  *scan(...range: ScanRange): IterableIterator<readonly [key: string, entry: Entry]> {
    for (const [key, entry] of naiveScan(this.entries, ...range)) if (entry.value !== null) yield [key, entry]
  }

  session(id: string): Session | undefined {
    const session = this.sessions.get(id)
    return session?.dropped === true ? undefined : session
  }

  *sessionTimes(after: string): IterableIterator<readonly [id: string, timeMs: number | undefined]> {
    for (const id of [...this.sessions.keys()].sort(compareKeys)) {
      if (compareKeys(id, after) > 0) yield [id, this.session(id)?.timeMs]
    }
  }

  get features(): ReadonlySet<FeatureName> {
    const features = new Set<FeatureName>()
    for (const [key, entry] of this.entries) addFeaturesOf(features, key, entry)
    return features
  }

  *expiring(timeMs: number, isSkipped?: (key: string) => boolean): IterableIterator<string> {
    for (const [key, { expiresMs }] of this.entries) {
      if (expiresMs !== undefined && expiresMs <= timeMs && isSkipped?.(key) !== true) yield key
    }
  }

  owned(owner: string, from?: string): Iterable<string> {
    return ownedBy(this.entries, owner, from)
  }

  get rowCounts(): RecordCounts {
    const entries = [...this.entries.values()].filter(({ value }) => value !== null).length
    const sessions = [...this.sessions.values()].filter(({ dropped }) => !dropped).length
    const tombstones = this.entries.size - entries
    const expiredSessions = this.sessions.size - sessions
    return { entries, tombstones, sessions, expiredSessions }
  }

  merge(slot: number, body: Uint8Array): void {
    if (slot <= this.applied) return
    const patch = decodePatch(body)
    this.applied = slot
    this.revision = Math.max(this.revision, patch.revision)
    this.timeMs = Math.max(this.timeMs, patch.timeMs)
    for (const [key, entry] of patch.entries) this.entries.set(key, { slot, ...entry })
    for (const [id, update] of patch.sessions) {
      const before = this.sessions.get(id)
      const isNew = before === undefined || before.dropped
      const acked = Math.max(isNew ? 0 : before.acked, update.acked)
      const results = new Map(
        [...(isNew ? [] : before.results), ...update.results].filter(([number]) => number >= acked),
      )
      const { dropped } = update
      this.sessions.set(id, {
        slot,
        timeMs: patch.timeMs,
        dropped,
        acked: dropped ? 0 : acked,
        results: dropped ? new Map() : results,
      })
    }
  }
}
