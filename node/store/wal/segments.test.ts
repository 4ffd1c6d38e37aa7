import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { rounds } from '../../../test/support/rounds.ts'
import { StoreError } from '../errors.ts'
import { DirectorySegmentFiles } from './files.ts'
import { Framing, HEAD_BYTES } from './frame.ts'
import type { LogPosition, WriteAheadLog } from './log.ts'
import { type SegmentFiles, type SegmentLogOptions, SegmentLogPlace } from './segments.ts'

const STORE = new Uint8Array(16).fill(7)
const START: LogPosition = { segment: 1, offset: HEAD_BYTES, sequence: 0 }
const SEGMENT_BYTES = HEAD_BYTES + 300
/** The byte offsets to damage. To save time, we skip most of the header's padding, except in `npm run test:all`. */
const OFFSETS = Array.from({ length: SEGMENT_BYTES }, (_, at) => at).filter(
  (at) => at < 100 || at >= HEAD_BYTES - 10 || at % rounds(1, 64) === 0,
)

/** In-memory segment files that a test can corrupt. */
class MemoryFiles implements SegmentFiles {
  readonly place = 'the test'
  readonly files = new Map<number, Uint8Array>()
  writes = 0

  list(): readonly number[] {
    return [...this.files.keys()].sort((a, b) => a - b)
  }

  read(segment: number): Uint8Array {
    return this.files.get(segment) ?? new Uint8Array()
  }

  write(segment: number, offset: number, bytes: Uint8Array, done: () => void): void {
    this.writes += 1
    const before = this.read(segment)
    const file = new Uint8Array(Math.max(before.length, offset + bytes.length))
    file.set(before)
    file.set(bytes, offset)
    this.files.set(segment, file)
    done()
  }

  mark: Uint8Array = new Uint8Array()

  readMark(): Uint8Array {
    return this.mark
  }

  writeMark(bytes: Uint8Array): void {
    this.mark = bytes
  }

  create(segment: number, head: Uint8Array, bytes: number, done: () => void): void {
    setImmediate(() => {
      const file = new Uint8Array(bytes)
      file.set(head)
      this.files.set(segment, file)
      done()
    })
  }

  remove(segment: number): void {
    this.files.delete(segment)
  }

  copy(): MemoryFiles {
    const copy = new MemoryFiles()
    copy.mark = this.mark
    for (const [segment, bytes] of this.files) copy.files.set(segment, bytes.slice())
    return copy
  }
}

const later = (run: () => void): void => void setImmediate(run)

function placeOf(files: SegmentFiles, options: Partial<SegmentLogOptions> = {}): SegmentLogPlace {
  return new SegmentLogPlace(files, later, {
    segmentBytes: SEGMENT_BYTES,
    firstSegmentBytes: SEGMENT_BYTES,
    ...options,
  })
}

const begin = (files: SegmentFiles): Promise<WriteAheadLog> => new Promise((done) => placeOf(files).begin(STORE, done))

const append = (log: WriteAheadLog, text: string): Promise<void> =>
  new Promise((done) => log.append(new Uint8Array(Buffer.from(text)), done))

function texts(files: SegmentFiles, from = START, store = STORE): string[] {
  return Array.from(placeOf(files).read(store, from).records(), (record) => Buffer.from(record).toString())
}

async function resume(files: SegmentFiles, from = START): Promise<WriteAheadLog> {
  const reading = placeOf(files).read(STORE, from)
  for (const record of reading.records()) expect(record.length).toBeGreaterThan(0)
  return new Promise((done) => reading.resume(done))
}

