import '../proto/transport/load-grpc.ts'

import { lmdbStorage, type Storage } from '../node/store/index.ts'

// What storages and networks of other programs are made with.
export { createMemoryNetwork, type Link, type Network, type NetworkEvents, type Traffic } from '../node/peer/index.ts'
export {
  type Backend,
  createStorage,
  type LogPlace,
  type LogPosition,
  type LogReading,
  type OpenBackend,
  type OpenStorage,
  type Pair,
  type Row,
  type RowChange,
  type Snapshot,
  type Storage,
  type StorageUsage,
  StoreError,
  type StoreErrorCode,
  TABLES,
  type Table,
  type TableBytes,
  type Tables,
  type WriteAheadLog,
} from '../node/store/index.ts'

/** The storage in a directory that nodes use by default. The directory is created if it is missing. */
export function directoryStorage(directory: string): Storage {
  return lmdbStorage(directory)
}
