import { beforeEach, describe, expect, it } from 'vitest'
import type { Usage } from '../store/index.ts'
import { CAPACITY, Capacity } from './capacity.ts'

const MiB = 2 ** 20
const GiB = 2 ** 30
const SECOND = 100

let usage: Usage
/** Changes to `usage` that take effect at the next checkpoint. */
let settled: Partial<Usage>
let measures: boolean[]
let logged: string[]

beforeEach(() => {
  usage = { usedBytes: 0, fileBytes: 0, reusableBytes: 0, freeBytes: 500 * GiB, diskBytes: 1_000 * GiB }
  settled = {}
  measures = []
  logged = []
})

function capacity(maxBytes?: number): Capacity {
  const say = (level: string) => (_: object, message: string) => void logged.push(`${level}: ${message}`)
  const log = { debug: say('debug'), info: say('info'), warn: say('warn'), error: say('error') }
  return new Capacity({ address: 'a:1', maxBytes, log }, (isSettled, done) => {
    measures.push(isSettled)
    if (isSettled) {
      usage = { ...usage, ...settled }
      settled = {}
    }
    done(usage)
  })
}

function advance(of: Capacity, ticks: number): Capacity {
  for (let tick = 0; tick < ticks; tick += 1) of.tick()
  return of
}

/** The state of a node after its first measurement. */
function measureOnce(now: Partial<Usage>, maxBytes?: number): Pick<Capacity, 'warning' | 'ownShortage'> {
  usage = { ...usage, ...now }
  return advance(capacity(maxBytes), 1)
}

describe('the space available for data', () => {
  it('is limited by --max-bytes', () => {
    expect(measureOnce({ usedBytes: 8.9 * GiB }, 10 * GiB)).toMatchObject({ warning: null, ownShortage: null })
    expect(measureOnce({ usedBytes: 9.2 * GiB }, 10 * GiB)).toMatchObject({
      warning:
        'a:1 is nearly full: its data takes 9.2 GiB, and --max-bytes allows 10 GiB; delete data, or raise the limit',
      ownShortage: null,
    })
    expect(measureOnce({ usedBytes: 10 * GiB }, 10 * GiB).ownShortage).toMatch(/^a:1 is full: its data takes 10 GiB, /)
  })

  it('excludes a 256 MiB reserve on the disk, regardless of --max-bytes', () => {
    expect(measureOnce({ usedBytes: GiB, freeBytes: 100 * GiB }, 500 * GiB).warning).toBeNull()
    expect(measureOnce({ usedBytes: GiB, freeBytes: 300 * MiB }, 500 * GiB)).toMatchObject({
      warning: expect.stringMatching(/^a:1 is nearly full: .* its disk has 300 MiB left, and 256 MiB are reserved;/),
      ownShortage: null,
    })
    expect(measureOnce({ freeBytes: CAPACITY.freeBytesMin }).ownShortage).toMatch(
      /is full: .*, or free up space there$/,
    )
  })

  it('includes space that the storage can reuse', () => {
    const full = { usedBytes: 100 * MiB, freeBytes: 40 * MiB }
    expect(measureOnce(full).ownShortage).toMatch(/ 40 MiB left, .*; delete data, or free up space there$/)
    expect(measureOnce({ ...full, reusableBytes: 20 * MiB }).ownShortage).toContain('60 MiB left')
    expect(measureOnce({ ...full, reusableBytes: GiB }).warning).toBeNull()
  })

  it('is three quarters of a small disk', () => {
    expect(measureOnce({ freeBytes: 60 * MiB, diskBytes: 64 * MiB }).warning).toBeNull()
    expect(measureOnce({ freeBytes: 16 * MiB, diskBytes: 64 * MiB }).ownShortage).toContain('and 16 MiB are reserved')
  })

  it('is unlimited if the file system does not report its size', () => {
    const freeBytes = Number.POSITIVE_INFINITY
    const diskBytes = Number.POSITIVE_INFINITY
    expect(measureOnce({ usedBytes: 900 * GiB, freeBytes, diskBytes }).warning).toBeNull()
  })
})

