import type { ProcessStatus } from '../../proto/gen/decree/v1/store.ts'
import { clientsMax, reservedDescriptors } from '../connections/index.ts'
import { freeMemoryBytes, memoryMaxBytes } from '../runtime/process-memory.ts'
import type { Settings } from '../settings/index.ts'
import { TICK_MS } from '../shared/tick.ts'
import type { ListenOptions } from './client-server.ts'
import type { Extensions } from './extensions.ts'
import type { SyncTimes } from './sync-times.ts'

/**
 * Builds the part of a node's status that describes the server process. `filesMax` is the limit on open files, and
 * `clients` is the number of client connections.
 */
export function processStatus(
  { addresses, joins, dataDirectory, store, storage, core, isPlacing }: Settings & Extensions,
  syncs: SyncTimes,
  filesMax: number,
  clients: number,
  { connectionsMax, protection }: ListenOptions,
): Omit<ProcessStatus, 'deletedFiles'> {
  const isInMemory = dataDirectory === null && store === null && storage === undefined
  const frontendConnectionsMax = Number.isFinite(filesMax) ? clientsMax(addresses.length, filesMax) - connectionsMax : 0
  const orZero = (max: number): number => (Number.isFinite(max) ? max : 0)
  return {
    syncs: isInMemory ? undefined : syncs.summary,
    clients,
    clientsMax: orZero(connectionsMax),
    filesMax: orZero(filesMax),
    filesReserved: reservedDescriptors(addresses.length) + frontendConnectionsMax,
    freeMemoryBytes: freeMemoryBytes(),
    memoryMaxBytes: memoryMaxBytes(),
    tls: protection ? { optional: protection.isOptional, expiresMs: protection.identity.expiresMs } : undefined,
    settings: {
      nodeIps: [...addresses],
      join: joins,
      memory: isInMemory,
      heartbeatMs: core.heartbeatTicks * TICK_MS,
      suspectMs: core.suspectTicksMin * TICK_MS,
      rotateMs: core.rotateTicks * TICK_MS,
      rotateAuto: core.extensionsMax !== 0,
      leader: isPlacing ? 'nearest' : 'any',
    },
  }
}
