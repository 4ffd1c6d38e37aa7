import { limits, orLost, type Value, type Written } from '../../../lang/index.ts'
import { CATALOG_KEY, Catalog, prefixesOf, type StoredIndex } from '../../../lang/indexes/catalog.ts'
import { encodeChecksums } from '../../../lang/indexes/checksums.ts'
import { type IndexDefinition, parseDefinition } from '../../../lang/indexes/definition.ts'
import { ENTRY_KEY_BYTES_MAX, type Index } from '../../../lang/indexes/entries.ts'
import { valueBytes } from '../../../lang/size.ts'
import { IndexReport, type IndexRequest } from '../../../proto/gen/decree/v1/store.ts'
import { reasonOf } from '../../../proto/util/reason.ts'
import { FEATURES, LEVEL, MODULE_MARKER } from '../../../proto/wire/features.ts'
import { isName } from '../../access/index.ts'
import { decodeModule, SUMMARY_PREFIX } from '../../codec/modules.ts'
import { successorKey } from '../../shared/sorted-keys.ts'
import { checkLevel } from '../admission/features.ts'
import type { ChangeContext } from '../host.ts'
import { compareEntries, compareRecords, type Step, scanEntries } from '../indexes/index-steps.ts'
import { IndexWrites } from '../indexes/index-writes.ts'
import { compareCounters } from '../indexes/recount.ts'
import type { Layers } from '../pending/layers.ts'
import { type Failure, failed } from '../requests.ts'

/** The number of differences that one response names. */
const EXAMPLES_MAX = 10
/** The number of records or entries in a step, which blocks the event loop for a few milliseconds. */
const STEP_ROWS_MAX = 1_000

type Writes = readonly (readonly [key: string, value: Value])[]

/** What an administrative request writes to hidden keys, and the value of its response. */
export interface Change {
  readonly type: 'change'
  readonly writes: Writes
  readonly value: Value
  /** Whether the change must wait while storage is full. */
  readonly needsSpace: boolean
}

/** Decides the effect of a request. See `IndexRequest` in store.proto. */
export function manageIndexes(layers: Layers, request: IndexRequest, context: ChangeContext): Change | Failure {
  const { action, definition, after, repairs, groups } = request
  const limit = Math.min(Math.max(1, request.limit), STEP_ROWS_MAX)
  const index = layers.indexes.find(definition)
  if (action === 'list') return report({ indexes: listIndexes(layers) })
  if (action === 'add') return add(layers, index, request, context)
  if (action === 'remove') return index === undefined ? report({}) : remove(layers, index, limit)
  if (index === undefined || index.state === 'removing') return invalid('another command has removed the index.')
  if (action === 'build') return index.state === 'ready' ? report({}) : build(layers, index, limit)
  if (Buffer.byteLength(index.prefix + after) > ENTRY_KEY_BYTES_MAX) return invalid('the position is too long.')
  if (action === 'compareCounters' && index.definition.count !== undefined) {
    const step = compareCounters(layers, index, after, limit)
    const writes = new Map([...step.progress, ...(repairs ? repairsOf(step) : [])])
    return { ...report(outcomeOf(step, request), [...writes]), needsSpace: repairs }
  }
  if (action !== 'compareRecords' && action !== 'compareEntries') return invalid('the action is unknown.')
  const step =
    action === 'compareRecords'
      ? compareRecords(layers, index, after, limit, request.onlyGroups ? groups : undefined)
      : compareEntries(layers, index, after, limit, groups)
  return report(outcomeOf(step, request), repairs ? repairEntries(layers, index, step) : [])
}

function outcomeOf(step: Step, { repairs, groups }: IndexRequest): Partial<IndexReport> {
  const checksums = groups?.length === 0 ? encodeChecksums(step.entries) : undefined
  const unrepaired = repairs ? step.differences.filter(({ write }) => write === undefined) : step.differences
  return {
    ...progressOf(step),
    checksums,
    faults: unrepaired.length,
    examples: unrepaired.slice(0, EXAMPLES_MAX),
    repaired: step.differences.length - unrepaired.length,
  }
}

function add(
  layers: Layers,
  known: Index | undefined,
  request: IndexRequest,
  context: ChangeContext,
): Change | Failure {
  const { name, definition: text } = request
  const { all } = layers.indexes
  if (name.split('.').length !== 2 || !name.split('.').every(isName))
    return invalid('the name of the index is invalid.')
  if (known?.state === 'removing') return report({ faults: 1 })
  if (known !== undefined)
    return { ...report({}, known.name === name ? [] : [catalogWith(layers, { ...known, name })]), needsSpace: false }
  let definition: IndexDefinition
  try {
    definition = parseDefinition(text)
  } catch (error) {
    return invalid(`${reasonOf(error)}.`)
  }
  const outdated = definition.defaults && checkLevel(LEVEL, context.memberBelow)
  if (outdated) return outdated
  if (all.length >= limits.indexesMax)
    return failed('limit_exceeded', `the store has ${all.length} indexes, which is the limit; remove an unused one.`)
  if (valueBytes(Catalog.encode(all)) > CATALOG_BYTES_MAX)
    return failed(
      'limit_exceeded',
      `the definitions of the indexes exceed ${CATALOG_BYTES_MAX} bytes; remove an unused index.`,
    )
  let id = 1
  while (all.some((each) => each.id === id)) id += 1
  // The rows of a lost catalog's index would be counted. The client removes them, and adds the index again.
  const hasLeftovers =
    definition.count !== undefined &&
    Object.values(prefixesOf(id)).some((prefix) => !scanEntries(layers, prefix, '', 1).isLast)
  const writes: Writes = [
    [definition.defaults ? FEATURES.indexDefaults.marker : MODULE_MARKER, true],
    catalogWith(layers, { id, name, text, state: hasLeftovers ? 'removing' : 'building' }),
    [progressKey(id), ''],
  ]
  return report({ faults: Number(hasLeftovers) }, writes)
}