describe('a node', () => {
  it('measures its usage once a second, or ten times a second when space is low', () => {
    const node = capacity(3 * GiB)
    advance(node, 3 * SECOND)
    expect(measures).toEqual([false, false, false])
    usage = { ...usage, usedBytes: 2.1 * GiB }
    advance(node, 1)
    measures = []
    advance(node, SECOND)
    expect(measures).toHaveLength(10)
  })

  it('checkpoints before reporting that it is full and while it is full, at most once a second', () => {
    const node = capacity(3 * GiB)
    const checkpoints = () => measures.splice(0).filter((isSettled) => isSettled).length
    const overwriteData = () => {
      usage = { ...usage, usedBytes: 5 * GiB }
      settled = { usedBytes: MiB }
    }
    advance(node, 1)
    for (let tick = 0; tick < 3 * SECOND; tick += 1) {
      overwriteData()
      node.tick()
      expect(node.ownShortage).toBeNull()
    }
    expect(checkpoints()).toBe(3)
    usage = { ...usage, usedBytes: 5 * GiB }
    settled = {}
    advance(node, 2 * SECOND)
    expect(node.ownShortage).not.toBeNull()
    checkpoints()
    advance(node, 3 * SECOND)
    expect(checkpoints()).toBe(3)
    // Simulate deleting data. The freed space shows up only after a checkpoint.
    settled = { usedBytes: MiB }
    advance(node, SECOND)
    expect(node.ownShortage).toBeNull()
  })

  it('reports a full disk without waiting for a checkpoint', () => {
    const node = advance(capacity(), SECOND)
    measures = []
    usage = { ...usage, freeBytes: 200 * MiB }
    advance(node, 1)
    expect([measures, node.ownShortage]).toEqual([[false], expect.stringContaining('200 MiB left')])
  })

  it('clears its warning within ten seconds after data is deleted', () => {
    const node = capacity(GiB)
    usage = { ...usage, usedBytes: 0.95 * GiB }
    advance(node, 2 * SECOND)
    expect(node.warning).toContain('nearly full')
    // Simulate deleting data. The freed space shows up only after a checkpoint.
    settled = { usedBytes: MiB }
    advance(node, 8 * SECOND)
    expect(node.warning).toContain('nearly full')
    advance(node, 3 * SECOND)
    expect(node.warning).toBeNull()
  })

  it('does not start a measurement while another is in progress', () => {
    let asked = 0
    const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }
    const measure = () => {
      asked += 1
    }
    advance(new Capacity({ address: 'a:1', log }, measure), 5 * SECOND)
    expect(asked).toBe(1)
  })

  it('logs each fill level only once until it has ample space again', () => {
    const node = capacity(100 * MiB)
    const use = (...shares: readonly number[]) => {
      for (const share of shares) {
        usage = { ...usage, usedBytes: share * MiB }
        advance(node, SECOND)
      }
      return logged.splice(0)
    }
    expect(use(50, 89, 90, 91, 89, 95, 85)).toEqual(['warn: nearly full'])
    expect(use(100, 99, 101, 95, 100)).toEqual(['error: storage is full: writes that add data are rejected'])
    expect(use(79, 60)).toEqual(['info: storage is no longer full'])
    expect(use(100, 100)).toEqual(['error: storage is full: writes that add data are rejected'])
  })

  it('logs its recovery within ten seconds, even if some data was deleted after the warning cleared', () => {
    const node = capacity(100 * MiB)
    usage = { ...usage, usedBytes: 100 * MiB }
    advance(node, 2 * SECOND)
    settled = { usedBytes: 85 * MiB }
    advance(node, 2 * SECOND)
    expect(node.warning).toBeNull()
    settled = { usedBytes: MiB }
    advance(node, 10 * SECOND)
    expect(logged).toEqual([
      'error: storage is full: writes that add data are rejected',
      'info: storage is no longer full',
    ])
  })

  it('reports a full peer until the report expires or is withdrawn', () => {
    const node = advance(capacity(), SECOND)
    node.recordPeerShortage('b', 'b:1 is full')
    node.recordPeerShortage('c', null)
    expect(node.shortage).toBe('b:1 is full')
    expect(node.ownShortage).toBeNull()
    advance(node, 2 * SECOND)
    expect(node.shortage).toBe('b:1 is full')
    advance(node, 1)
    expect(node.shortage).toBeNull()
    node.recordPeerShortage('b', 'b:1 is full')
    node.recordPeerShortage('b', null)
    expect(node.shortage).toBeNull()
  })
})
