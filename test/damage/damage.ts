import { closeSync, ftruncateSync, openSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import type { Random } from '../support/random.ts'
import { type Files, PAGE_BYTES, type Region } from './regions.ts'

/** Repetitions are weights. Bit flips have the most varied effects, and truncations the least. */
const KINDS = ['flip', 'flip', 'flip', 'zero', 'zero', 'misplace', 'misplace', 'stale', 'stale', 'truncate'] as const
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
  /** Whether the damage changes at least one byte of live data. */
  readonly isLive: boolean
}

/** Draws damage that changes one of `files`. Stale pages come from the `earlier` contents of the directory. */
export function drawDamage(random: Random, files: Files, earlier: readonly Files[], live: readonly Region[]): Damage {
  const whole = [...files].map(([file, { length }]): Region => ({ file, start: 0, end: length, part: 'anywhere' }))
  const regions = random.chance(LIVE_SHARE) ? live : whole.filter(({ end }) => end > 0)
  const wanted = random.pick(KINDS)
  for (let draw = 0; ; draw += 1) {
    const kind = draw < DRAWS_MAX ? wanted : 'flip'
    // Choose the part first, and often the table too, so that small structures are hit as well as large ones.
    const ofPart = pickGroup(random, regions, 'part')
    const target = random.pick(random.chance(0.4) ? pickGroup(random, ofPart, 'table') : ofPart)
    const liveInFile = live.filter(({ file }) => file === target.file)
    const content = files.get(target.file) ?? Buffer.alloc(0)
    const at = target.start + random.below(target.end - target.start)
    if (kind === 'truncate') {
      const offset = random.pick([at, pageStart(at)])
      return { kind, target, offset, bytes: null, isLive: liveInFile.some(({ end }) => end > offset) }
    }
    const offset = kind === 'flip' ? at : pageStart(at)
    const bytes = Buffer.alloc(kind === 'flip' ? 1 : Math.min(PAGE_BYTES, content.length - offset))
    if (kind === 'flip') bytes[0] = content.readUInt8(at) ^ (1 << random.below(8))
    if (kind === 'misplace') {
      // A page of the same table is the most difficult to tell from the right one.
      const source = random.pick(random.chance(0.5) ? ofPart.filter(({ table }) => table === target.table) : live)
      files.get(source.file)?.copy(bytes, 0, pageStart(source.start))
    }
    if (kind === 'stale') {
      const old = random.pick(earlier).get(target.file)
      if (old === undefined || old.length <= offset) continue
      old.copy(bytes, 0, offset)
    }
    const changes = ({ start, end }: Region) => {
      const from = Math.max(start, offset)
      const to = Math.min(end, offset + bytes.length)
      return from < to && content.compare(bytes, from - offset, to - offset, from, to) !== 0
    }
    if (changes(target)) return { kind, target, offset, bytes, isLive: liveInFile.some(changes) }
  }
}

/** Changes the file in place, so that a running node sees the damage through its memory map. */
export function applyDamage(directory: string, { target, offset, bytes }: Damage): void {
  const descriptor = openSync(join(directory, target.file), 'r+')
  if (bytes === null) ftruncateSync(descriptor, offset)
  else writeSync(descriptor, bytes, 0, bytes.length, offset)
  closeSync(descriptor)
}

/** Returns a phrase such as `flip data.mdb at 8200 (key in entries, live)`. */
export function describeDamage({ kind, target: { file, part, table }, offset, isLive }: Damage): string {
  return `${kind} ${file} at ${offset} (${part}${table === undefined ? '' : ` in ${table}`}${isLive ? ', live' : ''})`
}

function pickGroup(random: Random, regions: readonly Region[], field: 'part' | 'table'): readonly Region[] {
  const chosen = random.pick([...new Set(regions.map((region) => region[field]))])
  return regions.filter((region) => region[field] === chosen)
}

function pageStart(offset: number): number {
  return offset - (offset % PAGE_BYTES)
}
