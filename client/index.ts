/** The Decree client library. */

import '../proto/transport/load-grpc.ts'

export type { Profile } from '../lang/runtime/profiler.ts'
export type { TlsOptions } from '../proto/transport/tls/credentials.ts'
export type { TokenSource } from './access.ts'
export type { Change, ChangeOf } from './change/queue.ts'
export type { InvalidOption } from './collection/codec.ts'
export type { Collection } from './collection/collection.ts'
export type { TransactionCollection } from './collection/in-transaction.ts'
export type { Schema } from './collection/schema.ts'
export { type ConnectOptions, connect } from './connect.ts'
export type { Database } from './database.ts'
export {
  DecreeError,
  type ErrorCode,
  type LogLine,
  type Note,
  type Outcome,
  type PartialChange,
  type Position,
} from './errors.ts'
export type { ReadOptions } from './history/options.ts'
export { type GeneratedKey, type KeyPart, key, keyPrefix, parseKey, type TypedPrefix } from './key.ts'
export type { LoadEntries, LoadEntry, LoadOptions, LoadProgress } from './load/options.ts'
export type { Leader, LeaderOptions } from './lock/election.ts'
export type { Lock } from './lock/lock.ts'
export type { LockOptions } from './lock/options.ts'
export type { DryRunEntry, DryRunOption, DryRunResult, DryRunWrite } from './program/dry-run.ts'
export { readModule } from './program/module-files.ts'
export type { ModuleOptions, ModuleProgram } from './program/named.ts'
export type { NoteWarningsOption } from './program/note-warnings.ts'
export { type Parameters, type Program, program, type RunOptions } from './program/program.ts'
export type { CallResult, Ended, Result } from './program/result.ts'
export type {
  CountOptions,
  KeysOptions,
  KeysRange,
  ScanEntry,
  ScanKey,
  ScanOptions,
  ScanRange,
} from './program/scan.ts'
export {
  type CostEstimate,
  type CostReason,
  type Explanation,
  explain,
  format,
  type KeySet,
  type KeySets,
  type Measure,
} from './program/tools.ts'
export type { ChangeOptions, PutOptions, TtlOption } from './program/ttl.ts'
export type { CallOptions } from './session/call.ts'
export type { ServerEvent } from './session/server-listener.ts'
export type { Transaction } from './transaction/attempt.ts'
export { type Float, float, type Input, type Storable, type Value } from './value.ts'
export type { LiveResult } from './watch/live.ts'
export type { LiveOptions } from './watch/live-query.ts'
export { type LiveResponseOptions, liveResponse } from './watch/live-response.ts'
export type { WatchBatch, WatchChange, WatchOptions } from './watch/options.ts'
