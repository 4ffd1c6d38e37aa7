import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { type Memory, memoryOf } from '../node/runtime/process-memory.ts'
import type { DecreeSystem } from '../test/harness/systems/decree.ts'

/** The disk and memory usage of a cluster. */
export interface ResourceUsage {
  /** The average disk usage per node. */
  readonly diskBytes: number
  /** The memory usage of each node, or null where it is unavailable. */
  readonly memory: readonly (Memory | null)[]
}

export function resourceUsageOf({ nodes }: DecreeSystem): ResourceUsage {
  const { directory, addresses } = nodes
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' })
  // A node may delete a file after the directory was listed, so count missing files as empty.
  const sizes = names.map((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0)
  return {
    diskBytes: sizes.reduce((sum, size) => sum + size, 0) / addresses.length,
    memory: addresses.map((address) => memoryOf(nodes.pid(address) ?? 0)),
  }
}

/** Returns each node's memory usage excluding file-backed pages, or null where unavailable. */
export function ownBytes({ memory }: ResourceUsage): readonly (number | null)[] {
  return memory.map((one) => one?.ownBytes ?? null)
}

/** Kills and restarts all nodes. Returns the time in seconds until a leader is elected. */
export async function restartAll(system: DecreeSystem): Promise<number> {
  await system.nodes.killAll()
  const startedMs = performance.now()
  for (const address of system.nodes.addresses) system.nodes.start(address)
  await Promise.race([system.leader(), system.died])
  return (performance.now() - startedMs) / 1_000
}

/** Returns a message for each node whose memory usage grew by more than `allowed`. */
export function describeMemoryGrowth(
  baseline: readonly (number | null)[],
  current: readonly (number | null)[],
  allowed: (wasBytes: number) => number,
  when: string,
): readonly string[] {
  return current.flatMap((bytes, n) => {
    const before = baseline[n] ?? null
    if (bytes === null || before === null || bytes - before <= allowed(before)) return []
    return [`Node ${n + 1} has grown from ${mebibytes(before)} to ${mebibytes(bytes)} MiB${when}.`]
  })
}

export function mebibytes(bytes: number | null): string {
  return bytes === null ? '-' : (bytes / 1024 ** 2).toFixed(0)
}

/** The paths of the files with a node's tables. Builds up to 0.9.0 have only `data.mdb`. */
export function tableFiles(directory: string): string[] {
  return readdirSync(directory).flatMap((name) => (/^(sorted-|data\.mdb)/.test(name) ? [join(directory, name)] : []))
}

/** The result is approximate, because a merge may be replacing files. */
export function tableBytes(directory: string): number {
  return tableFiles(directory).reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0), 0)
}
