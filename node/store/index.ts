export type { ComparisonResult, UnequalRow } from './checked/compare-rows.ts'
export { mergeCopies, withoutSlotsUpTo } from './checked/damage.ts'
export { hasData } from './directory/directory.ts'
export { RESERVE_BYTES_MAX, reserveOf } from './directory/space.ts'
export { type DurableStore as Store, openStore } from './durable-store.ts'
export {
  DamagedRowError,
  ReplacedError,
  RewrittenError,
  SnapshotLimitError,
  StoreError,
  type StoreErrorCode,
  unlessDamaged,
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
export type { DataFileEvents, OnCompaction, OnConversion } from './lmdb/progress.ts'
export { damageIn, markDamaged, setAside, wasSetAside } from './lmdb/repair/damage.ts'
export { Salvage } from './lmdb/repair/salvage.ts'
export { BulkLoad } from './lmdb/replace/bulk-load.ts'
export { CarryOver } from './lmdb/replace/carry-over.ts'
export { beginStaging, type Staging } from './lmdb/replace/staging.ts'
export { type LmdbStoreOptions, lmdbStorage, openLmdbStore } from './lmdb/store.ts'
export type { Backend, OpenBackend, Pair } from './memory/backend.ts'
export { createStorage } from './memory/backend-storage.ts'
export { createMemoryDisk, type MemoryDisk, openMemoryStore } from './memory/memory-store.ts'
export type { MergeObserver } from './merged/merge-observer.ts'
export { placeOf as redisPlaceOf } from './redis/connection.ts'
export { markRedisDataDamaged, replaceRedisData, wasReplacedInRedis } from './redis/replacement.ts'
export { openRedisStore, redisStorage } from './redis/storage.ts'
export { sortedDescriptors } from './sorted/storage.ts'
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
export type { ReceivedFile } from './transfer/file-transfer.ts'
export type { MergedRows } from './transfer/merged-rows.ts'
export { hashState, type StoreSnapshot } from './transfer/snapshot.ts'
export type { LogPlace, LogPosition, LogReading, WriteAheadLog } from './wal/log.ts'
