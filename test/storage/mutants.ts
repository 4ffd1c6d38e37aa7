import { type Mutant, mutant } from '../sim/mutants.ts'

const inEngine = (name: string, file: string, from: string, to: string): Mutant =>
  mutant(name, `node/store/sorted/${file}.ts`, from, to)

const SYNCS = [
  inEngine('a sorted file', 'file-writer', 'parityBytes)\n    await this.#file.sync()', 'parityBytes)'),
  inEngine(
    'a failed early sync is ignored',
    'file-writer',
    '#writtenBytes\n    await this.#file.sync()',
    '#writtenBytes\n    await this.#file.sync().catch(() => {})',
  ),
  inEngine('a list', 'list', '      await file.sync()\n', ''),
  inEngine('the names before a list', 'list', 'its files.\n  await files.syncNames()', 'its files.'),
  inEngine('the names after a list', 'list', '  }\n  await files.syncNames()', '  }'),
  inEngine('the list that a process finds', 'versions', '    await this.save()\n', ''),
  inEngine('the names that a process finds', 'versions', 'await this.#files.syncNames()', ''),
  inEngine(
    'the second copy of a list',
    'list',
    'for (const name of LIST_FILES) {',
    'for (const name of LIST_FILES.slice(0, list.sequence > 1 ? 1 : 2)) {',
  ),
  inEngine('the first list', 'list', 'if (newest === undefined) await saveList(files, EMPTY_LIST)', ''),
]

const CHECKSUMS = [
  inEngine('a block, index or filter', 'file-reader', '=== length && crc32(bytes) === checksum', '=== length'),
  inEngine(
    'a second read',
    'file-reader',
    'crc32(this.readUnverified(file, extent.offset, bytes)) === extent.checksum',
    'this.readUnverified(file, extent.offset, bytes)',
  ),
  inEngine('a correction', 'parity', 'if (crc32(bytes) === checksum) return true', 'return true'),
  inEngine('a list', 'list', 'line.length === 0 || ', 'line.length === 0 && '),
  inEngine('the background check of blocks', 'jobs', 'reader.block(file, extentIn(index)).bytes.length', '0'),
  inEngine('the background check of a filter', 'jobs', '      reader.filter(file)\n', ''),
  inEngine(
    'the background check of parity',
    'jobs',
    '!reader.readIntact(file, file.parity, Buffer.allocUnsafe(file.parity.length))',
    'false',
  ),
]

const TOMBSTONES = [
  inEngine('a merge drops all', 'merge', 'else if (!isOnlyVersion) output.add(row, TOMBSTONE)', ''),
  inEngine('a merge drops none', 'merge', 'else if (!isOnlyVersion) output.add', 'else output.add'),
  inEngine('any merge counts as the oldest', 'merger', 'rank === 0, sweep', 'true, sweep'),
  inEngine('a rewrite counts as the oldest', 'merger', '[[file]], false', '[[file]], true'),
  inEngine('the oldest merge keeps them', 'merge', 'step.isOldest || cursor', 'cursor'),
  inEngine('any value counts as the first', 'merge', 'cursor.oldestKind === FIRST', 'cursor.oldestKind !== TOMBSTONE'),
  inEngine('a merged value counts as the first', 'merge', 'isOnlyVersion ? FIRST : REPLACEMENT', 'FIRST'),
  inEngine('a new value counts as the first', 'staging', 'stored === undefined ? FIRST : REPLACEMENT', 'FIRST'),
  inEngine('the oldest merge keeps a file that has some', 'merge', 'step.isOldest && file.tombstones > 0', 'false'),
  inEngine('a staged value is not deleted', 'staging', ' && stagedBytes === undefined', ''),
  inEngine(
    'a lookup continues in older runs',
    'version',
    'row.compareTo(bytes) === 0) return',
    'row.compareTo(bytes) === 0 && row.kind !== TOMBSTONE) return',
  ),
  inEngine('a scan returns them', 'version', 'if (row.kind !== TOMBSTONE) {', 'if (true) {'),
  inEngine('a gap hides a new row', 'gaps', 'gaps.all.length > 0', 'false'),
  inEngine('a gap includes the row before it', 'gaps', 'successorKey(before.key)', 'before.key'),
  inEngine(
    'a gap includes the row after it',
    'gaps',
    'gaps.add(from, after.key ??',
    'gaps.add(from, (after.key && successorKey(after.key)) ??',
  ),
]

const FILES = [
  inEngine('a running job loses its output', 'versions', ' && !this.#runningJobs.has(job)', ''),
  inEngine(
    'a snapshot loses its files',
    'versions',
    'const used = filesOf([...this.#inUse])',
    'const used = filesOf([this.#current, ...this.#doubtful])',
  ),
  inEngine(
    'a list that may be in effect loses its files',
    'versions',
    '        this.#host.listFailed(thrown)\n',
    '        this.#host.listFailed(thrown)\n        this.release(this.#doubtful.pop())\n',
  ),
  inEngine('files are deleted before the log is replayed', 'versions', 'if (!this.#hasBegun) return undefined', ''),
  inEngine('the older copy of the list loses its files', 'versions', '.every((sequence)', '.some((sequence)'),
  inEngine('a job keeps its version', 'versions', '      this.release(version)\n      void', '      void'),
  inEngine(
    'the names of files are used again',
    'versions',
    'const number = ++this.#lastJob',
    'const number = ++this.#lastJob % 20',
  ),
  inEngine('the older list is used', 'list', 'b.sequence - a.sequence', 'a.sequence - b.sequence'),
  inEngine('a damaged copy of the list stays', 'scrubber', 'await this.#versions.save()', 'return'),
  inEngine('a damaged file stays', 'merger', 'this.#damaged.add(name)', ''),
  inEngine(
    'a short write is complete',
    'files',
    'written += file.write(bytes.subarray(written))',
    'written += file.write(bytes) + bytes.length',
  ),
  inEngine('a short read is the end of the file', 'files', 'count !== 0 && total < target.length', 'count < 0'),
  inEngine('damage before a block is not corrected', 'parity', 'pageBytes - chunkBytes - (offset', '-(offset'),
  inEngine('an evicted block is used', 'cursors', 'this.#block?.isEvicted', 'false'),
]

