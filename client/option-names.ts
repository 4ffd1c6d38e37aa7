// The options that each method of `Database` accepts. See `checkOptions`.
import { CALL_OPTIONS, type OptionNames } from './arguments.ts'
import type { ReadOptions } from './history/options.ts'
import type { LoadOptions } from './load/options.ts'
import type { DryRunOption } from './program/dry-run.ts'
import type { RunOptions } from './program/program.ts'
import type { CountOptions, ScanOptions, ScanRange } from './program/scan.ts'
import type { ChangeOptions, PutOptions } from './program/ttl.ts'

export const RUN_OPTIONS: OptionNames<RunOptions & DryRunOption> = {
  ...CALL_OPTIONS,
  dryRun: true,
  profile: true,
  reads: true,
  noteWarnings: true,
}
export const READ_OPTIONS: OptionNames<ReadOptions> = { ...CALL_OPTIONS, at: true }
export const PUT_OPTIONS: OptionNames<PutOptions> = { ...CALL_OPTIONS, ttlMs: true, owner: true }
export const CHANGE_OPTIONS: OptionNames<ChangeOptions> = { ...CALL_OPTIONS, ttlMs: true }
export const COUNT_OPTIONS: OptionNames<CountOptions> = { from: true, to: true, after: true, ...READ_OPTIONS }
export const RANGE_OPTIONS: OptionNames<ScanRange> = {
  from: true,
  to: true,
  after: true,
  reverse: true,
  limit: true,
  keysOnly: true,
}
export const SCAN_OPTIONS: OptionNames<ScanOptions> = { ...RANGE_OPTIONS, ...READ_OPTIONS }
export const LOAD_OPTIONS: OptionNames<LoadOptions> = {
  ...CHANGE_OPTIONS,
  onProgress: true,
  onRejected: true,
  progressKey: true,
}
