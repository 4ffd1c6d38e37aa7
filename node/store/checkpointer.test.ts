import { describe, expect, it, vi } from 'vitest'
import type { Write } from '../core/index.ts'
import { Checkpointer, type CheckpointerOptions, recover } from './checkpointer.ts'
import { MemoryTables } from './memory/memory-tables.ts'
import { Tombstones } from './merged/tombstones.ts'
import type { RowChange, Tables } from './tables.ts'
import { marks, merge } from './testing/conformance.ts'
import type { LogPlace, WriteAheadLog } from './wal/log.ts'

/** Simulates the tables and the log. The test controls when each write becomes durable. */
class Harness {
  readonly rows = new MemoryTables('the test')
  records: Uint8Array[] = []
  /** Number of records that `truncate` has removed. */
  cut = 0
  readonly commits: { readonly changes: readonly RowChange[]; readonly done: (failure: unknown) => void }[] = []
  waiting: { readonly record: Uint8Array; readonly durable: () => void }[] = []
  #quiet: (() => void)[] = []
  readonly #soon: (() => void)[] = []
  readonly timers = new Set<() => void>()
  nowMs = 0
  readonly failures: unknown[] = []

  readonly tables: Tables = {
    ...this.rows.committedBy(() => undefined),
    commit: (changes, done) => {
      const landed = (failure: unknown): void => {
        if (failure === null) this.rows.apply(changes)
        done(failure)
      }
      this.commits.push({ changes, done: landed })
    },
  }

