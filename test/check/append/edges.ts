import type { Operation } from '../history.ts'
import { type Graph, GraphBuilder, REALTIME, RW, WR, WW } from './graph.ts'
import type { Append } from './lists.ts'
import type { Order } from './order.ts'

/**
 * Builds the dependency graph from the reads and from real-time order. Graph node n represents `operations[n]`.
 * - `orders[k]` is the order of the appends to key k, as observed by reads.
 * - `unseen[k]` lists the appends to key k that no read observed.
 * - `tookEffect` contains the operations whose effects were observed, although the client never learned their outcome.
 */
export function buildDependencyGraph(
  operations: readonly Operation[],
  orders: readonly Order[],
  unseen: readonly (readonly Append[])[],
  tookEffect: ReadonlySet<Operation>,
): Graph {
  const graph = new GraphBuilder(operations.length)
  for (const [index, order] of orders.entries()) addListEdges(graph, order, unseen[index] ?? [])
  addRealTimeEdges(graph, operations, tookEffect)
  return graph.build()
}

function addListEdges(graph: GraphBuilder, { list, appends, reads }: Order, unseen: readonly Append[]): void {
  const key = list.number
  const before = nearest(appends)
  const after = nearest(appends.toReversed()).toReversed()
  for (const [index, append] of appends.entries()) {
    const next = after[index + 1]
    if (append !== undefined && next !== undefined) graph.add(nodeOf(append), nodeOf(next), WW, key)
  }
  const rest = new UnseenAppends(graph, unseen, key)
  const last = before[appends.length]
  if (last !== undefined) rest.follow(nodeOf(last), WW)
  for (const { operation, elements } of reads) {
    let place = elements.length
    // An operation can read its own appends, but must not depend on itself. Find the last append by another operation.
    while (place > 0 && appends[place - 1]?.operation === operation) place -= 1
    const written = before[place]
    if (written !== undefined) graph.add(nodeOf(written), operation.index, WR, key)
    const overwritten = after[elements.length]
    if (overwritten === undefined) rest.follow(operation.index, RW)
    else graph.add(operation.index, nodeOf(overwritten), RW, key)
  }
}

/**
 * Returns an array whose element i is the last known append in `appends.slice(0, i)`.
 *
 * For example, `[a, undefined, b]` yields `[undefined, a, a, b]`.
 */
function nearest(appends: readonly (Append | undefined)[]): (Append | undefined)[] {
  const found: (Append | undefined)[] = [undefined]
  for (const append of appends) found.push(append ?? found.at(-1))
  return found
}

const nodeOf = (append: Append): number => append.operation.index

/**
 * Adds the dependencies for unseen appends. An append is unseen if it does not appear in the result of any read. It
 * must therefore come after all observed appends, and after every other operation that read the whole list.
 *
 * An edge from every reader to every unseen append would take quadratic space, so readers are linked to the appends
 * through two chains of helper nodes. The chains run in opposite directions, so that a reader can skip its own append.
 */
class UnseenAppends {
  readonly #graph: GraphBuilder
  readonly #key: number
  readonly #places = new Map<number, number>()
  readonly #onwards: number[]
  readonly #backwards: number[]

  constructor(graph: GraphBuilder, appends: readonly Append[], key: number) {
    this.#graph = graph
    this.#key = key
    for (const append of appends) {
      if (!this.#places.has(nodeOf(append))) this.#places.set(nodeOf(append), this.#places.size)
    }
    this.#onwards = []
    this.#backwards = []
    for (const node of this.#places.keys()) {
      this.#onwards.push(this.#helper(node))
      this.#backwards.push(this.#helper(node))
    }
    for (let place = 1; place < this.#places.size; place += 1) {
      this.#link(this.#onwards[place - 1], this.#onwards[place], WW)
      this.#link(this.#backwards[place], this.#backwards[place - 1], WW)
    }
  }

  /** Records that the given operation precedes all unseen appends, except for its own. */
  follow(node: number, kind: number): void {
    const place = this.#places.get(node)
    if (place === undefined) return this.#link(node, this.#onwards[0], kind)
    this.#link(node, this.#onwards[place + 1], kind)
    this.#link(node, this.#backwards[place - 1], kind)
  }

  /**
   * Creates a helper node with an edge to `node`. The edge is labelled write-write (`WW`), because some cycle searches
   * ignore the other kinds of edges.
   */
  #helper(node: number): number {
    const helper = this.#graph.helper()
    this.#graph.add(helper, node, WW, this.#key)
    return helper
  }

  #link(from: number | undefined, to: number | undefined, kind: number): void {
    if (from !== undefined && to !== undefined) this.#graph.add(from, to, kind, this.#key)
  }
}

/**
 * Orders A before B whenever operation A ended before operation B began.
 *
 * An edge for every such pair would take quadratic space. Instead, a chain of helper nodes forms a timeline. A path
 * enters the timeline at A's end time, and leaves it at B's start time.
 */
function addRealTimeEdges(
  graph: GraphBuilder,
  operations: readonly Operation[],
  tookEffect: ReadonlySet<Operation>,
): void {
  let lines = 0
  for (const { invoked, completed } of operations) {
    lines = Math.max(lines, invoked, completed === Number.POSITIVE_INFINITY ? 0 : completed)
  }
  const events = new Array<Operation | undefined>(lines + 1)
  for (const operation of operations) {
    if (operation.ops.length === 0 || !(operation.outcome === 'committed' || tookEffect.has(operation))) continue
    events[operation.invoked] = operation
    if (operation.completed !== Number.POSITIVE_INFINITY) events[operation.completed] = operation
  }
  let moment: number | undefined
  // Consecutive completions share a timeline node (`moment`), as long as no operation begins between them.
  let canReuseMoment = false
  for (const [line, operation] of events.entries()) {
    if (operation === undefined) continue
    if (line === operation.invoked) {
      if (moment !== undefined) graph.add(moment, operation.index, REALTIME, -1)
      canReuseMoment = false
      continue
    }
    if (moment === undefined || !canReuseMoment) {
      const next = graph.helper()
      if (moment !== undefined) graph.add(moment, next, REALTIME, -1)
      moment = next
      canReuseMoment = true
    }
    graph.add(operation.index, moment, REALTIME, -1)
  }
}
