// The part of the executor that does not depend on consensus. The PostgreSQL engine imports only this file.
export { loadTimeZones } from '../../lang/index.ts'
export type { AdminRequest } from './admin/administer.ts'
export { manageModules, sessionOfChange } from './admin/manage-modules.ts'
export { changeTokens } from './admin/manage-tokens.ts'
export {
  checkNotRestoring,
  RESTORED_ACCESS_KEY,
  type RestoreChunk,
  restoreChunk,
  undoRestore,
} from './admin/restore.ts'
export { type Leader, overloadedFailure, PARSER_EXITED } from './admission/rejections.ts'
export { execute } from './execute-request.ts'
export { idleTimeoutMs } from './expiry/session-expiry.ts'
export type { ExecutionContext, LaggingMember, LoadObserver } from './host.ts'
export { IndexWrites } from './indexes/index-writes.ts'
export { LeaderState } from './leader-state.ts'
export { auditUnknownOutcome } from './monitoring/audit.ts'
export type { LogFailure } from './monitoring/program-failures.ts'
export { ProgramMonitor } from './monitoring/program-monitor.ts'
export { ZoneRules } from './monitoring/zone-rules.ts'
export type { AuditedWrite } from './options.ts'
export { DEFAULT_EXECUTOR_OPTIONS, type ExecutorOptions } from './options.ts'
export type { HeldResponse, Layers } from './pending/layers.ts'
export { entryBytes } from './pending/patch-size.ts'
export { Preparation } from './preparation.ts'
export { Compiler, type Programs } from './programs/compiler.ts'
export type { RedactedFailure } from './programs/redaction.ts'
export { requestBytes } from './programs/run-program.ts'
export { NotParsed, StoredPrograms } from './programs/stored-programs.ts'
export { WarmPrograms } from './programs/warm-programs.ts'
export { failed, RETRY_RESPONSE, type Request, type Respond, type Response, type TokenRequest } from './requests.ts'
export { QueueCapacity } from './scheduling/queue-capacity.ts'
export { Rest } from './scheduling/rest.ts'
export { isRead, type Work, WorkQueue } from './scheduling/work-queue.ts'
export { isRestoreInProgress, latestRestore } from './sessions/restore-progress.ts'
export { sessionOfClaim, withScopedSession } from './sessions/scoped-session.ts'
export { lookUp } from './sessions/session-records.ts'
