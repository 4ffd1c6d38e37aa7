import { readdirSync } from 'node:fs'
import { type DataLocation, readStoredMembers } from '../../node/runtime/local.ts'
import { hostOf } from '../../proto/transport/address.ts'
import { startError } from './start-error.ts'

/** A node's host name is this prefix followed by a number. */
const HOST_PREFIX = 'node-'
/** A placeholder port for the nodes' addresses. Nothing listens on it, and the nodes differ only by host name. */
const PORT = 50_051

/** The address of the single node that `openLocal` starts. */
export const SINGLE_NODE_ADDRESS = `local:${PORT}`

export function addressOf(number: number): string {
  return `${HOST_PREFIX}${number}:${PORT}`
}

/** Extracts the node number from an address. */
export function numberOf(address: string): number {
  return Number(hostOf(address).slice(HOST_PREFIX.length))
}

/** The addresses of the nodes that have data in the directory. */
export function addressesIn(directory: string): readonly string[] {
  try {
    const hosts = readdirSync(directory).filter((name) => /^node-[1-9]\d{0,8}$/.test(name))
    return hosts.map((host) => `${host}:${PORT}`)
  } catch {
    // Ignore the error. Either the directory does not exist yet, or the first node to use it will report the problem.
    return []
  }
}

type Members = NonNullable<Awaited<ReturnType<typeof readStoredMembers>>>

/**
 * Returns the newest member list stored by the nodes at `addresses`, or null if there is no cluster yet.
 *
 * @param placeOf Returns the location of a node's data.
 * @param follows Whether to also check any other nodes that appear in that member list. Set this if `addresses` may be
 * incomplete.
 */
export async function storedMembers(
  addresses: readonly string[],
  placeOf: (address: string) => DataLocation,
  follows: boolean,
): Promise<readonly string[] | null> {
  const asked = new Set<string>()
  let latest: Members | null = null
  for (let next = addresses; next.length > 0; ) {
    for (const address of next) asked.add(address)
    const found = await readMembers(next.map(placeOf), addresses.length === 1)
    for (const members of found) if (latest === null || members.version > latest.version) latest = members
    next = follows ? (latest?.addresses.filter((address) => !asked.has(address)) ?? []) : []
  }
  return latest === null ? null : [...latest.addresses].sort()
}

async function readMembers(places: readonly DataLocation[], isAlone: boolean): Promise<readonly Members[]> {
  try {
    const reading = places.map((place) => readStoredMembers(place, isAlone))
    // Wait for all reads even if one fails, so that their files are closed before the caller retries.
    await Promise.allSettled(reading)
    return (await Promise.all(reading)).filter((members) => members !== null)
  } catch (error) {
    throw startError(error)
  }
}