  readonly place: LogPlace = {
    hasRecords: () => this.records.length > 0,
    read: (_, { sequence }) => ({
      records: () => this.records.slice(sequence - this.cut),
      resume: (done) => done(this.#log()),
    }),
    begin: (_, done) => done(this.#log()),
  }

  checkpointer(options: Partial<CheckpointerOptions> = {}): Checkpointer {
    const host = {
      soon: (run: () => void) => void this.#soon.push(run),
      later: (_: number, run: () => void) => {
        this.timers.add(run)
        return () => void this.timers.delete(run)
      },
      nowMs: () => this.nowMs,
      workClock: () => this.nowMs,
      newStoreId: () => new Uint8Array(16),
      failed: (failure: unknown) => void this.failures.push(failure),
    }
    const checkpointer = new Checkpointer(this.tables, this.place, host, options)
    let isReady = false
    checkpointer.begin(() => {
      isReady = true
    })
    this.completeCommits()
    expect(isReady).toBe(true)
    return checkpointer
  }

  /** Makes the waiting log records durable. */
  sync(): void {
    for (const { record } of this.waiting) this.records.push(record)
    const waiting = this.waiting.splice(0)
    for (const run of this.#quiet.splice(0)) run()
    for (const { durable } of waiting) durable()
  }

  /** Simulates the event loop by running scheduled callbacks until none remain. */
  turn(): void {
    for (let run = this.#soon.shift(); run !== undefined; run = this.#soon.shift()) run()
  }

  /** Makes the first `count` pending commits durable. */
  completeCommits(count = this.commits.length): void {
    for (const { done } of this.commits.splice(0, count)) done(null)
  }

  /** Simulates a crash by discarding all pending commits, log records and callbacks. */
  crash(): void {
    for (const list of [this.commits, this.waiting, this.#quiet, this.#soon]) list.length = 0
  }

  /** Runs until all pending log records and commits are durable. */
  settle(): void {
    for (let round = 0; round < 1000 && (this.waiting.length > 0 || this.commits.length > 0); round++) {
      this.sync()
      this.turn()
      this.completeCommits()
      this.turn()
    }
  }

  #log(): WriteAheadLog {
    const bench = this
    let bytes = this.records.reduce((sum, record) => sum + record.length, 0)
    return {
      get bytes() {
        return bytes
      },
      get position() {
        return { segment: 1, offset: 0, sequence: bench.cut + bench.records.length }
      },
      append: (record, durable) => {
        bytes += record.length
        bench.waiting.push({ record, durable })
      },
      whenQuiet: (run) => {
        if (bench.waiting.length === 0) run()
        else bench.#quiet.push(run)
      },
      truncate: ({ sequence }) => {
        bench.records.splice(0, sequence - bench.cut)
        bench.cut = sequence
      },
    }
  }
}

const put = (slot: number, key = `k${slot}`): Write[] => [
  merge(slot, { entries: { [key]: BigInt(slot) } }),
  marks(slot),
]

describe('a checkpointer', () => {
  it.each<[string, (checkpointer: Checkpointer) => void]>([
    ['the next write', (checkpointer) => checkpointer.write(put(2), () => undefined)],
    ['a flush', (checkpointer) => checkpointer.flush()],
    ['a checkpoint', (checkpointer) => checkpointer.checkpoint(() => undefined)],
  ])('neither logs nor acknowledges a deferred write until %s', (_, act) => {
    const bench = new Harness()
    const checkpointer = bench.checkpointer()
    let isDurable = false
    checkpointer.write(put(1), () => (isDurable = true), true)
    bench.turn()
    bench.sync()
    expect(checkpointer.overlay.view.get('k1')?.value).toBe(1n)
    act(checkpointer)
    bench.turn()
    expect([isDurable, bench.records, bench.commits]).toEqual([false, [], []])
    bench.sync()
    expect(isDurable).toBe(true)
    expect(recover(bench.tables, bench.place).overlay.view.get('k1')?.value).toBe(1n)
  })

  it('does not defer a write while a checkpoint is waiting for the log', () => {
    const bench = new Harness()
    const checkpointer = bench.checkpointer()
    checkpointer.write(put(1), () => undefined)
    checkpointer.checkpoint(() => undefined)
    checkpointer.write(put(2), () => undefined, true)
    expect(bench.waiting).toHaveLength(2)
  })

  it('acknowledges a write once its log record is durable, without writing to the tables', () => {
    const bench = new Harness()
    const checkpointer = bench.checkpointer()
    let isDurable = false
    checkpointer.write(put(1), () => {
      isDurable = true
    })
    bench.turn()
    expect(isDurable).toBe(false)
    bench.sync()
    expect(isDurable).toBe(true)
    expect(bench.commits).toEqual([])
    expect(recover(bench.tables, bench.place).overlay.view.get('k1')?.value).toBe(1n)
  })

  it('writes a hot key once per checkpoint', () => {
    const bench = new Harness()
    const checkpointer = bench.checkpointer({ checkpointRows: 1_000, checkpointBytes: 4_000 })
    const written: string[] = []
    for (let slot = 1; slot <= 300; slot++) {
      checkpointer.write([...put(slot, 'hot'), { type: 'forget', through: slot }], () => undefined)
      bench.sync()
      bench.turn()
      for (const { changes } of bench.commits) {
        for (const { table, key } of changes) if (table === 'entries') written.push(Buffer.from(key).toString())
      }
      bench.completeCommits()
      bench.turn()
      bench.completeCommits()
    }
    expect(written.length).toBeGreaterThan(1)
    expect(written.length).toBeLessThan(20)
    expect(new Set(written)).toEqual(new Set(['hot']))
  })

  it('checkpoints early to shorten recovery when many records change few rows', () => {
    const read = (key: (slot: number) => string): readonly [records: number, checkpoints: number] => {
      const bench = new Harness()
      const checkpointer = bench.checkpointer({ checkpointRecords: 100 })
      let checkpoints = 0
      for (let slot = 1; slot <= 1_000; slot++) {
        checkpointer.write([...put(slot, key(slot)), { type: 'forget', through: slot - 1 }], () => undefined)
        bench.sync()
        bench.turn()
        if (checkpointer.isWriting) checkpoints += 1
        bench.settle()
      }
      bench.crash()
      return [recover(bench.tables, bench.place).records, checkpoints]
    }
    const [records, checkpoints] = read(() => 'hot')
    expect(records).toBeLessThan(150)
    expect(checkpoints).toBeGreaterThan(5)
    // Now write a different key each time. A checkpoint would have to write as many rows as recovery would replay, so
    // there is nothing to gain from taking one.
    expect(read((slot) => `k${slot}`)).toEqual([1_000, 0])
  })

  describe('while clients are active', () => {
    /** Starts a checkpoint of 100 rows, and commits its first two slices. */
    const resting = () => {
      const bench = new Harness()
      const checkpointer = bench.checkpointer({ checkpointRows: 100, sliceRows: 5, slicesMax: 4 })
      const write = (from: number, to: number): void => {
        for (let slot = from; slot <= to; slot++) checkpointer.write(put(slot), () => undefined)
        bench.turn()
        bench.sync()
        bench.turn()
      }
      write(1, 50)
      for (const _ of [1, 2]) {
        expect(bench.commits).toHaveLength(1)
        checkpointer.requests += 1
        bench.nowMs += 1
        bench.completeCommits()
        bench.turn()
      }
      expect([bench.commits.length, bench.timers.size]).toEqual([0, 1])
      return { bench, checkpointer, write }
    }

    it('rests between slices, and finishes without rests once the clients have left', () => {
      const { bench, checkpointer } = resting()
      for (const run of bench.timers) run()
      for (bench.turn(); bench.commits.length > 0; bench.turn()) {
        bench.nowMs += 1
        bench.completeCommits()
      }
      expect(checkpointer.hasUnsavedWrites).toBe(false)
    })

    it('hurries before writes have to wait', () => {
      const { bench, checkpointer, write } = resting()
      write(51, 64)
      expect([bench.commits.length, bench.timers.size, checkpointer.isHolding]).toEqual([4, 0, false])
    })

    it('catches up with a small lag by one slice, instead of a burst', () => {
      const { bench, write } = resting()
      write(51, 56)
      expect([bench.commits.length, bench.timers.size]).toEqual([1, 0])
    })

    it('hurries if a caller needs a checkpoint', () => {
      const { bench, checkpointer } = resting()
      checkpointer.checkpoint(() => undefined)
      bench.turn()
      expect([bench.commits.length, bench.timers.size]).toEqual([4, 0])
    })
  })

  it('throttles writes on a slow disk to bound memory and log size, and loses nothing', () => {
    const bench = new Harness()
    const checkpointRows = 50
    const checkpointer = bench.checkpointer({ checkpointRows, sliceRows: 5, slicesMax: 2 })
    let durable = 0
    let most = 0
    let held = 0
    for (let slot = 1; slot <= 1_000; slot++) {
      checkpointer.write(put(slot), () => {
        durable += 1
      })
      // Wait until this write is durable before issuing the next one.
      for (let patience = 0; durable < slot && patience < 100; patience++) {
        if (checkpointer.isHolding) held += 1
        bench.sync()
        if (durable < slot) bench.completeCommits(1)
        bench.turn()
      }
      expect(durable).toBe(slot)
      most = Math.max(most, checkpointer.overlay.changes)
    }
    expect(held).toBeGreaterThan(100)
    expect(most).toBeLessThanOrEqual(checkpointRows + 2)
    expect(bench.records.length).toBeLessThan(3 * checkpointRows)
    const { overlay } = recover(bench.tables, bench.place)
    for (let slot = 1; slot <= 1_000; slot++) expect(overlay.view.get(`k${slot}`)?.value).toBe(BigInt(slot))
    expect(overlay.restored.marks.applied).toBe(1_000)
  })

  it('is backlogged only while the held writes exceed half of `checkpointBytes`', () => {
    const bench = new Harness()
    const checkpointer = bench.checkpointer({ checkpointBytes: 10_000 })
    let slot = 0
    const write = (bytes: number): void => {
      slot += 1
      checkpointer.write([merge(slot, { entries: { k: 'v'.repeat(bytes) } }), marks(slot)], () => undefined)
    }
    // In the second round, the writes that were held in the first must no longer count.
    for (const _ of [1, 2]) {
      // The first write begins a checkpoint, and the second gets so far ahead of it that later writes are held.
      write(10_000)
      bench.sync()
      write(3_000)
      write(1)
      expect([checkpointer.isHolding, checkpointer.isBacklogged]).toEqual([true, false])
      write(5_000)
      expect([checkpointer.isHolding, checkpointer.isBacklogged]).toEqual([true, true])
      bench.settle()
      expect([checkpointer.isHolding, checkpointer.isBacklogged]).toEqual([false, false])
    }
  })

  it('recovers exactly the durable writes at every point during a checkpoint', () => {
    const bench = new Harness()
    const checkpointer = bench.checkpointer({ checkpointRows: 4, sliceRows: 1, slicesMax: 3 })
    let durable = 0
    const check = () => {
      const { overlay } = recover(bench.tables, bench.place)
      expect(overlay.restored.marks.applied).toBe(durable)
      expect(overlay.view.revision).toBe(durable)
      for (let slot = 1; slot <= durable + 2; slot++) {
        expect(overlay.view.get(`k${slot}`)?.value).toBe(slot <= durable ? BigInt(slot) : undefined)
      }
      expect(overlay.restored.recent.map(({ slot }) => slot)).toEqual(Array.from({ length: durable }, (_, n) => n + 1))
    }
    for (let slot = 1; slot <= 60; slot++) {
      checkpointer.write(put(slot), () => {
        durable += 1
      })
      check()
      bench.sync()
      check()
      bench.turn()
      // Commits may become durable in any order.
      bench.commits.reverse()
      bench.completeCommits(slot % 3)
      check()
    }
    bench.settle()
    check()
  })

  it('checkpoints all earlier writes on request', () => {
    const bench = new Harness()
    const checkpointer = bench.checkpointer()
    checkpointer.write(put(1), () => undefined)
    let isDone = false
    checkpointer.checkpoint(() => {
      isDone = true
      expect(bench.records).toEqual([])
      expect(recover(bench.tables, bench.place).records).toBe(0)
    })
    bench.settle()
    expect(isDone).toBe(true)
    expect(checkpointer.hasUnsavedWrites).toBe(false)
    expect(recover(bench.tables, bench.place).overlay.view.get('k1')?.value).toBe(1n)
  })

  it('resumes where it left off across repeated restarts', () => {
    const bench = new Harness()
    let durable = 0
    for (let life = 0; life < 7; life++) {
      const checkpointer = bench.checkpointer({ checkpointRows: 7, sliceRows: 2 })
      expect(checkpointer.overlay.restored.marks.applied).toBe(durable)
      const next = durable + 1
      for (let slot = next; slot < next + 5; slot++) {
        checkpointer.write(put(slot), () => {
          durable += 1
        })
        bench.sync()
        bench.turn()
        bench.completeCommits(slot % 2)
      }
      bench.crash()
    }
    expect(durable).toBeGreaterThan(14)
    const { overlay } = recover(bench.tables, bench.place)
    for (let one = 1; one <= durable; one++) expect(overlay.view.get(`k${one}`)?.value).toBe(BigInt(one))
  })

  it('reports a row that a slice cannot read', () => {
    const bench = new Harness()
    const checkpointer = bench.checkpointer()
    const failure = new Error('the row is lost')
    checkpointer.write([merge(1, { entries: { a: null } }), marks(1)], () => undefined)
    checkpointer.checkpoint(() => expect.unreachable())
    bench.sync()
    vi.spyOn(Tombstones.prototype, 'change').mockImplementationOnce(() => {
      throw failure
    })
    bench.turn()
    expect(bench.failures).toEqual([failure])
  })

  it('reports a failed commit', () => {
    const bench = new Harness()
    const checkpointer = bench.checkpointer()
    checkpointer.write(put(1), () => undefined)
    checkpointer.checkpoint(() => expect.unreachable())
    bench.sync()
    bench.turn()
    bench.commits.shift()?.done('no room')
    expect(bench.failures).toEqual(['no room'])
  })
})