describe('a segmented log', () => {
  it('returns its records in order across segments', async () => {
    const files = new MemoryFiles()
    const log = await begin(files)
    const all = Array.from({ length: 40 }, (_, n) => `record ${n} ${'.'.repeat(n * 3)}`)
    for (const text of all) await append(log, text)
    expect(files.list().length).toBeGreaterThan(5)
    expect(texts(files)).toEqual(all)
    expect(log.bytes).toBe(all.join('').length)
  })

  it('batches concurrent appends into one write', async () => {
    const files = new MemoryFiles()
    const log = await begin(files)
    await Promise.all(['a', 'b', 'c'].map((text) => append(log, text)))
    expect(files.writes).toBe(1)
    expect(texts(files)).toEqual(['a', 'b', 'c'])
  })

  it('accepts a record that is larger than a segment', async () => {
    const files = new MemoryFiles()
    const log = await begin(files)
    const large = 'x'.repeat(10_000)
    for (const text of ['a', large, 'b']) await append(log, text)
    expect(texts(files)).toEqual(['a', large, 'b'])
  })

  it('runs whenQuiet callbacks once the queue is empty, before the last append resolves', async () => {
    const log = await begin(new MemoryFiles())
    const order: string[] = []
    log.whenQuiet(() => order.push('quiet at once'))
    const durable = append(log, 'a').then(() => order.push('durable'))
    log.whenQuiet(() => order.push(`quiet at ${log.position.sequence}`))
    await durable
    expect(order).toEqual(['quiet at once', 'quiet at 1', 'durable'])
  })

  it('appends after the existing records across several restarts', async () => {
    const files = new MemoryFiles()
    const all: string[] = []
    for (let life = 0; life < 6; life++) {
      const log = life === 0 ? await begin(files) : await resume(files)
      for (let n = 0; n < 5; n++) {
        all.push(`life ${life} record ${n} ${'.'.repeat(20)}`)
        await append(log, all.at(-1) ?? '')
      }
    }
    expect(texts(files)).toEqual(all)
  })

  it('can be read from a position, and truncated up to it', async () => {
    const files = new MemoryFiles()
    const log = await begin(files)
    for (let n = 0; n < 20; n++) await append(log, `record ${n} ${'.'.repeat(20)}`)
    const { position } = log
    for (const text of ['later', 'latest']) await append(log, text)
    expect(texts(files, position)).toEqual(['later', 'latest'])
    log.truncate(position)
    expect(files.list()[0]).toBe(position.segment)
    expect(texts(files, position)).toEqual(['later', 'latest'])
    expect(() => texts(files)).toThrow(/lacks segment 1/)
  })

  it('discards and overwrites a torn final write', async () => {
    const files = new MemoryFiles()
    const log = await begin(files)
    await append(log, 'a')
    const { offset } = log.position
    const { mark } = files
    await append(log, 'lost'.repeat(30))
    // The sync mark advances only after a write has finished.
    files.mark = mark
    files.read(1).fill(0, offset + 50)
    const reading = placeOf(files).read(STORE, START)
    expect([...reading.records()].length).toBe(1)
    expect(reading.isTorn).toBe(true)
    const next = await new Promise<WriteAheadLog>((done) => reading.resume(done))
    await append(next, 'b')
    expect(texts(files)).toEqual(['a', 'b'])
  })

  it.each([1, 3])('does not mistake the loss of %i synced frames for a torn write', async (count) => {
    const files = new MemoryFiles()
    const log = await begin(files)
    await append(log, 'a')
    const { offset } = log.position
    for (let frame = 0; frame < count; frame += 1) await append(log, 'lost')
    files.read(1).fill(0, offset)
    expect(() => texts(files)).toThrow(`synced up to frame ${count + 1}, but ends at frame 1`)
  })

  it('rewrites the last frame on resume, in case it only reached the page cache', async () => {
    const files = new MemoryFiles()
    const log = await begin(files)
    await append(log, 'a')
    await append(log, 'b')
    const before = files.writes
    await resume(files)
    expect(files.writes).toBe(before + 1)
    expect(texts(files)).toEqual(['a', 'b'])
  })

  it('reports whether it contains any records', async () => {
    const files = new MemoryFiles()
    expect(placeOf(files).hasRecords()).toBe(false)
    const log = await begin(files)
    expect(placeOf(files).hasRecords()).toBe(false)
    await append(log, 'a')
    expect(placeOf(files).hasRecords()).toBe(true)
  })

  it('ignores stale frames in a reused segment file', async () => {
    const old = new MemoryFiles()
    const before = await begin(old)
    for (let n = 0; n < 4; n++) await append(before, `old ${n}`)
    const files = new MemoryFiles()
    await begin(files)
    // Simulate a reused file by writing a new segment over an old one. Recovery must ignore the leftover frames, even
    // though their sequence numbers and offsets look valid.
    const reused = old.read(1).slice()
    const log = await resume(files)
    for (let n = 0; n < 12; n++) await append(log, 'x'.repeat(40))
    const last = files.list().at(-1) ?? 0
    const head = files.read(last).subarray(0, HEAD_BYTES)
    reused.set(head)
    const fresh = files.read(last).slice(HEAD_BYTES)
    reused.set(fresh.subarray(0, fresh.findLastIndex((byte) => byte !== 0) + 1), HEAD_BYTES)
    const expected = texts(files)
    files.files.set(last, reused)
    expect(texts(files)).toEqual(expected)
  })
})

