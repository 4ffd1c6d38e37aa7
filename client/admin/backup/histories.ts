import type { Epoch } from '../../../proto/gen/decree/v1/store.ts'

// After a rollback of all nodes, a directory contains several histories of one cluster. Their epochs separate them, without
// regard to revisions or clocks. See "Backup directories" in docs/internals/formats.md.

/** The revisions from `first` to `last` belong to the epoch `id`. */
export interface Span extends Epoch {
  readonly last: number
}

/** What a file shows of its history. Files up to 0.8.0 have no spans, and fit any history. */
interface Evidence {
  /** The time in the file's name, which a backup shares with its change files. */
  readonly namedMs: number
  readonly spans: readonly Span[]
}

/** Returns the spans of a cluster's `epochs` that contain any revision from `from` to `to`. They end at `to`. */
export function spansOf(epochs: readonly Epoch[], from: number, to: number): readonly Span[] {
  return epochs
    .map(({ id, first }, index) => ({ id, first, last: Math.min(to, (epochs[index + 1]?.first ?? to + 1) - 1) }))
    .filter(({ first, last }) => first <= to && last >= from)
}

/** Returns the ID of the epoch that is known to contain `revision`. */
export function epochOf(spans: readonly Span[], revision: number): string | undefined {
  return spans.find(({ first, last }) => first <= revision && revision <= last)?.id
}

/** Returns one span for each epoch. */
export function joinSpans(spans: readonly Span[]): readonly Span[] {
  const longest = new Map<string, Span>()
  for (const span of spans) if (span.last > (longest.get(span.id)?.last ?? 0)) longest.set(span.id, span)
  return [...longest.values()]
}

/** Files that contain no revision in different epochs. Any state that they lead to has therefore existed. */
export class History<File extends Evidence> {
  readonly files: File[] = []
  spans: readonly Span[] = []

  admits(spans: readonly Span[]): boolean {
    return spans.every((a) => this.spans.every((b) => a.id === b.id || a.last < b.first || b.last < a.first))
  }

  add(files: readonly File[]): void {
    for (const file of files) this.files.push(file)
    this.spans = joinSpans([...this.spans, ...files.flatMap(({ spans }) => spans)])
  }
}

/**
 * Divides a cluster's files, which must be sorted by name, into histories. The files from before a rollback stay with the
 * history that was abandoned. A backup stays with its change files, unless the rollback came between them.
 */
export function splitHistories<File extends Evidence>(files: readonly File[]): readonly History<File>[] {
  const groups: History<File>[] = []
  for (const file of files) {
    const isNamesake = (group: History<File>) => group.files[0]?.namedMs === file.namedMs
    const namesakes = groups.slice(groups.findLastIndex((group) => !isNamesake(group)) + 1)
    const group = namesakes.find((each) => each.admits(file.spans)) ?? new History()
    if (group.files.length === 0) groups.push(group)
    group.add([file])
  }
  const histories: History<File>[] = []
  for (const group of groups) {
    const history = histories.findLast((each) => each.admits(group.spans))
    if (history === undefined) histories.push(group)
    else history.add(group.files)
  }
  return histories
}
