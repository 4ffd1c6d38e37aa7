import { LIMITS } from '../limits.ts'
import { Parts, type WholeBatch } from './parts.ts'

/** One batch, or several merged ones. `count` and `bytes` are those of the original batches. */
interface Span {
  readonly batch: WholeBatch
  readonly count: number
  readonly bytes: number
  readonly next: Link
}

/** A position in a list of batches. The garbage collector frees the links that all readers have passed. */
class Link {
  /** The batch at this position; undefined at the end of the list. */
  span: Span | undefined
  arrivedMs = 0
  /** If set, the list was joined to another list and continues at that link. */
  forward: Link | undefined
  /** The result of the latest merge that began here, for other readers at this position. */
  merged: Span | undefined
  /** Whether a merge has ended here. */
  isBoundary = false
}

/** The batches of a subscription. Adding one takes the same time for any number of readers. */
export class BatchList {
  end = new Link()
  /** Running totals over all batches ever added. */
  count = 0
  bytes = 0

  add(batch: WholeBatch, arrivedMs: number): void {
    const next = new Link()
    this.end.span = { batch, count: 1, bytes: batch.bytes, next }
    this.end.arrivedMs = arrivedMs
    this.end = next
    this.count += 1
    this.bytes += batch.bytes
  }
}

/** The batches of a list that one reader has not taken yet. */
export class Backlog {
  #list: BatchList
  #link: Link
  /** The totals of the list at this reader's position. */
  #taken: { count: number; bytes: number }

  /** Creates an empty backlog, positioned at the end of the list. */
  constructor(list: BatchList) {
    this.#list = list
    this.#link = list.end
    this.#taken = { count: list.count, bytes: list.bytes }
  }

  get count(): number {
    return this.#list.count - this.#taken.count
  }

  get bytes(): number {
    return this.#list.bytes - this.#taken.bytes
  }

  /**
   * Takes the next batch, or returns undefined if there is none. If `mayMerge` is set and the reader is lagging, the
   * queued batches are merged into one.
   */
  take(nowMs: number, mayMerge: boolean): WholeBatch | undefined {
    const link = follow(this.#link)
    const isLong = this.count >= LIMITS.watchBatchesMax || (this.count > 1 && this.bytes >= LIMITS.watchBytesMax)
    const span = mayMerge && isLong && isOverdue(link, nowMs) ? mergeFrom(link, nowMs) : link.span
    if (span === undefined) return undefined
    this.#link = span.next
    this.#taken.count += span.count
    this.#taken.bytes += span.bytes
    return span.batch
  }

  /**
   * Switches to batches added to `list` once the queued batches are consumed. All readers of the current list must
   * switch together.
   */
  join(list: BatchList): void {
    this.#list.end.forward = list.end
    this.#taken = { count: list.count - this.count, bytes: list.bytes - this.bytes }
    this.#list = list
  }

  /** Copies the waiting batches to an empty list, and continues there. Later batches of the current list are not kept. */
  moveTo(list: BatchList): void {
    const first = list.end
    for (let link = follow(this.#link); link.span !== undefined; link = follow(link.span.next)) {
      list.add(link.span.batch, link.arrivedMs)
    }
    this.#list = list
    this.#link = first
    this.#taken = { count: 0, bytes: 0 }
  }
}

function follow(start: Link): Link {
  let link = start
  while (link.forward !== undefined) link = link.forward
  return link
}

function isOverdue({ span, arrivedMs }: Link, nowMs: number): boolean {
  return span !== undefined && nowMs - arrivedMs >= LIMITS.watchLagMs
}

/**
 * Merges the batches up to the end of the list, or up to where another reader's recent merge ended. Stopping there
 * brings lagging readers to the same position, so that they can share the next merge.
 */
function mergeFrom(first: Link, nowMs: number): Span | undefined {
  if (first.merged !== undefined && !isOverdue(follow(first.merged.next), nowMs)) return first.merged
  const parts = new Parts()
  let [link, count, bytes] = [first, 0, 0]
  while (link.span !== undefined) {
    const { revision, changes, reset } = link.span.batch
    count += 1
    bytes += link.span.bytes
    link = follow(link.span.next)
    const more = link.span !== undefined && (!link.isBoundary || isOverdue(link, nowMs))
    if (count === 1 && !more) break
    // A reset replaces everything before it.
    const batch = parts.add({ revision, changes, merged: true, reset, more, again: reset })
    if (batch === undefined) continue
    link.isBoundary = true
    first.merged = { batch: { ...batch, merged: !batch.reset }, count, bytes, next: link }
    return first.merged
  }
  return first.span
}
