import { StateTag } from '../../../proto/gen/decree/v1/record.tags.ts'
import { STATE_KEY } from '../format/node-state.ts'
import { FILE_TABLES, sealed } from './checksum.ts'
import { HEADER, MAGIC, META, META_PAGES, PAGE_FLAGS, PAGE_SIZES, VERSION } from './meta.ts'
import { NODE, TREE } from './pages.ts'

/** The disk format that the stub claims. No state row in sorted files may have it. */
export const STUB_FORMAT = 16

const [PAGE_BYTES] = PAGE_SIZES
const CATALOG_PAGE = META_PAGES
const STATE_PAGE = META_PAGES + 1
const TABLE_VALUE = 2

/**
 * Returns the `data.mdb` of a directory with sorted files. Its format number makes earlier releases exit. Without the file,
 * they would call the directory corrupt, and `--join` would set the data aside.
 *
 * The catalog states a wrong number of tables. Releases that check the structure then read the format number without
 * opening LMDB, which would create its lock file.
 */
export function stubFile(): Buffer {
  const state = sealed('state', STATE_KEY, Buffer.of(StateTag.format, STUB_FORMAT))
  const tables = FILE_TABLES.toSorted().map((name) => {
    const tree = name === 'state' ? treeOf(STATE_PAGE, 1) : treeOf(-1, 0)
    return nodeOf(Buffer.from(`${name}\0`), tree, TABLE_VALUE)
  })
  return Buffer.concat([
    metaPage(0),
    metaPage(1),
    leafPage(CATALOG_PAGE, tables),
    leafPage(STATE_PAGE, [nodeOf(STATE_KEY, state, 0)]),
  ])
}

function pageOf(number: number, flags: number): Buffer {
  const page = Buffer.alloc(PAGE_BYTES)
  page.writeUInt32LE(number, HEADER.number)
  page.writeUInt16LE(flags, HEADER.flags)
  return page
}

function metaPage(number: number): Buffer {
  const page = pageOf(number, PAGE_FLAGS.meta)
  page.writeUInt32LE(MAGIC, META.magic)
  page.writeUInt32LE(VERSION, META.version)
  treeOf(-1, 0).copy(page, META.freeList)
  page.writeUInt32LE(PAGE_BYTES, META.freeList)
  treeOf(CATALOG_PAGE, 1).copy(page, META.catalog)
  page.writeUInt32LE(STATE_PAGE, META.lastPage)
  page.writeUInt32LE(number, META.commit)
  return page
}

function leafPage(number: number, nodes: readonly Buffer[]): Buffer {
  const page = pageOf(number, PAGE_FLAGS.leaf)
  let upper = PAGE_BYTES - HEADER.end
  for (const [index, node] of nodes.entries()) {
    upper -= node.length
    node.copy(page, HEADER.end + upper)
    page.writeUInt16LE(upper, HEADER.end + 2 * index)
  }
  page.writeUInt16LE(2 * nodes.length, HEADER.lower)
  page.writeUInt16LE(upper, HEADER.upper)
  return page
}

/** A node has an even size. */
function nodeOf(key: Buffer, value: Buffer, flags: number): Buffer {
  const node = Buffer.concat([Buffer.alloc(NODE.key), key, value, Buffer.alloc((key.length + value.length) % 2)])
  node.writeUInt32LE(value.length, NODE.valueBytes)
  node.writeUInt16LE(flags, NODE.flags)
  node.writeUInt16LE(key.length, NODE.keyBytes)
  return node
}

function treeOf(root: number, rows: number): Buffer {
  const tree = Buffer.alloc(TREE.end)
  tree.writeUInt16LE(rows, TREE.depth)
  tree.writeUInt32LE(rows, TREE.rows)
  tree.writeBigInt64LE(BigInt(root), TREE.root)
  return tree
}
