import { statfs } from 'node:fs/promises'
import { basename } from 'node:path'
import { sizeText } from '../../../proto/util/size.ts'
import { listFiles } from '../../admin/backup/directory.ts'
import { countText } from '../../admin/words.ts'
import { invalid } from '../../arguments.ts'
import type { DecreeError } from '../../errors.ts'
import { bytesOf, type IsPending, type Retention } from './retention.ts'

/** Four times the space below which a node on the same file system makes its cluster reject writes. */
const FREE_BYTES_DEFAULT = 1024 * 1024 * 1024
/** Covers what is written between a measurement and its effect. */
const MARGIN_BYTES = 64 * 1024 * 1024
/** The next backup may be this much larger than the previous one. */
const GROWTH = 1.25
/** The time between two rounds of deleting backups. */
const ROUND_DELAY_MS = 10_000
/** The space is sufficient again soon after each round, so a scrape of the metrics would rarely see it missing. */
const LOW_MS = 2 * 3_600_000

/**
 * Keeps a backup directory from filling its file system. As the free space shrinks, the backups beyond `keepMin` are
 * deleted first, then the recording must stop, and finally full backups must stop too.
 */
export class SpaceBudget {
  /** Why no backup may be written, if so. */
  backupError: DecreeError | undefined
  /** Whether a new backup would free space, by replacing one that has many changes. */
  isReplacementDue = false
  readonly #directory: string
  readonly #minFreeBytes: number | undefined
  readonly #keepMin: number
  #backupBytes = 0
  #marginBytes = 0
  #spareBytes = Number.POSITIVE_INFINITY
  #reason = ''
  /** How much must be deleted to make room for the next backup. */
  #missingBytes = 0
  #roundDueMs = 0
  #lowUntilMs = 0
  #hasReportedShortage = false

  /** `minFreeBytes` defaults to 1 GiB, or half of a small file system. */
  constructor(directory: string, keepMin: number, minFreeBytes?: number) {
    this.#directory = directory
    this.#keepMin = keepMin
    this.#minFreeBytes = minFreeBytes
  }

  /** Whether space is missing, or backups were recently deleted for lack of it. */
  get isLow(): boolean {
    return this.#missingBytes > 0 || performance.now() < this.#lowUntilMs
  }

  /** Call this at the start, and after each backup. */
  async backupsChanged(): Promise<void> {
    const backups = (await listFiles(this.#directory)).filter(({ number }) => number === 0)
    this.#backupBytes = await bytesOf(backups.slice(-1))
    this.#roundDueMs = 0
    this.isReplacementDue = false
  }

  /** Throws a `DecreeError` if no deletion could ever free enough. */
  async measure(): Promise<void> {
    const { bavail, blocks, bsize } = await statfs(this.#directory)
    // Some network file systems report no size.
    if (blocks === 0) return
    const diskBytes = blocks * bsize
    const disk = `the disk of ${this.#directory}`
    const reservedBytes = this.#minFreeBytes ?? Math.min(FREE_BYTES_DEFAULT, diskBytes / 2)
    if (reservedBytes >= diskBytes) throw invalid(`--min-free must be less than the ${sizeText(diskBytes)} of ${disk}`)
    const spareBytes = bavail * bsize - reservedBytes
    this.#spareBytes = spareBytes
    this.#reason = `${sizeText(reservedBytes)} must stay free on ${disk} (--min-free)`
    this.#marginBytes = Math.min(MARGIN_BYTES, diskBytes / 32)
    this.#missingBytes = Math.max(0, GROWTH * this.#backupBytes + 2 * this.#marginBytes - spareBytes)
    this.backupError = spareBytes < 0 ? invalid(`the backup cannot be written, because ${this.#reason}`) : undefined
    this.isReplacementDue &&= this.#missingBytes > 0
    this.#hasReportedShortage &&= this.#missingBytes > 0
  }

  /** Throws a `DecreeError` unless `bytes` of changes may be recorded now. */
  async checkRecording(bytes = 0): Promise<void> {
    await this.measure()
    if (this.#spareBytes < Math.max(bytes, this.#marginBytes))
      throw invalid(`changes are not being recorded, because ${this.#reason}`)
  }

  /** Like `checkRecording`, but may use the margin, because compressing a file frees space in the end. */
  async checkCompression(bytes: number): Promise<void> {
    await this.measure()
    if (this.#spareBytes < bytes) throw invalid(this.#reason)
  }

  /** Whether to call `makeRoom`. */
  get isRoundDue(): boolean {
    return this.#missingBytes > 0 && performance.now() >= this.#roundDueMs
  }

  /** Deletes old backups if that makes enough room. Returns a warning that names them, or that reports a new shortage. */
  async makeRoom(retention: Retention, isPending: IsPending): Promise<string | undefined> {
    this.#roundDueMs = performance.now() + ROUND_DELAY_MS
    const missingBytes = this.#missingBytes
    const { deleted, directory } = await retention.makeRoom(missingBytes, this.#keepMin, isPending)
    const problem = `the disk of ${this.#directory} is nearly full`
    const last = deleted.at(-1)
    if (last !== undefined) {
      this.#lowUntilMs = performance.now() + LOW_MS
      return `${problem}; deleted ${countText(deleted.length, 'old backup')}, up to ${basename(last)}`
    }
    const changesBytes = await bytesOf(directory.chains.at(-1)?.changes ?? [])
    this.isReplacementDue = this.#keepMin === 1 && changesBytes > this.#backupBytes + this.#marginBytes / 2
    if (this.isReplacementDue || this.#hasReportedShortage) return undefined
    this.#hasReportedShortage = true
    return `${problem}, and deleting the backups beyond --min-keep would not free the missing ${sizeText(missingBytes)}`
  }
}
