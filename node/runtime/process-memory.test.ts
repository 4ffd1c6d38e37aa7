import { spawnSync } from 'node:child_process'
import { totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { expect, test } from 'vitest'
import { freeMemoryBytes, memoryOf, ownMemoryBytes } from './process-memory.ts'

const MiB = 2 ** 20

test('reports the memory of a running process, and null for one that has exited', () => {
  expect(memoryOf(spawnSync('true').pid)).toBeNull()
  const memory = memoryOf(process.pid)
  if (process.platform !== 'linux') return expect(memory).toBeNull()
  const { residentBytes = 0, ownBytes = 0 } = memory ?? {}
  expect(ownBytes).toBeGreaterThan(10 * MiB)
  // Resident memory is larger because it includes the memory-mapped Node.js executable.
  expect(residentBytes).toBeGreaterThan(ownBytes + 10 * MiB)
})

test('ownMemoryBytes grows with retained allocations', () => {
  const before = ownMemoryBytes()
  // Allocate far more than garbage collection could free between the two measurements.
  const kept = Buffer.alloc(256 * MiB, 1)
  expect(ownMemoryBytes() - before).toBeGreaterThan(128 * MiB)
  expect(kept).toHaveLength(256 * MiB)
})

test("freeMemoryBytes is positive and below the machine's total memory", () => {
  expect(freeMemoryBytes()).toBeGreaterThan(0)
  expect(freeMemoryBytes()).toBeLessThan(totalmem())
})

test('freeMemoryBytes is below the heap limit', () => {
  const { heap_size_limit: heapMax } = getHeapStatistics()
  expect(freeMemoryBytes()).toBeLessThan(heapMax)
})
