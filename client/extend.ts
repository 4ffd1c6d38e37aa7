import '../proto/transport/load-grpc.ts'

import { diskStorage, type Storage } from '../node/store/index.ts'

// Building blocks for custom storage and network implementations.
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

/** Creates the directory-based storage that nodes use by default. The directory is created if it is missing. */
export function directoryStorage(directory: string): Storage {
  return diskStorage(directory)
}
