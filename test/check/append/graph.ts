/**
 * The kinds of edges from operation A to operation B, as bit flags:
 * - `WW` (write-write): B appended to a list after A did.
 * - `WR` (write-read): B read an element that A appended.
 * - `RW` (read-write): A read a list before B appended to it.
 * - `REALTIME`: A finished before B began.
 */
export const WW = 1
export const WR = 2
export const RW = 4
export const REALTIME = 8
export const ALL = WW | WR | RW | REALTIME

/**
 * A dependency graph. An edge from A to B means that A must come before B.
 *
 * Nodes 0 to `operations - 1` each represent one operation. The rest are helper nodes that reduce the number of edges.
 * A path such as A → helper → B stands for a direct edge from A to B. The path's first edge determines the kind of
 * dependency.
 */
export interface Graph {
  readonly operations: number
  readonly nodes: number
  /** The outgoing edges of node n are at indexes `first[n]` (inclusive) to `first[n + 1]` (exclusive). */
  readonly first: Int32Array
  readonly target: Int32Array
  readonly source: Int32Array
  readonly kind: Uint8Array
  /** For each edge, the id of the key that causes the dependency, or −1 for a real-time edge. */
  readonly key: Int32Array
}

/** Collects the edges of a graph. */
export class GraphBuilder {
  readonly #operations: number
  #nodes: number
  readonly #source: number[] = []
  readonly #target: number[] = []
  readonly #kind: number[] = []
  readonly #key: number[] = []

  constructor(operations: number) {
    this.#operations = operations
    this.#nodes = operations
  }

  helper(): number {
    this.#nodes += 1
    return this.#nodes - 1
  }

  /** Adds an edge, unless it is a self-loop. */
  add(source: number, target: number, kind: number, key: number): void {
    if (source === target) return
    this.#source.push(source)
    this.#target.push(target)
    this.#kind.push(kind)
    this.#key.push(key)
  }

  build(): Graph {
    const edges = this.#source.length
    const first = new Int32Array(this.#nodes + 2)
    for (let edge = 0; edge < edges; edge += 1) {
      const slot = (this.#source[edge] ?? 0) + 2
      first[slot] = (first[slot] ?? 0) + 1
    }
    for (let node = 1; node < first.length; node += 1) first[node] = (first[node] ?? 0) + (first[node - 1] ?? 0)
    const target = new Int32Array(edges)
    const source = new Int32Array(edges)
    const kind = new Uint8Array(edges)
    const key = new Int32Array(edges)
    // Group the edges by source node with a counting sort. During the loop, `first[n + 1]` is the index at which to
    // store node n's next edge.
    for (let edge = 0; edge < edges; edge += 1) {
      const from = this.#source[edge] ?? 0
      const at = first[from + 1] ?? 0
      first[from + 1] = at + 1
      source[at] = from
      target[at] = this.#target[edge] ?? 0
      kind[at] = this.#kind[edge] ?? 0
      key[at] = this.#key[edge] ?? 0
    }
    return { operations: this.#operations, nodes: this.#nodes, first, target, source, kind, key }
  }
}
