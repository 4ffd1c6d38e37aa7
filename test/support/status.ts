import { type ChannelCredentials, credentials, Metadata } from '@grpc/grpc-js'
import { type StatusResponse, StoreClient } from '../../proto/gen/decree/v1/store.ts'
import { waitFor } from './wait.ts'

/** Fetches a node's status. If `hash` is true, the status includes a hash of the node's state. */
export function statusOf(
  address: string,
  hash = true,
  access: ChannelCredentials = credentials.createInsecure(),
): Promise<StatusResponse> {
  const client = new StoreClient(address, access)
  return new Promise((resolve, reject) => {
    client.status({ hash, load: false }, new Metadata(), { deadline: Date.now() + 5_000 }, (error, status) => {
      client.close()
      if (error === null) resolve(status)
      else reject(error)
    })
  })
}

/** The addresses of all reachable nodes that consider themselves leaders. */
export async function leaders(addresses: readonly string[]): Promise<string[]> {
  const all = await Promise.allSettled(addresses.map((address) => statusOf(address, false)))
  return all.flatMap((one) => (one.status === 'fulfilled' && one.value.role === 'leader' ? [one.value.address] : []))
}

/** Waits until exactly one node considers itself the leader, and returns its address. */
export function leaderOf(addresses: readonly string[], timeoutMs?: number): Promise<string> {
  const look = async () => {
    const found = await leaders(addresses)
    return found.length === 1 && found[0]
  }
  return waitFor('one leader', look, timeoutMs)
}

/**
 * Returns the slot and state hash if all nodes have caught up to the same slot and their hashes match. Otherwise
 * returns undefined.
 */
export async function commonState(addresses: readonly string[]): Promise<{ slot: number; hash: string } | undefined> {
  const all = await Promise.all(addresses.map((address) => statusOf(address)))
  const states = new Set(all.map((one) => `${one.hashSlot} ${one.complete} ${one.stateHash.toString('hex')}`))
  const [first] = all
  if (states.size > 1 || first === undefined || first.stateHash.length === 0 || first.complete !== first.hashSlot)
    return undefined
  return { slot: first.hashSlot, hash: first.stateHash.toString('hex') }
}

/** Whether all nodes are running and have recently received messages from each other. */
export async function areFullyConnected(addresses: readonly string[], access?: ChannelCredentials): Promise<boolean> {
  const all = await Promise.allSettled(addresses.map((address) => statusOf(address, false, access)))
  return all.every((one) => {
    if (one.status === 'rejected' || one.value.peers.length < addresses.length - 1) return false
    return one.value.peers.every(({ silentMs = Number.POSITIVE_INFINITY }) => silentMs < SILENCE_MS_MAX)
  })
}

/** A peer counts as disconnected once it has been silent for this long. */
const SILENCE_MS_MAX = 1_500
