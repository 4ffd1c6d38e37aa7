import type { Findings } from '../findings.ts'
import type { Operation } from '../history.ts'
import { show } from '../json.ts'
import type { Append, Element, List, Read } from './lists.ts'

/** The order in which the appends to a key took effect, as inferred from the reads. */
export interface Order {
  readonly list: List
  /**
   * For each element of the longest observed list, the `Append` that wrote it. Undefined if the element is a duplicate
   * or was not written by a successful operation.
   */
  readonly appends: readonly (Append | undefined)[]
  /** The reads that are prefixes of the longest read. In a valid history, this includes every read. */
  readonly reads: readonly Read[]
}

/** Determines the order of a key's appends, and reports anomalies in individual reads. */
export function orderOf(list: List, findings: Findings): Order {
  const [longest, reads] = agreeingReads(list, findings)
  const appends = longest === undefined ? [] : resolve(list, longest, findings)
  if (longest !== undefined) checkNeighbours(list, longest, appends, findings)
  for (const read of reads) checkLastElement(list, read, appends, findings)
  return { list, appends, reads }
}

/** The longest read, and all reads that are prefixes of it. */
function agreeingReads(list: List, findings: Findings): readonly [Read | undefined, readonly Read[]] {
  let longest: Read | undefined
  for (const read of list.reads) {
    if (longest === undefined || read.elements.length > longest.elements.length) longest = read
  }
  if (longest === undefined) return [undefined, []]
  const { elements, operation } = longest
  const agreeing: Read[] = []
  for (const read of list.reads) {
    const place = firstDifference(read.elements, elements)
    if (place === undefined) {
      agreeing.push(read)
      continue
    }
    resolve(list, read, findings)
    const one = read.elements[place]
    const other = elements[place]
    const message =
      `line ${read.operation.line} and line ${operation.line} read ${show(list.key)} in incompatible orders: ` +
      `at position ${place + 1} one has ${show(one ?? null)}, the other ${show(other ?? null)}`
    findings.add('incompatible-order', message, [read.operation.line, operation.line])
  }
  return [longest, agreeing]
}

/** The first index at which `short` differs from `long`; undefined if `short` is a prefix of `long`. */
function firstDifference(short: readonly Element[], long: readonly Element[]): number | undefined {
  for (let index = 0; index < short.length; index += 1) if (short[index] !== long[index]) return index
  return undefined
}

/** Returns the append that wrote each element of a read, and marks those appends as seen. */
function resolve(list: List, read: Read, findings: Findings): (Append | undefined)[] {
  const { line } = read.operation
  const key = show(list.key)
  const known = new Set<Element>()
  let refused: Append | undefined
  return read.elements.map((element) => {
    const append = list.appends.get(element)
    const shown = show(element)
    if (append === undefined) {
      const message = `line ${line} read ${shown} in ${key}, but no operation appended it`
      findings.add('garbage-read', message, [line])
      return undefined
    }
    const { operation } = append
    if (known.has(element)) {
      const message = `line ${line} read ${shown} in ${key} twice, but line ${operation.line} appended it once`
      findings.add('duplicate-append', message, [line, operation.line])
      return undefined
    }
    known.add(element)
    append.isSeen = true
    if (operation.outcome === 'refused' || operation.outcome === 'aborted') {
      refused ??= append
      const message = `line ${line} read ${shown} in ${key}, but its append in line ${operation.line} had no effect`
      findings.add('G1a', message, [line, operation.line])
      return undefined
    }
    if (refused !== undefined && operation.outcome === 'committed') {
      const message =
        `line ${operation.line} appended ${shown} to ${key} after ${show(refused.element)}, whose append in ` +
        `line ${refused.operation.line} had no effect`
      findings.add('dirty-update', message, [operation.line, refused.operation.line])
      refused = undefined
    }
    return append
  })
}

/**
 * Reports an anomaly if a read saw only part of another operation's appends. For example, if one operation appends 1
 * and 2, no other operation may read a list that ends in 1.
 */
function checkLastElement(list: List, read: Read, appends: readonly (Append | undefined)[], findings: Findings): void {
  const append = appends[read.elements.length - 1]
  if (append === undefined || append.isLast || append.operation === read.operation) return
  const by = append.operation.line
  const line = read.operation.line
  const message =
    `line ${line} read ${show(list.key)} up to ${show(append.element)}, an intermediate state of line ${by}, ` +
    'which appended more to it'
  findings.add('G1b', message, [line, by])
}

/** Reports an anomaly if the elements that one operation appended are not adjacent in the list. */
function checkNeighbours(
  list: List,
  { operation: reader }: Read,
  appends: readonly (Append | undefined)[],
  findings: Findings,
): void {
  for (const [index, append] of appends.entries()) {
    if (append?.earlier === undefined) continue
    const before = appends[index - 1]
    // Skip the check if the preceding element is invalid, because `resolve` has already reported that anomaly.
    if (before === append.earlier || (before === undefined && index > 0)) continue
    const { operation, earlier, element } = append
    const message =
      `line ${reader.line} read ${show(element)} in ${show(list.key)}, but it does not directly follow ` +
      `${show(earlier.element)}, which line ${operation.line} appended together with it`
    findings.add('torn-write', message, [reader.line, operation.line])
  }
}

/**
 * Returns the appends that took effect but were never read. They belong at the end of the list.
 *
 * If a read began after such an append was acknowledged, the read should have seen it. We report that append as lost
 * and leave it out of the result.
 *
 * `tookEffect` holds the operations whose effects were observed even though their clients never learned the outcome.
 */
export function unseenAppends(list: List, tookEffect: ReadonlySet<Operation>, findings: Findings): readonly Append[] {
  let latest: Read | undefined
  for (const read of list.reads) {
    if (latest === undefined || read.operation.invoked > latest.operation.invoked) latest = read
  }
  const unseen: Append[] = []
  for (const append of list.appends.values()) {
    const { operation, element, isSeen } = append
    if (isSeen || !(operation.outcome === 'committed' || tookEffect.has(operation))) continue
    if (latest === undefined || latest.operation.invoked < operation.completed) {
      unseen.push(append)
      continue
    }
    const message =
      `line ${operation.line} appended ${show(element)} to ${show(list.key)} and was acknowledged, but line ` +
      `${latest.operation.line}, which began later, did not read it, nor did any other operation`
    findings.add('lost-append', message, [operation.line, latest.operation.line])
  }
  return unseen
}
