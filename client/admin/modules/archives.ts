// The records with which Decree describes its archives, and the changes of modules that would harm an archive. The mirror
// writes these records; see docs/internals/formats.md.
import type { DeclaredIndex, DeclaredKey, Type } from '../../../lang/ast.ts'
import { definitionOf, parseDefinition } from '../../../lang/indexes/definition.ts'
import { declaredPrefix, parseKey } from '../../../lang/key-parts.ts'
import { findChangedDefault } from '../../../lang/module/changed-defaults.ts'
import { formatKey } from '../../../lang/module/signature.ts'
import { canBeSameKey } from '../../../lang/module/stored-records.ts'
import { ARCHIVES_PREFIX } from '../../../proto/wire/modules.ts'
import { DecreeError } from '../../errors.ts'
import { programOf, type Request } from '../../program/requests.ts'
import { decodeValue, encodeValue } from '../../value.ts'

/** `deploy` adds this key beside an archive's record. It also stops a mirror that reads the module from an outdated file. */
const NEW_LAYOUT_SUFFIX = '/new-layout'

/** A declaration's fixed strings and parts. */
export interface KeyLayout {
  readonly parts: readonly (string | { readonly name: string; readonly type: Type })[]
}

/** The batches that one history of the store has moved. */
export interface Totals {
  /** The number of the last batch. */
  readonly batch: number
  /** The ranges of lower numbers that belong to other histories. */
  readonly skipped?: readonly (readonly [first: number, last: number])[]
  readonly records: number
  readonly checksum: number
}

/** The value of `archive-progress/MODULE/NAME`. Version 0.9.0 has not stored the `parts`. */
export interface Progress extends Totals, Partial<KeyLayout> {
  /** The id of the schema that has the archive. */
  readonly copy: string
  /** Where that schema is. A copy of it has the same `copy`. Absent in version 0.9.0. */
  readonly database?: { readonly id: string; readonly place: string }
  /** Only records from before this time, in milliseconds, have been moved. */
  readonly before: number
  /** For each record of the last batch, 1 if it was deleted. */
  readonly moved: string
  /** The earlier layouts, under which records may have been moved too. */
  readonly earlier?: readonly KeyLayout[]
  /** The time of the latest erasure or accepted change in SQL. The totals do not show if a restore undoes that. */
  readonly amendedMs?: number | undefined
}

export interface ArchiveRecord extends Progress {
  readonly key: string
  readonly revision: number
  readonly module: string
  readonly name: string
  /** What the latest deployment that changed the layout has declared instead. */
  readonly newLayouts?: readonly KeyLayout[] | undefined
}

const READ = 'return {now: now(), found: [[key, value, revision key] for key, value in scan $prefix]};'

/** Returns the archives of all modules, and the cluster's time. */
export async function readArchives(request: Request) {
  const response = await request(programOf(READ, { prefix: encodeValue(ARCHIVES_PREFIX, 'prefix') }))
  const { now, found } = decodeValue(response.value.value) as unknown as {
    now: number
    found: [string, Progress, number][]
  }
  const archives = found.flatMap(([key, value, revision]): ArchiveRecord | [] => {
    const [, module, name] = parseKey(key)
    if (typeof value.copy !== 'string') return []
    const newLayouts = found.find(([other]) => other === key + NEW_LAYOUT_SUFFIX)?.[1] as KeyLayout[] | undefined
    return { ...value, key, revision, module: `${module}`, name: `${name}`, newLayouts }
  })
  return { archives, nowMs: now }
}

/** Returns the names of archives for a message, each once. */
export function namesOf(archives: readonly ArchiveRecord[]): string {
  return [...new Set(archives.map(({ module, name }) => `${module}.${name}`))].join(' and ')
}

/** Rethrows any error but a token's lack of rights. */
export function ignoreDenial(error: unknown): undefined {
  if (DecreeError.from(error).code !== 'not_allowed') throw error
}

/** Stores an archive's `newLayouts`, or deletes them. */
export async function writeNewLayouts(request: Request, { key, newLayouts }: ArchiveRecord): Promise<void> {
  const parameters = {
    key: encodeValue(key + NEW_LAYOUT_SUFFIX, 'key'),
    layouts: encodeValue(newLayouts ?? null, 'layouts'),
  }
  await request(programOf('if $layouts == null { delete $key; } else { put $key $layouts; }', parameters))
}

/** Returns a declaration's layout without the compiler's details. */
export function layoutOf({ parts }: KeyLayout): KeyLayout {
  const unnamed = ({ name, ...type }: Type): Type => type
  return {
    parts: parts.map((part) => (typeof part === 'string' ? part : { name: part.name, type: unnamed(part.type) })),
  }
}

/** Whether an archive can contain records of a key that `module` declares. */
export function covers(archive: ArchiveRecord, module: string, key: KeyLayout & { readonly name: string }): boolean {
  const { parts } = archive
  return parts === undefined ? archive.module === module && archive.name === key.name : canBeSameKey({ parts }, key)
}

