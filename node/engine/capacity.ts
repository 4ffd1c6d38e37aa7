import { MiB, sizeText } from '../../proto/util/size.ts'
import type { NodeId } from '../core/index.ts'
import { RESERVE_BYTES_MAX, reserveOf, UNMEASURED, type Usage } from '../store/index.ts'
import type { EngineHost, EngineOptions } from './host.ts'

/** Thresholds that determine when a node's storage counts as full or nearly full. */
export const CAPACITY = {
  /** The space to keep free on a file system of at least 1 GiB. See `reserveOf`. */
  freeBytesMin: RESERVE_BYTES_MAX,
  /** The node warns that it is nearly full when this fraction of its space is in use. */
  warningShare: 0.9,
  /**
   * The node logs "storage is no longer full" once usage drops below this fraction of the node's capacity. The value is
   * well below `warningShare` to keep the log from flapping.
   */
  reliefShare: 0.8,
} as const

/**
 * Disk usage is normally measured every 100 ticks (1 s). When space is low, it could run out within a second, so we
 * measure more often.
 */
const MEASURE_TICKS = 100
const LOW_SPACE_MEASURE_TICKS = 10
const LOW_SPACE_BYTES = 1024 * MiB
/**
 * The minimum number of ticks between forced checkpoints. A tick is 10 ms.
 *
 * Deleted data takes up space until the next checkpoint. A node that is short of space therefore forces a checkpoint
 * before it measures disk usage.
 */
const CHECKPOINT_TICKS: Readonly<Record<Fill, number>> = {
  ample: Number.POSITIVE_INFINITY,
  'nearly full': 1_000,
  full: 100,
}
/** How long a member's "storage is full" report stays valid. A running member repeats its report every 0.5 s. */
const REPORT_EXPIRY_TICKS = 200

const INITIAL_USAGE: Usage = { ...UNMEASURED, usedBytes: 0, reusableBytes: 0 }

export type CapacityOptions = Pick<EngineOptions, 'address' | 'maxBytes' | 'log'>

/** Monitors storage capacity: measures this node's disk usage, and tracks which other members are full. */
export class Capacity {
  readonly #options: CapacityOptions
  readonly #measure: EngineHost['measure']
  #ticks = 0
  /** The tick at which we last forced a checkpoint. */
  #checkpointedAt = -MEASURE_TICKS
  #isMeasuring = false
  #measureTicks = MEASURE_TICKS
  #usage = INITIAL_USAGE
  #fill: Fill = 'ample'
  #warning: string | null = null
  /** The most severe fill level that has been logged since the node last had ample space. */
  #loggedFill: Fill = 'ample'
  /** The latest report from each member whose storage is full. */
  readonly #fullPeers = new Map<NodeId, { readonly why: string; readonly tick: number }>()

  constructor(options: CapacityOptions, measure: EngineHost['measure']) {
    this.#options = options
    this.#measure = measure
  }

  /** The result of the latest measurement. */
  get usage(): Usage {
    return this.#usage
  }

  /** A warning that this node's storage is full or nearly full. Null if there is enough free space. */
  get warning(): string | null {
    return this.#warning
  }

  /** Why this node rejects writes that need more space; null if it has space. */
  get ownShortage(): string | null {
    return this.#fill === 'full' ? this.#warning : null
  }

