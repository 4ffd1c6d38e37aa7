import { compareKeys } from '../../lang/value-operations.ts'
import type { ReadRange } from '../../proto/gen/decree/v1/peer.ts'
import { isBefore, laterEnd } from './read-set.ts'

/** A range in an `IntervalTree`, and the root of a subtree. */
export interface Interval<T> extends Readonly<ReadRange> {
  readonly value: T
  /** Orders the intervals that have the same `from`. */
  readonly serial: number
  readonly priority: number
  /** The greatest `to` in the subtree. */
  end: string
  left: Tree<T>
  right: Tree<T>
}

type Tree<T> = Interval<T> | null

/** Finds the ranges that contain a key. This is a treap, ordered by the start of each range. */
export class IntervalTree<T> {
  #root: Tree<T> = null
  #serial = 0

  /** Returns the argument for `delete`. */
  add({ from, to }: ReadRange, value: T): Interval<T> {
    const serial = this.#serial++
    // The priorities keep the tree balanced. They affect neither the results nor their order.
    const priority = Math.floor(Math.random() * 2 ** 30)
    const added = { from, to, value, serial, priority, end: to, left: null, right: null }
    this.#root = insert(this.#root, added)
    return added
  }

  delete(interval: Interval<T>): void {
    this.#root = remove(this.#root, interval)
  }

  /** Appends the value of each range that contains `key` to `found`. */
  collect(key: string, found: T[]): void {
    collect(this.#root, key, found)
  }
}

function collect<T>(tree: Tree<T>, key: string, found: T[]): void {
  for (let node = tree; node !== null && isBefore(key, node.end); ) {
    if (compareKeys(key, node.from) < 0) node = node.left
    else {
      collect(node.left, key, found)
      if (isBefore(key, node.to)) found.push(node.value)
      node = node.right
    }
  }
}

function insert<T>(tree: Tree<T>, added: Interval<T>): Interval<T> {
  if (tree === null) return added
  const side = sideOf(added, tree)
  const child = insert(tree[side], added)
  if (child.priority <= tree.priority) return attach(tree, side, child)
  const opposite = side === 'left' ? 'right' : 'left'
  return attach(child, opposite, attach(tree, side, child[opposite]))
}

function remove<T>(tree: Tree<T>, removed: Interval<T>): Tree<T> {
  if (tree === null) return null
  if (tree === removed) return join(tree.left, tree.right)
  const side = sideOf(removed, tree)
  return attach(tree, side, remove(tree[side], removed))
}

function join<T>(left: Tree<T>, right: Tree<T>): Tree<T> {
  if (left === null || right === null) return left ?? right
  return left.priority > right.priority
    ? attach(left, 'right', join(left.right, right))
    : attach(right, 'left', join(left, right.left))
}

function sideOf<T>(interval: Interval<T>, parent: Interval<T>): 'left' | 'right' {
  return (compareKeys(interval.from, parent.from) || interval.serial - parent.serial) < 0 ? 'left' : 'right'
}

function attach<T>(parent: Interval<T>, side: 'left' | 'right', child: Tree<T>): Interval<T> {
  parent[side] = child
  const { to, left, right } = parent
  parent.end = laterEnd(laterEnd(to, left?.end ?? to), right?.end ?? to)
  return parent
}
