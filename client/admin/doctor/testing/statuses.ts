import type { HeldStatus, ProcessStatus, StatusResponse } from '../../../../proto/gen/decree/v1/store.ts'
import type { ServerStatus } from '../../fetch-status.ts'

/** The member addresses of the test cluster that `healthy()` returns. `A` is the leader. */
export const A = '10.0.0.1:50051'
export const B = '10.0.0.2:50051'
export const C = '10.0.0.3:50051'

/** A test's overrides for a node's status. */
type StatusOverrides = Partial<Omit<StatusResponse, 'process'>> & {
  readonly process?: Partial<ProcessStatus> | undefined
}

/** A node that does not answer. */
interface UnreachableNode {
  readonly why: string
  readonly isRejection?: boolean
  readonly isStopped?: boolean
  readonly isTimeout?: boolean
}

/** Returns the statuses of a healthy three-node cluster. `changes` contains per-node overrides, keyed by address. */
export function healthy(
  changes: { readonly [address: string]: StatusOverrides | UnreachableNode } = {},
  addresses: readonly string[] = [A, B, C],
): readonly ServerStatus[] {
  const all = [...new Set([...addresses, ...Object.keys(changes)])]
  return all.map((address): ServerStatus => {
    const change = changes[address] ?? {}
    if ('why' in change) return { address, reached: false, ...change }
    const base = statusOf(address, addresses)
    const process =
      'process' in change && change.process === undefined ? undefined : { ...PROCESS(addresses), ...change.process }
    return { address, reached: true, status: { ...base, ...change, process } }
  })
}

/** The id of the node at an address. */
export function idOf(address: string): string {
  return `id of ${address}`
}

function statusOf(address: string, addresses: readonly string[]): StatusResponse {
  const [leader = ''] = addresses
  const others = addresses.filter((other) => other !== address)
  return {
    version: '1.2.3',
    id: idOf(address),
    address,
    role: address === leader ? 'leader' : 'follower',
    leader: idOf(leader),
    ballot: 3,
    applied: 1_000,
    complete: 1_000,
    revision: 900,
    members: addresses.map((member) => ({ id: idOf(member), address: member })),
    cluster: 'c',
    stateHash: Buffer.alloc(0),
    hashSlot: 0,
    faults: [],
    comparisonMs: 0,
    comparedMs: 0,
    programs: undefined,
    held: DEFAULT_STORAGE_STATUS,
    clockAheadMs: 0,
    membersVersion: 1,
    membersSettled: true,
    change: undefined,
    peers: others.map((other) => ({ address: other, silentMs: 300, roundTripMs: 0.4 })),
    process: undefined,
    load: undefined,
  }
}

/** The storage statistics that every node in the test cluster reports by default. */
export const DEFAULT_STORAGE_STATUS: HeldStatus = {
  entries: 100,
  tombstones: 0,
  sessions: 1,
  expiredSessions: 0,
  usedBytes: 1e6,
  fileBytes: 2e6,
  reclaimableBytes: 0,
  expiryLagMs: 0,
  memoryBytes: 1e8,
  watches: 0,
  isFull: false,
  warning: '',
  delay: undefined,
}

const PROCESS = (addresses: readonly string[]): ProcessStatus => ({
  syncs: { count: 1_000, medianMs: 1.2, longestMs: 30 },
  clients: 5,
  clientsMax: 928,
  filesMax: 1_024,
  filesReserved: 96,
  freeMemoryBytes: 2 ** 31,
  memoryMaxBytes: 2 ** 32,
  settings: settings(addresses),
  tls: undefined,
  deletedFiles: undefined,
})

/** Returns a node's default settings, overridden by `changes`. */
export function settings(
  nodeIps: readonly string[] = [A, B, C],
  changes: Partial<NonNullable<ProcessStatus['settings']>> = {},
): NonNullable<ProcessStatus['settings']> {
  return {
    nodeIps: [...nodeIps],
    join: false,
    memory: false,
    heartbeatMs: 50,
    suspectMs: 150,
    rotateMs: 5_000,
    leader: 'any',
    ...changes,
  }
}
