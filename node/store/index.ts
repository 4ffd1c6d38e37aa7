export type { Backend, OpenBackend, Pair } from './backend.ts'
export { createStorage } from './backend-storage.ts'
export type { ComparisonResult, UnequalRow } from './checked/compare-rows.ts'
export { mergeCopies, withoutSlotsUpTo } from './checked/damage.ts'
export type { ChunkRead } from './chunk.ts'
export { type DurableStore as Store, openStore } from './durable-store.ts'
export {
  DamagedRowError,
  ReplacedError,
  RewrittenError,
  StoreError,
  type StoreErrorCode,
  TooManySnapshotsError,
  unlessDamaged,
  WriteError,
} from './errors.ts'
export type { ReceivedFile } from './file-transfer.ts'
export { damageIn, markDamaged, setAside, wasSetAside } from './lmdb/damage.ts'
export type { DataFileEvents, OnCompaction, OnConversion } from './lmdb/progress.ts'
export { Salvage } from './lmdb/salvage.ts'
export { lmdbStorage, openLmdbStore } from './lmdb/store.ts'
export { createMemoryDisk, type MemoryDisk, openMemoryStore } from './memory.ts'
export type { MergeObserver } from './merge-observer.ts'
export type { MergedRows } from './merged-rows.ts'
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
} from './patch.ts'
export { placeOf as redisPlaceOf } from './redis/connection.ts'
export { markRedisDataDamaged, replaceRedisData, wasReplacedInRedis } from './redis/replacement.ts'
export { openRedisStore, redisStorage } from './redis/storage.ts'
export { decodeEntryMetadata, decodeSession, type Entry, encodeSession, type Session, withAttributes } from './rows.ts'
export { hashState, type StoreSnapshot } from './snapshot.ts'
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
export type { LogPlace, LogPosition, LogReading, WriteAheadLog } from './wal/log.ts'
