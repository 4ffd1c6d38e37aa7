import { readFileSync } from 'node:fs'
import { freemem } from 'node:os'
import { constrainedMemory, memoryUsage } from 'node:process'
import { getHeapStatistics } from 'node:v8'

/** Memory use of a process, in bytes. */
export interface Memory {
  /** All resident memory. */
  readonly residentBytes: number
  /** Resident memory minus the pages of memory-mapped files. The operating system can reclaim those pages. */
  readonly ownBytes: number
}

/** Returns the memory use of a process, or null if the operating system does not provide `/proc`. */
export function memoryOf(pid: number): Memory | null {
  const status = readFileOrEmpty(`/proc/${pid}/status`)
  const [residentBytes, ownBytes] = ['VmRSS', 'RssAnon'].map((name) => {
    const kibibytes = new RegExp(`^${name}:\\s*(\\d+) kB$`, 'm').exec(status)?.[1]
    return kibibytes === undefined ? undefined : Number(kibibytes) * 1_024
  })
  return residentBytes === undefined || ownBytes === undefined ? null : { residentBytes, ownBytes }
}

/**
 * Returns the memory used by this process, in bytes. Memory-mapped file pages are excluded, because the operating
 * system can reclaim them at any time. Without `/proc`, only the JavaScript heap and buffers are counted.
 */
export function ownMemoryBytes(): number {
  const memory = memoryOf(process.pid)
  if (memory !== null) return memory.ownBytes
  const { heapTotal, external } = memoryUsage()
  return heapTotal + external
}

/**
 * Returns the size that this process can reach, given the machine's free memory and any limit, such as a container's. The
 * operating system's caches count as free.
 */
export function memoryMaxBytes(ownBytes = ownMemoryBytes()): number {
  // `constrainedMemory` returns 0 if there is no limit or the limit is unknown.
  return Math.min(ownBytes + freemem(), constrainedMemory() || Number.POSITIVE_INFINITY)
}

/** Returns how much this process can allocate before it reaches `memoryMaxBytes` or the limit of the JavaScript heap. */
export function freeMemoryBytes(): number {
  const ownBytes = ownMemoryBytes()
  const { heap_size_limit: heapMax, used_heap_size: heap } = getHeapStatistics()
  return Math.max(0, Math.min(memoryMaxBytes(ownBytes) - ownBytes, heapMax - heap))
}

function readFileOrEmpty(file: string): string {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return ''
  }
}