describe('a damaged log', () => {
  let files: MemoryFiles
  let all: string[]
  let last: LogPosition

  beforeEach(async () => {
    files = new MemoryFiles()
    const log = await begin(files)
    all = Array.from({ length: 9 }, (_, n) => `record ${n} ${'.'.repeat(30)}`)
    for (const text of all) await append(log, text)
    last = log.position
    expect(files.list().length).toBeGreaterThanOrEqual(2)
  })

  /** Returns the records of a damaged log, or null if reading it fails with a StoreError. */
  function readOf(damaged: MemoryFiles): string[] | null {
    try {
      return texts(damaged)
    } catch (thrown) {
      expect(thrown).toBeInstanceOf(StoreError)
      expect((thrown as StoreError).message).toMatch(/^the write-ahead log in the test [^\n]+\.$/)
      return null
    }
  }

  it('is rejected if a byte of any synced frame is corrupt', () => {
    for (const segment of files.list()) {
      for (const at of OFFSETS) {
        const damaged = files.copy()
        const bytes = damaged.read(segment)
        bytes.set([(bytes[at] ?? 0) ^ 0x41], at)
        const read = readOf(damaged)
        const where = `segment ${segment} byte ${at}`
        // Damage to unused bytes has no effect. The unused bytes are the padding in the header page and everything
        // after a segment's last frame.
        expect([isUsed(segment, at) ? null : all], where).toContainEqual(read)
      }
    }
  })

  /** Whether the byte at offset `at` belongs to the segment's header or to a frame. */
  function isUsed(segment: number, at: number): boolean {
    if (at < HEAD_BYTES) return at < 56
    const framing = new Framing(STORE, segment)
    let end = HEAD_BYTES
    for (let next = framing.decode(files.read(segment), end); next !== null; ) {
      end = next.end
      next = framing.decode(files.read(segment), end)
    }
    return at < end
  }

  it('is rejected if a segment is missing or truncated at any offset', () => {
    for (const segment of files.list()) {
      for (const size of OFFSETS) {
        const cut = files.copy()
        cut.files.set(segment, cut.read(segment).slice(0, size))
        expect(readOf(cut), `segment ${segment} cut after ${size} bytes`).toBeNull()
      }
      const missing = files.copy()
      missing.remove(segment)
      if (segment <= last.segment) expect(readOf(missing)).toBeNull()
    }
  })

  it('is rejected if its segments are swapped or belong to another store', () => {
    const swapped = files.copy()
    swapped.files.set(1, files.read(2))
    swapped.files.set(2, files.read(1))
    expect(readOf(swapped)).toBeNull()
    expect(() => texts(files, START, new Uint8Array(16))).toThrow(/of another store/)
  })
})

describe('log segment files', () => {
  let directory: string

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'decree-log-'))
  })

  afterEach(() => rmSync(directory, { recursive: true }))

  const names = (): string[] => readdirSync(directory).sort()

  it.each([
    ['fast', Number.POSITIVE_INFINITY],
    ['slow', 0],
  ])('are created and reused on a %s disk', async (_, slowSyncMs) => {
    const syncs: number[] = []
    const failed = (failure: unknown) => expect(failure).toBeNull()
    const files = new DirectorySegmentFiles(directory, failed, (ms) => syncs.push(ms), slowSyncMs)
    const log = await begin(files)
    for (let n = 0; n < 30; n++) await append(log, 'x'.repeat(60))
    expect(syncs.length).toBeGreaterThanOrEqual(30)
    expect(Math.min(...syncs)).toBeGreaterThan(0)
    log.truncate(log.position)
    expect(names().filter((name) => name.startsWith('journal-spare-')).length).toBe(2)
    const { position } = log
    const more = Array.from({ length: 30 }, (_, n) => `more ${n} ${'y'.repeat(50)}`)
    for (const text of more) await append(log, text)
    expect(names().filter((name) => name.startsWith('journal-spare-'))).toEqual([])
    expect(texts(files, position)).toEqual(more)
    await files.close()
    expect(texts(new DirectorySegmentFiles(directory, () => undefined), position)).toEqual(more)
  })

  it('report a failure only once, and then stop writing', async () => {
    const failures: unknown[] = []
    const files = new DirectorySegmentFiles(directory, (failure) => failures.push(failure))
    const log = await begin(files)
    await append(log, 'a')
    const kept = texts(files)
    await files.close()
    rmSync(join(directory, 'journal-1'))
    const broken = new DirectorySegmentFiles(directory, (failure) => failures.push(failure))
    broken.write(1, HEAD_BYTES, new Uint8Array(8), () => expect.unreachable())
    broken.write(1, HEAD_BYTES, new Uint8Array(8), () => expect.unreachable())
    expect(kept).toEqual(['a'])
    expect(failures.map(String)).toEqual([expect.stringMatching(/ENOENT/)])
  })

  it('are distinguished from other files by name', () => {
    for (const name of ['journal-0', 'journal-01', 'journal-x', 'journal-1.txt', 'journal-']) {
      writeFileSync(join(directory, name), '')
    }
    writeFileSync(join(directory, 'journal-12'), '')
    writeFileSync(join(directory, 'journal-3'), '')
    expect(new DirectorySegmentFiles(directory, () => undefined).list()).toEqual([3, 12])
  })
})
