import type { Mutant } from './mutants.ts'

const READER = 'node/store/sorted/file-reader.ts'
const TABLES = 'node/store/sorted/tables.ts'
const VERSION = 'node/store/sorted/version.ts'

/** Deliberate bugs in the handling of damaged disks. Run them with `--mutants damage:`. */
export const DAMAGE_MUTANTS: readonly Mutant[] = [
  // Damage never causes a wrong answer.
  {
    name: 'damage: a lookup falls through to an older run',
    changes: [
      { file: TABLES, from: 'lost: host.failed', to: 'lost: () => undefined' },
      { file: VERSION, from: 'const run = runs[rank] as Run', to: 'try { const run = runs[rank] as Run' },
      { file: VERSION, from: '=== 0) return row\n', to: '=== 0) return row } catch {}\n' },
    ],
  },
  mutant('a block is used although the parity cannot correct it', READER, 'if (!isRight) throw', 'if (false) throw'),
  mutant('a checksum is ignored', READER, '=== length && crc32(bytes) === checksum', '=== length'),
  // Damage does not spread.
  mutant(
    'a received file is not verified',
    'node/store/sorted/transfer.ts',
    'jobs.check(job, file, true)',
    'Promise.resolve()',
  ),
  // A damaged node stops.
  mutant('a merge or check that finds damage only warns', TABLES, "thrown.code === 'corrupt'", 'false'),
  // The last copy is never discarded.
  mutant('rebuild confirmed by one member', 'node/peer/rebuild-poll.ts', '>= majority(this.#config)', '>= 1'),
  // A node that has lost acknowledged state does not vote.
  mutant('sync mark ignored', 'node/store/wal/segments.ts', 'if (synced > sequence)', 'if (false)'),
  mutant('witness ignored', 'node/engine/continuity.ts', 'standing.witnessed > progress', 'false'),
]

function mutant(name: string, file: string, from: string, to: string): Mutant {
  return { name: `damage: ${name}`, changes: [{ file, from, to }] }
}
