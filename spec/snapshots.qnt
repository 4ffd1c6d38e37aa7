// -*- mode: Bluespec; -*-
// A node's local handling of tombstones: dropping them, and applying snapshots from nodes that may have dropped theirs.
//
// Safety depends on one invariant: for every delete that a node has merged above its floor, it holds the tombstone or a
// newer row. A receiver that is complete up to the source's floor therefore gets every delete that it is missing.
module snapshots {
  import types.* from "./types"
  import rules.* from "./rules"

  // Drops tombstones. This is safe on any node at any time. Waiting for the other nodes to catch up is only an
  // optimization, which saves them from fetching whole snapshots.
  pure def collect(rules: Rules, node: Node): Node = {
    val floor = greater(node.floor, if (rules.onlyCompleteIsCollected) node.marks.complete else node.marks.applied)
    { ...node, floor: floor, rows: node.rows.filter(row => not(deletes(row.decree) and row.slot <= floor)) }
  }

  pure def reportOf(id: NodeId, node: Node): Report = {
    from: id,
    promised: node.promised,
    merged: node.merged,
    rows: node.rows,
    complete: node.marks.complete,
    floor: node.floor,
  }

  // Whether the snapshot contains every tombstone that the node needs, namely those above the node's `complete` mark.
  pure def hasTombstonesFor(report: Report, node: Node): bool = report.floor <= node.marks.complete

  // Ignores rows from slots up to the node's `complete` mark. They are already merged, and may have been deleted since.
  pure def withRows(node: Node, rows: Set[Patch]): Set[Patch] =
    newestOfKeys(node.rows.union(rows.filter(row => row.slot > node.marks.complete)))

  // Rule C: merges an ordinary snapshot in one step. The node adopts the snapshot's `complete` mark, because it
  // receives everything that the mark covers. A whole snapshot in progress restarts, because this merge may restore
  // rows that it has already shown to be deleted.
  pure def mergeReport(node: Node, report: Report): Node = {
    ...node,
    merged: node.merged.union(report.merged),
    marks: withComplete(node.marks, report.complete),
    rows: withRows(node, report.rows),
    sync: if (node.sync.isWhole) WHOLE_SYNC else node.sync,
  }

  // Applies the next key of a snapshot. The marks advance only after all keys have arrived.
  pure def takePiece(rules: Rules, node: Node, report: Report): Node = {
    val sync = node.sync
    val key = sync.through + 1
    val arriving = report.rows.filter(row => keyOf(row.decree) == key)
    // Whether the row's key was deleted. This is the case if the source has merged the row's patch, but holds neither
    // that row nor a newer one.
    pure def isDeleted(row: Patch): bool = and {
      keyOf(row.decree) == key,
      row.slot <= report.complete,
      not(arriving.exists(it => it.slot >= row.slot)),
      not(deletes(row.decree) and rules.tombstonesStay),
    }
    val kept = if (sync.isWhole and rules.absentIsDropped) node.rows.filter(row => not(isDeleted(row))) else node.rows
    val taken = {
      ...sync,
      through: key,
      upTo: if (key == 1 or report.complete < sync.upTo) report.complete else sync.upTo,
      floor: if (sync.isWhole) greater(sync.floor, report.floor) else 0,
      merged: sync.merged.union(report.merged.filter(patch => keyOf(patch.decree) == key)),
    }
    val held = { ...node, rows: withRows({ ...node, rows: kept }, arriving), sync: taken }
    if (not(sync.isWhole or hasTombstonesFor(report, node)) and rules.floorIsChecked) { ...node, sync: WHOLE_SYNC }
    else if (key < KEYS) held
    else if (taken.floor > taken.upTo and rules.endIsAboveFloor) { ...node, sync: WHOLE_SYNC }
    else {
      ...held,
      merged: node.merged.union(taken.merged.filter(patch => patch.slot <= taken.upTo)),
      marks: withComplete(node.marks, taken.upTo),
      floor: greater(node.floor, taken.floor),
      sync: NO_SYNC,
    }
  }
}
