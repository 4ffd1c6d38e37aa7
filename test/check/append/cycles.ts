import type { CycleAnomaly, Step } from '../verdict.ts'
import { components } from './components.ts'
import { ALL, type Graph, REALTIME, RW, WR, WW } from './graph.ts'

export interface Cycle {
  readonly anomaly: CycleAnomaly
  readonly steps: readonly CycleStep[]
}

/**
 * One dependency in a cycle. `from` and `to` are operation indexes, and `key` is the id of the key that causes the
 * dependency.
 */
export interface CycleStep extends Pick<Step, 'kind'> {
  readonly from: number
  readonly to: number
  readonly key: number
}

/**
 * Returns one short cycle per strongly connected component, preferring the most severe anomaly (see `LEVELS`). If there
 * are no cycles, the operations have a valid order.
 */
export function cyclesOf(graph: Graph): readonly Cycle[] {
  const sccs = components(graph, ALL)
  if (sccs.length === 0) return []
  const search = new Search(graph)
  return sccs.slice(0, COMPONENTS_MAX).map((scc) => mostSevereCycle(graph, scc, search))
}

/**
 * The cycle types to search for, most severe anomaly first. `mask` selects the kinds of edge to follow. If none of the
 * searches finds a cycle, we repeat them with real-time edges included.
 */
const LEVELS: readonly { readonly mask: number; readonly rwEdges: 'none' | 'one' | 'any' }[] = [
  { mask: WW, rwEdges: 'none' },
  { mask: WW | WR, rwEdges: 'none' },
  { mask: WW | WR, rwEdges: 'one' },
  { mask: WW | WR | RW, rwEdges: 'any' },
]

function mostSevereCycle(graph: Graph, scc: readonly number[], search: Search): Cycle {
  for (const time of [0, REALTIME]) {
    for (const { mask, rwEdges } of LEVELS) {
      const edges =
        rwEdges === 'one'
          ? cycleWithOneRwEdge(graph, scc, mask | time, search)
          : shortCycle(graph, scc, mask | time, search)
      if (edges === undefined) continue
      const steps = stepsOf(graph, edges)
      return { anomaly: nameOf(steps), steps }
    }
  }
  throw new Error(`no cycle among ${scc.length} nodes that are strongly connected`)
}

function shortCycle(graph: Graph, scc: readonly number[], mask: number, search: Search): readonly number[] | undefined {
  const inner = components(graph, mask, scc).sort((a, b) => a.length - b.length)[0]
  if (inner === undefined) return undefined
  search.restrictTo(inner)
  let best: readonly number[] | undefined
  for (const node of inner.filter((each) => each < graph.operations).slice(0, STARTS_MAX)) {
    const edges = search.path(node, node, mask)
    if (edges !== undefined && (best === undefined || edges.length < best.length)) best = edges
  }
  return best
}

/**
 * Finds a cycle with exactly one read-write (`rw`) edge. The other edges must match `mask`. The search gives up after
 * visiting `VISITS_MAX` nodes, and the caller then settles for a less severe anomaly.
 */
function cycleWithOneRwEdge(
  graph: Graph,
  scc: readonly number[],
  mask: number,
  search: Search,
): readonly number[] | undefined {
  search.restrictTo(scc)
  let best: readonly number[] | undefined
  const visitsMax = search.visits + VISITS_MAX
  for (const node of scc) {
    for (let edge = graph.first[node] ?? 0; edge < (graph.first[node + 1] ?? 0); edge += 1) {
      if (graph.kind[edge] !== RW) continue
      const rest = search.path(graph.target[edge] ?? 0, node, mask)
      if (rest !== undefined && (best === undefined || rest.length + 1 < best.length)) best = [edge, ...rest]
      if (search.visits > visitsMax || (best !== undefined && best.length <= SHORT_ENOUGH)) return best
    }
  }
  return best
}

/** Searches for paths within a subset of the nodes. Reused for many searches. */
class Search {
  /** Number of nodes visited in all searches. */
  visits = 0
  readonly #graph: Graph
  readonly #inside: Int32Array
  readonly #reached: Int32Array
  readonly #arrival: Int32Array
  #scope = 0
  #round = 0

