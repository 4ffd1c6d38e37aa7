import { type FileInfo, LIST_FILES } from '../../node/store/sorted/list.ts'
import type { Settings } from '../../node/store/sorted/settings.ts'
import type { Random } from '../support/random.ts'
import { Inode, type SimDirectory } from './directory.ts'

const PAGE_FAULTS = ['flipped bit', 'zeroed', 'stale', 'misplaced', 'unreadable'] as const
const FILE_FAULTS = ['truncated', 'deleted', 'outdated'] as const
export type Fault = (typeof PAGE_FAULTS)[number] | (typeof FILE_FAULTS)[number]

/** Damages the files of a directory, and knows whether the engine must survive that. */
export class Damage {
  /** Whether some damage exceeds what parity and the second list can correct. */
  mayLose = false
  readonly #directory: SimDirectory
  readonly #random: Random
  readonly #settings: Settings
  /** The damaged files, with their original content. */
  readonly #damaged = new Map<Inode, Buffer>()
  /** The earlier contents of files, including deleted ones. */
  readonly #earlier: { readonly name: string; readonly bytes: Buffer }[] = []
  /** The files that were deleted while they were damaged. Their restored copies are damaged too. */
  readonly #deletedDamaged = new Set<string>()
  #damagedLists = 0
  #rewrittenLists = -1

  constructor(directory: SimDirectory, random: Random, settings: Settings) {
    this.#directory = directory
    this.#random = random
    this.#settings = settings
  }

  /** The names of the files that are still damaged. */
  get remaining(): readonly string[] {
    const { names } = this.#directory
    const damaged = [...names].filter(([, inode]) => this.#damaged.has(inode)).map(([name]) => name)
    return [...damaged, ...LIST_FILES.filter((name) => !names.has(name))]
  }

  /** Keeps a copy of some durable file, for stale pages and outdated files. */
  remember(): void {
    const [name, inode] = this.#random.pick([...this.#directory.durableCopy().names]) ?? []
    if (name !== undefined && inode !== undefined) this.#earlier.push({ name, bytes: inode.cached })
  }

  /** Call this before the engine saves a list, and call the result once it has succeeded. */
  watchSave(): () => void {
    const damaged = this.#damagedLists
    return () => {
      this.#rewrittenLists = Math.max(this.#rewrittenLists, damaged)
    }
  }

  /** Unless `isSevere` is set, damages a copy of the list only if the other copy is intact. */
  damageList(isSevere: boolean): Fault | undefined {
    const isSecond = this.#rewrittenLists < this.#damagedLists
    if (isSecond && !isSevere) return undefined
    this.mayLose ||= isSecond
    this.#damagedLists += 1
    const name = this.#random.pick(LIST_FILES)
    const fault = this.#random.pick([...PAGE_FAULTS, ...FILE_FAULTS])
    const inode = this.#directory.names.get(name)
    if (inode === undefined) return undefined
    this.#apply(fault, name, inode, this.#random.below(inode.cached.length), this.#settings.pageBytes)
    return fault
  }

  /** Replaces both copies of the list with an earlier one, as a disk does that only pretends to sync. */
  revertLists(): boolean {
    const earlier = this.#random.pick(this.#earlier.filter(({ name }) => LIST_FILES.includes(name)))
    if (earlier === undefined) return false
    for (const name of LIST_FILES) this.#directory.replace(name, Inode.of(earlier.bytes))
    this.mayLose = true
    return true
  }

  /** Unless `isSevere` is set, damages at most one chunk of a file's rows or of its parity, and only once. */
  damageFile({ name, parity }: FileInfo, isSevere: boolean): Fault | undefined {
    const random = this.#random
    const { pageBytes, chunkBytes } = this.#settings
    const inode = this.#directory.names.get(name)
    if (inode === undefined || ((this.#damaged.has(inode) || this.#deletedDamaged.has(name)) && !isSevere))
      return undefined
    this.mayLose ||= isSevere
    const start = pageBytes * random.below(inode.cached.length / pageBytes)
    const pages = 1 + random.below(((isSevere ? 4 : 1) * chunkBytes) / pageBytes)
    const length =
      isSevere || start >= parity.offset ? pages * pageBytes : Math.min(pages * pageBytes, parity.offset - start)
    const isMild = !isSevere && start >= parity.offset
    const fault = random.pick(
      isSevere ? [...PAGE_FAULTS, ...FILE_FAULTS] : isMild ? [...PAGE_FAULTS, 'truncated' as const] : PAGE_FAULTS,
    )
    this.#apply(fault, name, inode, start, length)
    return fault
  }

  /** Deletes each file with the probability `share`. The files stay readable through their open descriptors. */
  deleteFiles(share: number): void {
    for (const [name, inode] of [...this.#directory.names].filter(() => this.#random.chance(share))) {
      if (this.#damaged.has(inode)) this.#deletedDamaged.add(name)
      this.#directory.replace(name, undefined)
    }
  }

  #apply(fault: Fault, name: string, inode: Inode, start: number, length: number): void {
    const random = this.#random
    const before = inode.cached
    const end = Math.min(start + length, before.length)
    const overwrite = (source: Buffer, from: number): void =>
      inode.damage((bytes) => {
        source.subarray(from, from + end - start).copy(bytes.fill(0, start, end), start)
        return bytes
      })
    const isSameKind = (other: { name: string }) => LIST_FILES.includes(other.name) === LIST_FILES.includes(name)
    const earlier = random.pick(this.#earlier.filter(isSameKind))?.bytes ?? Buffer.alloc(0)
    switch (fault) {
      case 'flipped bit': {
        const at = start + random.below(end - start)
        inode.damage((bytes) => bytes.fill((bytes[at] ?? 0) ^ (1 << random.below(8)), at, Math.min(at + 1, end)))
        break
      }
      case 'zeroed':
        overwrite(Buffer.alloc(0), 0)
        break
      case 'stale':
        overwrite(earlier, start)
        break
      case 'misplaced':
        overwrite(before, this.#settings.pageBytes * random.below(before.length / this.#settings.pageBytes))
        break
      case 'unreadable':
        inode.badRanges = [...inode.badRanges, [start, end]]
        break
      case 'truncated':
        inode.damage((bytes) => bytes.subarray(0, start))
        break
      case 'deleted':
        this.#directory.replace(name, undefined)
        break
      case 'outdated':
        inode.damage(() => earlier)
        break
    }
    // A second fault can undo the first.
    const original = this.#damaged.get(inode) ?? before
    if (inode.badRanges.length > 0 || !inode.cached.equals(original)) this.#damaged.set(inode, original)
    else this.#damaged.delete(inode)
  }
}