/** Whether an archive may take records from under a prefix. */
export function overlapsPrefix({ parts = [] }: Partial<KeyLayout>, prefix: string): boolean {
  const own = declaredPrefix(parts)
  return own.startsWith(prefix) || prefix.startsWith(own)
}

/** Whether two declarations have the same strings and parts in the same places. A union can have other values. */
export function hasSameLayout(a: KeyLayout, b: KeyLayout): boolean {
  const kindOf = ({ kind }: Type) => (kind === 'union' ? 'string' : kind)
  const textOf = ({ parts }: KeyLayout) =>
    JSON.stringify(parts.map((part) => (typeof part === 'string' ? part : [part.name, kindOf(part.type)])))
  return textOf(a) === textOf(b) && canBeSameKey(a, b)
}

/** Whether a deployment has changed an archive's layout to one that differs from `key`. */
export function lacksLayout({ newLayouts }: ArchiveRecord, key: KeyLayout): boolean {
  return newLayouts?.every((layout) => !hasSameLayout(layout, key)) === true
}

export interface NamedDefinition {
  readonly name: string
  readonly definition: string
}

export const namedDefinition = (index: DeclaredIndex) => ({ name: index.name, definition: definitionOf(index) })

/** Describes each unique index, count and sum that depends on the records of `key`. */
export function describePartialIndexes(key: KeyLayout, indexes: readonly NamedDefinition[]): readonly string[] {
  return indexes.flatMap(({ name, definition }) => {
    const { layout, isUnique, count } = parseDefinition(definition)
    const parts = layout.map((kind) => {
      const type =
        typeof kind === 'object' ? { kind: 'union', values: kind } : { kind: kind === 'number' ? 'int' : kind }
      return { type: type as Type }
    })
    if (!(isUnique || count !== undefined) || !canBeSameKey({ parts }, key)) return []
    return `the ${isUnique ? 'unique index' : 'counts and sums of the index'} ${name} would ignore archived records`
  })
}

export interface DataModel {
  readonly keys: readonly DeclaredKey[]
  readonly indexes: readonly DeclaredIndex[]
}

/** Describes the archived layouts and defaults that the version `next` of a module changes, and its new indexes that would miss records. */
export function findArchiveChanges(
  archives: readonly ArchiveRecord[],
  module: string,
  previous: DataModel,
  next: DataModel,
) {
  const layouts: string[] = []
  const indexes: string[] = []
  const defaults: string[] = []
  const affected: ArchiveRecord[] = []
  const added = next.indexes.filter((index) => !previous.indexes.map(definitionOf).includes(definitionOf(index)))
  for (const archive of archives) {
    const parts = archive.parts ?? previous.keys.find((key) => covers(archive, module, key))?.parts
    if (parts === undefined) continue
    const subject = `the archive of ${archive.module}.${archive.name}`
    // The mirror may not have adopted an earlier deployment's layout yet.
    const isOwn = archive.module === module
    const known = [...((isOwn && archive.newLayouts) || []), { parts }]
    const declared = previous.keys.find((key) => known.some((layout) => hasSameLayout(key, layout)))
    // The archive outlasts a removal of its module.
    const wasRemoved = isOwn && previous.keys.length === 0 && next.keys.length > 0 && archive.newLayouts?.length !== 0
    const old = wasRemoved ? { name: archive.name, parts } : declared
    const isGone = old !== undefined && !next.keys.some((key) => hasSameLayout(key, old))
    const related = next.keys.filter(
      (key) => known.some((layout) => canBeSameKey(key, layout)) || (isGone && key.name === old.name),
    )
    const changed = related.filter((key) => ![{ parts }, ...previous.keys].some((each) => hasSameLayout(each, key)))
    for (const key of changed) layouts.push(`${formatKey(key)} has another layout than ${subject}`)
    if (isGone && isOwn && related.length === 0) layouts.push(`no key has the layout of ${subject}`)
    const hasReturned = archive.newLayouts?.length === 0 && related.length > 0
    // Keys may have been migrated to a layout that looks like the archived one, so a rollback must not restart the mirror.
    const isAmbiguous = archive.newLayouts?.some(
      (each) => canBeSameKey(each, { parts }) && !hasSameLayout(each, { parts }),
    )
    if (changed.length > 0 || (isOwn && !isAmbiguous && (isGone || hasReturned)))
      affected.push({ ...archive, newLayouts: (changed.length > 0 ? changed : related).map(layoutOf) })
    indexes.push(...describePartialIndexes({ parts }, added.map(namedDefinition)))
    if (declared === undefined || archive.records === 0) continue
    for (const { value } of related) {
      const lost = findChangedDefault(declared.value, value)
      const gained = findChangedDefault(value, declared.value)
      if (lost) defaults.push(`records in ${subject} may rely on ${lost.before} for the value${lost.path}`)
      else if (gained)
        defaults.push(`records in ${subject} may lack the value${gained.path}, and would get ${gained.before}`)
    }
  }
  return { layouts, indexes, defaults, affected }
}
