import { compareKeys } from '../../lang/value-operations.ts'

/** An entry of a scan: a key and its value. */
export type Keyed<T> = readonly [key: string, value: T]

/**
 * Merges several sorted scans into one sorted scan without duplicate keys. The inputs must all run in the same
 * direction, and no input may repeat a key. If several scans contain a key, the first scan's value wins.
 *
 * To stop early, call the iterator's `return` method, which closes the input scans. A `for` loop does this
 * automatically.
 */
export function* mergeScans<T>(scans: readonly Iterable<Keyed<T>>[], isReverse = false): IterableIterator<Keyed<T>> {
  const sign = isReverse ? -1 : 1
  const open: Head<T>[] = []
  try {
    for (const scan of scans) {
      const source = scan[Symbol.iterator]()
      const head: Head<T> = { source, next: undefined }
      // Register the scan before reading its first entry, so that `finally` closes it even if that read fails.
      open.push(head)
      if (!advance(head)) open.pop()
    }
    while (open.length > 1) {
      let first = open[0]
      // Find the scan whose next key comes first. On a tie, the scan listed first wins, because it shadows the later
      // scans.
      for (const head of open) if (sign * compare(head, first) < 0) first = head
      const entry = first?.next
      if (entry === undefined) throw new Error('a finished scan was not removed from the merge')
      yield entry
      for (let index = 0; index < open.length; ) {
        const head = open[index]
        if (head?.next?.[0] === entry[0] && !advance(head)) open.splice(index, 1)
        else index += 1
      }
    }
    // The last remaining scan needs no comparisons.
    for (const head of open)
      for (let more = true; more; more = advance(head)) if (head.next !== undefined) yield head.next
    open.length = 0
  } finally {
    for (const { source } of open) source.return?.()
  }
}

interface Head<T> {
  readonly source: Iterator<Keyed<T>>
  /** The next entry; undefined if the scan has ended. */
  next: Keyed<T> | undefined
}

/** Reads the next entry. Returns false if the scan has ended. */
function advance<T>(head: Head<T>): boolean {
  const { done, value } = head.source.next()
  head.next = done === true ? undefined : value
  return head.next !== undefined
}

function compare<T>(one: Head<T>, other: Head<T> | undefined): number {
  return compareKeys(one.next?.[0] ?? '', other?.next?.[0] ?? '')
}