const MERGES = [
  inEngine('an input is not trimmed', 'merge', 'file.first < next ?', 'false ?'),
  inEngine('a lookup finds trimmed rows', 'version', ' || text < file.first', ''),
  inEngine('a scan finds trimmed rows', 'cursors', 'this.isAtFileStart ? keyOfText(this.file.first) : key', 'key'),
  inEngine('a reverse scan finds trimmed rows', 'cursors', '!(isTrimmed && ', '!(false && '),
  inEngine('a trimmed file is kept', 'merge', 'file.isTrimmed || ', ''),
  inEngine(
    'a file is kept although it shares its last key',
    'merge',
    'file.last < keyText(rival)',
    'file.last <= keyText(rival)',
  ),
  inEngine('the older version wins', 'cursors', 'b.rank - a.rank', 'a.rank - b.rank'),
  inEngine('the earlier staged row wins', 'jobs', 'this.#staged.sort(', 'this.#staged.toReversed().sort('),
  inEngine('runs move during a sweep', 'merger', ' || at < rank || !isFinished', ''),
  inEngine('garbage stays', 'merger', 'garbage > garbageShareMax * list.liveBytes', 'false'),
  inEngine('a compaction ignores snapshots', 'tables', 'list.sequence <= sequence', 'false'),
  inEngine('a step begins on a full disk', 'merger', 'this.#files.freeBytes() <', 'Infinity <'),
  inEngine('a step needs too much space', 'merger', 'STEP_SPACE_FACTOR * Math.min', '100 * Math.min'),
  inEngine(
    'a postponed step waits for a commit',
    'merger',
    'undefined\n      this.wake()\n    })\n    this.#f',
    'undefined\n    })\n    this.#f',
  ),
]

const LOADS = [
  inEngine('the last file is not finished', 'loader', 'await this.#output.finishFile()', ''),
  inEngine('a gap hides the rows', 'loader', 'gaps: [],', ''),
  inEngine('the rows are not counted', 'loader', 'counts[table] + this.#counts[table]', 'counts[table]'),
  inEngine('the runs of a commit meanwhile are dropped', 'loader', '[...runs, run]', '[...this.#job.list.runs, run]'),
  inEngine(
    'the job ends early',
    'loader',
    'const output = this.#output',
    'const output = this.#output; this.#job.end()',
  ),
  inEngine('a discarded file stays open', 'loader', 'this.#output.close()', ''),
]

const RESCUES = [
  inEngine('a copy is not synced', 'rescue', 'await output.sync()', ''),
  inEngine('the list is not written', 'rescue', 'await saveList(files, this.#list)', ''),
  inEngine('a lost file is not reported', 'rescue', 'if (lost !== undefined)', 'if (false)'),
  inEngine('the files are not kept open', 'rescue', 'reader.open(file)', ';'),
  inEngine('lists are still saved', 'versions', 'this.#isDetached ? undefined : ', ''),
  inEngine('files are still closed', 'versions', 'this.#hasBegun = !this.#isDetached', 'this.#hasBegun = true'),
  inEngine('a gap hides the rows in memory', 'tables', '        gaps: [],\n        ...staging', '        ...staging'),
]

const SALVAGES = [
  inEngine('no key is suspect', 'remains', 'if (hole === undefined || key < hole.from) return false', 'return false'),
  inEngine('a damaged filter clears a key', 'remains', 'filter === undefined || may', 'filter !== undefined && may'),
  inEngine('a hole lacks its last key', 'remains', 'key < hole.from)', 'key < hole.from || key === hole.to)'),
  inEngine('a hole ends after one block', 'remains', 'hole.to = to', ';'),
  inEngine('a damaged index leaves no hole', 'remains', 'if (index === undefined) holes', 'if (false) holes'),
  inEngine('the older run wins', 'remains', 'list?.runs.toReversed()', 'list?.runs'),
  inEngine('trimmed rows are read', 'remains', 'key >= file.first && ', ''),
  inEngine(
    'tombstones are ignored',
    'remains',
    'if (source.next?.key !== key) continue\n        found',
    'if (source.next?.key !== key) continue\n        if (source.next.value) found',
  ),
  inEngine('without a list, one version is chosen', 'remains', 'this.hasList ? 1 : undefined', '1'),
  inEngine('without a list, overlapping files share a run', 'remains', '.last < file.first', '.first < file.first'),
  inEngine('an unreadable footer is fatal', 'remains', 'if (isBadSector(thrown)) return []', ''),
]

/** Deliberate bugs that the simulation must detect. */
export const MUTANTS: readonly Mutant[] = Object.entries({
  'no sync': SYNCS,
  'no checksum': CHECKSUMS,
  tombstones: TOMBSTONES,
  files: FILES,
  merges: MERGES,
  load: LOADS,
  rescue: RESCUES,
  salvage: SALVAGES,
}).flatMap(([group, mutants]) => mutants.map(({ name, changes }) => ({ name: `${group}: ${name}`, changes })))
