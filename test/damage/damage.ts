import { closeSync, ftruncateSync, openSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { isLogFile } from '../../node/store/disk/contents.ts'
import { jobOf, LIST_FILES } from '../../node/store/sorted/list.ts'
import { SETTINGS } from '../../node/store/sorted/settings.ts'
import type { Random } from '../support/random.ts'
import { type Files, PAGE_BYTES, type Region } from './regions.ts'

/** The kinds that can exceed the parity. `wipe` zeroes more consecutive pages than the parity can correct. */
const LARGE_KINDS = ['wipe', 'wipe', 'truncate'] as const
/** Repetitions are weights. */
const KINDS = [
  'flip',
  'flip',
  'flip',
  'zero',
  'zero',
  'misplace',
  'misplace',
  'stale',
  'stale',
  ...LARGE_KINDS,
] as const
const WIPED_BYTES = SETTINGS.chunkBytes + 2 * PAGE_BYTES
/** The share of the draws that aim at live data. The other draws choose any byte of any file. */
const LIVE_SHARE = 0.85
/** After this many places at which a kind of damage would change nothing, a bit is flipped instead. */
const DRAWS_MAX = 200

/** One damaged place. */
export interface Damage {
  readonly kind: (typeof KINDS)[number]
  readonly target: Region
  readonly offset: number
  /** The bytes to write at `offset`, or null to truncate the file there. */
  readonly bytes: Buffer | null
  /** The live data that the damage changes. */
  readonly hit: readonly Region[]
}

/**
 * Draws damage that changes one of `files`. Stale pages come from the `earlier` contents of the directory. With `isLarge`,
 * the damage begins in a block or an index, and is of a large kind.
 */
export function drawDamage(
  random: Random,
  files: Files,
  earlier: readonly Files[],
  live: readonly Region[],
  isLarge: boolean,
): Damage {
  const whole = [...files].map(([file, { length }]): Region => ({ file, start: 0, end: length, part: 'anywhere' }))
  const usual = random.chance(LIVE_SHARE) ? live : whole.filter(({ end }) => end > 0)
  const regions = isLarge ? live.filter(({ keys }) => keys !== undefined) : usual
  const wanted = random.pick(isLarge ? LARGE_KINDS : KINDS)
  for (let draw = 0; ; draw += 1) {
    const kind = draw < DRAWS_MAX ? wanted : 'flip'
    // Choose the part or file first, and often the table too, so that small structures are hit as well as large ones.
    const ofPart = pickGroup(random, regions, isLarge ? 'file' : 'part')
    const target = random.pick(random.chance(0.4) ? pickGroup(random, ofPart, 'table') : ofPart)
    const liveInFile = live.filter(({ file }) => file === target.file)
    const content = files.get(target.file) ?? Buffer.alloc(0)
    const at = target.start + random.below(target.end - target.start)
    if (kind === 'truncate') {
      const offset = random.pick([at, pageStart(at)])
      return { kind, target, offset, bytes: null, hit: liveInFile.filter(({ end }) => end > offset) }
    }
    const offset = kind === 'flip' ? at : pageStart(at)
    const length = kind === 'flip' ? 1 : kind === 'wipe' ? WIPED_BYTES : PAGE_BYTES
    const bytes = Buffer.alloc(Math.min(length, content.length - offset))
    if (kind === 'flip') bytes[0] = content.readUInt8(at) ^ (1 << random.below(8))
    if (kind === 'misplace') {
      // A page of the same table is the most difficult to tell from the right one.
      const source = random.pick(random.chance(0.5) ? ofPart.filter(({ table }) => table === target.table) : live)
      files.get(source.file)?.copy(bytes, 0, pageStart(source.start))
    }
    if (kind === 'stale') {
      // A sorted file is written only once, so its stale pages are those of an earlier file.
      const before = random.pick(earlier)
      const sorted = [...before.keys()].filter((file) => jobOf(file) !== undefined)
      const old = before.get(jobOf(target.file) === undefined ? target.file : random.pick(sorted))
      if (old === undefined || old.length <= offset) continue
      old.copy(bytes, 0, offset)
    }
    const changes = ({ start, end }: Region) => {
      const from = Math.max(start, offset)
      const to = Math.min(end, offset + bytes.length)
      return from < to && content.compare(bytes, from - offset, to - offset, from, to) !== 0
    }
    if (changes(target)) return { kind, target, offset, bytes, hit: liveInFile.filter(changes) }
  }
}

/**
 * Says what is damaged beyond repair. Nothing is, if the log and one list are intact, and each sorted file has only one
 * damaged place, which is within one page or spares its rows, index and filter.
 */
export function extentOf(damages: readonly Damage[]): 'nothing' | 'sorted files' | 'log or lists' {
  const names = damages.map(({ target }) => target.file)
  if (names.some(isLogFile) || LIST_FILES.every((list) => names.includes(list))) return 'log or lists'
  const isCorrectable = ({ kind, target: { file }, hit }: Damage): boolean => {
    if (jobOf(file) === undefined) return true
    if (names.indexOf(file) !== names.lastIndexOf(file)) return false
    // Without any live data, the file may still be written, and may become live later.
    const isInParity = hit.length > 0 && hit.every(({ part }) => part === 'parity' || part === 'footer')
    return isInParity || !LARGE_KINDS.some((large) => large === kind)
  }
  return damages.every(isCorrectable) ? 'nothing' : 'sorted files'
}

/** Changes the file in place, so that a running node sees the damage through its descriptors. */
export function applyDamage(directory: string, { target, offset, bytes }: Damage): void {
  const descriptor = openSync(join(directory, target.file), 'r+')
  if (bytes === null) ftruncateSync(descriptor, offset)
  else writeSync(descriptor, bytes, 0, bytes.length, offset)
  closeSync(descriptor)
}

/** Returns a phrase such as `flip sorted-7-0 at 8200 (block in entries, live)`. */
export function describeDamage({ kind, target: { file, part, table }, offset, hit }: Damage): string {
  return `${kind} ${file} at ${offset} (${part}${table === undefined ? '' : ` in ${table}`}${hit.length > 0 ? ', live' : ''})`
}

function pickGroup(random: Random, regions: readonly Region[], field: 'file' | 'part' | 'table'): readonly Region[] {
  const chosen = random.pick([...new Set(regions.map((region) => region[field]))])
  return regions.filter((region) => region[field] === chosen)
}

function pageStart(offset: number): number {
  return offset - (offset % PAGE_BYTES)
}