  /**
   * The reason why the cluster is rejecting writes that need more space, or null if it accepts them. Such writes are
   * rejected as soon as any member runs out of space, because every member stores all the data.
   */
  get shortage(): string | null {
    if (this.ownShortage !== null) return this.ownShortage
    for (const { why, tick } of this.#fullPeers.values()) if (this.#ticks - tick <= REPORT_EXPIRY_TICKS) return why
    return null
  }

  /**
   * Records another member's report about its storage. If that storage is full, `why` is the member's warning message.
   * Otherwise, `why` is null.
   */
  recordPeerShortage(member: NodeId, why: string | null): void {
    if (why === null) this.#fullPeers.delete(member)
    else this.#fullPeers.set(member, { why, tick: this.#ticks })
  }

  tick(): void {
    if (this.#ticks % this.#measureTicks === 0 && !this.#isMeasuring) {
      // The operator may be deleting data and waiting for the "no longer full" message. Space is only freed at a
      // checkpoint, so keep forcing checkpoints until we log that message, even if disk usage already looks normal.
      const fill = this.#fill === 'ample' && this.#loggedFill !== 'ample' ? 'nearly full' : this.#fill
      this.#checkUsage(this.#ticks - this.#checkpointedAt >= CHECKPOINT_TICKS[fill])
    }
    this.#ticks += 1
  }

  #checkUsage(forcesCheckpoint: boolean): void {
    this.#isMeasuring = true
    if (forcesCheckpoint) this.#checkpointedAt = this.#ticks
    this.#measure(forcesCheckpoint, (usage) => {
      const room = spaceLimitOf(usage, this.#options.maxBytes)
      const fill = fillOf(usage, room)
      this.#isMeasuring = false
      const spareBytes = room.bytes - usage.usedBytes
      this.#measureTicks = spareBytes < LOW_SPACE_BYTES ? LOW_SPACE_MEASURE_TICKS : MEASURE_TICKS
      this.#usage = usage
      // Deleted rows count towards `maxBytes` until the next checkpoint. To avoid a false alarm about that limit, force
      // a checkpoint and repeat the measurement.
      if (!forcesCheckpoint && room.leftBytes === null && SEVERITY[fill] > SEVERITY[this.#fill]) {
        if (this.#ticks - this.#checkpointedAt >= MEASURE_TICKS) this.#checkUsage(true)
        return
      }
      this.#fill = fill
      this.#warning = fill === 'ample' ? null : `${this.#options.address} is ${describe(fill, usage, room)}`
      this.#logFill(fill, usage, room)
    })
  }

  #logFill(fill: Fill, { usedBytes }: Usage, { bytes }: SpaceLimit): void {
    const { log } = this.#options
    const fields = { used: sizeText(usedBytes), room: sizeText(Math.max(0, bytes)) }
    if (SEVERITY[fill] > SEVERITY[this.#loggedFill]) {
      this.#loggedFill = fill
      if (fill === 'full') log.error(fields, 'storage is full: writes that add data are rejected')
      else log.warn(fields, 'nearly full')
    } else if (this.#loggedFill !== 'ample' && usedBytes < CAPACITY.reliefShare * bytes) {
      this.#loggedFill = 'ample'
      log.info(fields, 'storage is no longer full')
    }
  }
}

type Fill = 'ample' | 'nearly full' | 'full'

const SEVERITY: Readonly<Record<Fill, number>> = { ample: 0, 'nearly full': 1, full: 2 }

/** The size to which the node's data may grow, and the reason for that limit. */
interface SpaceLimit {
  readonly bytes: number
  /** The remaining disk space, including the reserve (`reservedBytes`). Null if `maxBytes` is the tighter limit. */
  readonly leftBytes: number | null
  /** Space to be kept free on the file system. */
  readonly reservedBytes: number
}

/** Garbage does not count as free space until a merge has freed it, which happens as soon as the disk is short of space. */
function spaceLimitOf(usage: Usage, maxBytes = Number.POSITIVE_INFINITY): SpaceLimit {
  const reservedBytes = reserveOf(usage)
  const leftBytes = usage.freeBytes + usage.reusableBytes
  const bytes = usage.usedBytes + leftBytes - reservedBytes
  return bytes >= maxBytes ? { bytes: maxBytes, leftBytes: null, reservedBytes } : { bytes, leftBytes, reservedBytes }
}

function fillOf({ usedBytes }: Usage, { bytes }: SpaceLimit): Fill {
  if (usedBytes >= bytes) return 'full'
  return usedBytes >= CAPACITY.warningShare * bytes ? 'nearly full' : 'ample'
}

/** Formats a storage warning: the fill level, the relevant sizes, and what the operator can do. */
function describe(
  fill: Fill,
  { usedBytes, limitedBy = 'its disk' }: Usage,
  { bytes, leftBytes, reservedBytes }: SpaceLimit,
): string {
  const used = sizeText(usedBytes)
  if (leftBytes === null) {
    return `${fill}: its data takes ${used}, and --max-bytes allows ${sizeText(bytes)}; delete data, or raise the limit`
  }
  const left = `${limitedBy} has ${sizeText(leftBytes)} left, and ${sizeText(reservedBytes)} are reserved`
  return `${fill}: its data takes ${used}, and ${left}; delete data, or free up space there`
}