/** The leader records the progress, so that only a complete pass can make an index ready. */
function build(layers: Layers, index: Index, limit: number): Change {
  const saved = layers.replacedEntry(progressKey(index.id))?.value
  const step = compareRecords(layers, index, typeof saved === 'string' ? saved : '', limit)
  const obstacle = step.differences.find(({ write }) => write === undefined)
  if (obstacle !== undefined) return report({ faults: 1, examples: [obstacle] })
  const finish = step.after === null ? [catalogWith(layers, { ...index, state: 'ready' })] : []
  return report(progressOf(step), [
    ...repairEntries(layers, index, step),
    [progressKey(index.id), step.after],
    ...finish,
  ])
}

function remove(layers: Layers, index: Index, limit: number): Change | Failure {
  const users = index.state === 'ready' ? (listIndexes(layers).find(({ id }) => id === index.id)?.modules ?? []) : []
  if (users.length > 0)
    return invalid(`the deployed module ${users[0]} declares this index; deploy a version without it first.`)
  // Each step continues after the previous one, because passing the deleted entries is slow in an SQL store.
  const saved = index.state === 'removing' ? layers.replacedEntry(progressKey(index.id))?.value : ''
  const { entries, after } = nextToRemove(layers, index, typeof saved === 'string' ? saved : '', limit)
  const isLast = after === null
  const writes = [...entries.map(([entry]) => [entry, null] as const), [progressKey(index.id), after] as const]
  const catalog: Writes = isLast
    ? [[CATALOG_KEY, Catalog.encode(layers.indexes.all.filter((each) => each !== index))]]
    : index.state === 'removing'
      ? []
      : [catalogWith(layers, { ...index, state: 'removing' })]
  return { ...report({ count: entries.length, after: after ?? undefined }, [...writes, ...catalog]), needsSpace: false }
}

/** The counters come first. Their positions begin with `#`, which sorts before every entry. */
function nextToRemove(layers: Layers, { prefix, counterPrefix }: Index, after: string, limit: number) {
  const counters = after < '$' ? scanEntries(layers, counterPrefix, after.slice(1), limit).entries : []
  const [last] = counters.at(-1) ?? []
  if (last !== undefined) return { entries: counters, after: `#${last.slice(counterPrefix.length)}` }
  const { entries, isLast } = scanEntries(layers, prefix, successorKey(after), limit)
  return { entries, after: isLast ? null : (entries.at(-1)?.[0].slice(prefix.length) ?? '') }
}

export const LOST_CATALOG = failed(
  'internal',
  'the list of indexes is damaged on every node, so writes cannot maintain the indexes; deploy all modules with indexes again, as docs/operating/disks.md describes',
)

/**
 * Whether the writes could bypass a deployed module's index. Deletions cannot create a duplicate, and may be needed to
 * free disk space. And if no module declares an index, no deployment would replace the catalog.
 */
export function needsLostCatalog(layers: Layers, writes: ReadonlyMap<string, Written>): boolean {
  if (layers.indexes !== Catalog.LOST || [...writes.values()].every(({ value }) => value === null)) return false
  return orLost(() => deployedModules(layers).some(({ indexes }) => indexes.length > 0)) !== false
}

function deployedModules(layers: Layers) {
  return Array.from(layers.scan(SUMMARY_PREFIX, ''), ([, { value }]) => decodeModule(value))
}

function listIndexes(layers: Layers): IndexReport['indexes'] {
  const modules = layers.indexes.all.length === 0 ? [] : deployedModules(layers)
  return layers.indexes.all.map(({ id, name, state, text }) => {
    const users = modules.filter(({ indexes }) => indexes.includes(id))
    return { id, name, state, definition: text, modules: users.map((module) => module.name) }
  })
}

/** The catalog is one value. This leaves space for one more definition, and for longer names. */
const CATALOG_BYTES_MAX = limits.valueBytesMax - 256 * 1024

function catalogWith({ indexes: { all } }: Layers, changed: StoredIndex): Writes[number] {
  const indexes = [...all.filter(({ id }) => id !== changed.id), changed]
  return [CATALOG_KEY, Catalog.encode(indexes.sort((a, b) => a.id - b.id))]
}

/** The hidden key that contains the position of a build or a removal. */
function progressKey(id: number): string {
  return `${CATALOG_KEY}/${id}`
}

function progressOf({ count, after }: Step): Partial<IndexReport> {
  return { count, after: after ?? undefined }
}

function repairsOf({ differences }: Step): Writes {
  return differences.flatMap(({ write }) => (write === undefined ? [] : [write]))
}

function repairEntries(layers: Layers, index: Index, step: Step): Writes {
  return [...new IndexWrites(layers).change(repairsOf(step).map((write) => [index, ...write]))]
}

function report(fields: Partial<IndexReport>, writes: Writes = []): Change {
  const value = IndexReport.encode({ indexes: [], count: 0, faults: 0, repaired: 0, examples: [], ...fields }).finish()
  return { type: 'change', writes, value, needsSpace: true }
}

function invalid(why: string): Failure {
  return failed('invalid_argument', why)
}
