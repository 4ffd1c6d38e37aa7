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
 * Returns how many more bytes this process can allocate. This is the smallest of:
 * - The machine's free memory. The operating system's caches count as free.
 * - The room left under the process's memory limit, such as a container's limit.
 * - The room left under the JavaScript heap limit (`--max-old-space-size`).
 */
export function freeMemoryBytes(): number {
  // `constrainedMemory` returns 0 if there is no limit or the limit is unknown.
  const limit = constrainedMemory() || Number.POSITIVE_INFINITY
  const { heap_size_limit: heapMax, used_heap_size: heap } = getHeapStatistics()
  return Math.max(0, Math.min(freemem(), limit - ownMemoryBytes(), heapMax - heap))
}

function readFileOrEmpty(file: string): string {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return ''
  }
}
