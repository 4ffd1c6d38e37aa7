export { RESERVE_BYTES_MAX, reserveOf } from './directory/space.ts'
export { BulkLoad } from './disk/bulk-load.ts'
export { hasData } from './disk/contents.ts'
export { hasOldData, type OnConversion } from './disk/conversion.ts'
export { damageIn, markDamaged, setAside, wasSetAside } from './disk/damage.ts'
export { CarryOver } from './disk/deleted.ts'
export { type DiskStoreOptions, diskStorage, openDiskStore, storeDescriptors } from './disk/open.ts'
export { Salvage } from './disk/salvage.ts'
export { beginStaging, type Staging } from './disk/staging.ts'
export { type DurableStore as Store, openStore } from './durable-store.ts'
export {
  LostEntryError,
  ReplacedError,
  RewrittenError,
  SnapshotLimitError,
  StoreError,
  type StoreErrorCode,
  unlessLost,
  WriteError,
} from './errors.ts'
export type { ChunkRead } from './format/chunk.ts'
export {
  decodePatch,
  encodePatch,
  type Patch,
  type PatchEntry,
  type ReplacedEntry,
  type SessionUpdate,
  visibleReplaced,
  writeEntry,
  writeEntryFields,
} from './format/patch.ts'
export {
  decodeEntryMetadata,
  decodeSession,
  type Entry,
  encodeSession,
  type Session,
  withAttributes,
} from './format/rows.ts'
export type { Backend, OpenBackend, Pair } from './memory/backend.ts'
export { createStorage } from './memory/backend-storage.ts'
export { createMemoryDisk, type MemoryDisk, openMemoryStore } from './memory/memory-store.ts'
export type { MergeObserver } from './merged/merge-observer.ts'
export { placeOf as redisPlaceOf } from './redis/connection.ts'
export { markRedisDataDamaged, replaceRedisData, wasReplacedInRedis } from './redis/replacement.ts'
export { openRedisStore, redisStorage } from './redis/storage.ts'
export { type OpenStorage, type Storage, type StorageUsage, UNMEASURED } from './storage.ts'
export type {
  IdentityWrite,
  ReadView,
  RecordCounts,
  Restored,
  Usage,
} from './store.ts'
export {
  type Row,
  type RowChange,
  type Snapshot,
  TABLES,
  type Table,
  type TableBytes,
  type Tables,
  textOf,
} from './tables.ts'
export type { ComparisonResult, UnequalRow } from './transfer/compare-rows.ts'
export type { ReceivedFile } from './transfer/file-transfer.ts'
export type { MergedRows } from './transfer/merged-rows.ts'
export { hashState, type StoreSnapshot } from './transfer/snapshot.ts'
export type { LogPlace, LogPosition, LogReading, WriteAheadLog } from './wal/log.ts'