  constructor(graph: Graph) {
    this.#graph = graph
    this.#inside = new Int32Array(graph.nodes)
    this.#reached = new Int32Array(graph.nodes)
    this.#arrival = new Int32Array(graph.nodes)
  }

  /** Restricts subsequent searches to the given nodes. */
  restrictTo(nodes: readonly number[]): void {
    this.#scope += 1
    for (const node of nodes) this.#inside[node] = this.#scope
  }

  /**
   * Finds a shortest path by breadth-first search, and returns its edges. Only operations count toward the length, not
   * helper nodes (see `Graph`). If `from` equals `to`, finds a cycle.
   */
  path(from: number, to: number, mask: number): readonly number[] | undefined {
    const { first, target, kind, operations } = this.#graph
    this.#round += 1
    let current = [from]
    while (current.length > 0) {
      const following: number[] = []
      // `current` can grow during this loop. Helper nodes (see `Graph`) do not count toward the path length, so their
      // successors are appended to `current` instead of `following`.
      for (const node of current) {
        this.visits += 1
        for (let edge = first[node] ?? 0; edge < (first[node + 1] ?? 0); edge += 1) {
          const next = target[edge] ?? 0
          if (((kind[edge] ?? 0) & mask) === 0 || this.#inside[next] !== this.#scope) continue
          if (next === to) return this.#trace(from, edge)
          if (this.#reached[next] === this.#round) continue
          this.#reached[next] = this.#round
          this.#arrival[next] = edge
          if (node < operations) following.push(next)
          else current.push(next)
        }
      }
      current = following
    }
    return undefined
  }

  #trace(from: number, last: number): readonly number[] {
    const edges = [last]
    for (let node = this.#graph.source[last] ?? 0; node !== from; ) {
      const edge = this.#arrival[node] ?? 0
      edges.push(edge)
      node = this.#graph.source[edge] ?? 0
    }
    return edges.reverse()
  }
}

/**
 * Converts a cycle's edges to steps between operations, skipping helper nodes (see `Graph`). The path A → helper → B
 * becomes the single step A → B.
 */
function stepsOf(graph: Graph, edges: readonly number[]): readonly CycleStep[] {
  const { source, target, kind, key, operations } = graph
  // Rotate the cycle so that it starts at an operation instead of a helper node.
  const start = edges.findIndex((edge) => (source[edge] ?? 0) < operations)
  const steps: CycleStep[] = []
  let leaving = -1
  for (const edge of [...edges.slice(start), ...edges.slice(0, start)]) {
    if ((source[edge] ?? 0) < operations) leaving = edge
    const to = target[edge] ?? 0
    if (to >= operations) continue
    steps.push({ from: source[leaving] ?? 0, to, kind: kindOf(kind[leaving] ?? 0), key: key[leaving] ?? -1 })
  }
  return steps
}

function kindOf(kind: number): Step['kind'] {
  if (kind === WW) return 'ww'
  if (kind === WR) return 'wr'
  return kind === RW ? 'rw' : 'realtime'
}

function nameOf(steps: readonly CycleStep[]): CycleAnomaly {
  const count = (wanted: Step['kind']): number => steps.filter(({ kind }) => kind === wanted).length
  const overwritten = count('rw')
  const name = overwritten > 1 ? 'G2' : overwritten === 1 ? 'G-single' : count('wr') > 0 ? 'G1c' : 'G0'
  return count('realtime') > 0 ? `${name}-realtime` : name
}

/** Maximum number of components for which a cycle is reported. */
const COMPONENTS_MAX = 10
/** Maximum number of starting operations to try when searching for a short cycle. */
const STARTS_MAX = 16
/** Maximum number of nodes visited when searching for a cycle with one `rw` edge. */
const VISITS_MAX = 3_000_000
/** A cycle with this many graph edges is short enough to report, so we stop looking for a shorter one. */
const SHORT_ENOUGH = 4
