import '../proto/transport/load-grpc.ts'

export {
  type Admin,
  type AdminMembers,
  type AdminOptions,
  type AdminTokens,
  administer,
  type BackupOptions,
  type DoctorOptions,
  type HandOffOptions,
  type RestoreOptions,
  type RestorePrefixOptions,
  type StatusOptions,
} from './admin/administer.ts'
export type { Backup, Restored } from './admin/backup/backup.ts'
export type { RecoveryPoint } from './admin/backup/recovery.ts'
export type { EntriesProgress } from './admin/backup/restore.ts'
export type { Examination } from './admin/doctor/examine.ts'
export type { Finding, FindingCode, Severity } from './admin/doctor/finding.ts'
export type { HandOff } from './admin/hand-off.ts'
export type { Member, MemberList } from './admin/member-list.ts'
export type { ChangeMembersOptions, MembersChange } from './admin/members.ts'
export type { MigrateOptions, Migration } from './admin/migration/migrate.ts'
export type { UnreadableWrite } from './admin/migration/readability.ts'
export type { Deployment, DeployOptions } from './admin/modules/deploy.ts'
export type { IndexOptions, IndexProgress, IndexVerification, StoredIndex } from './admin/modules/indexes.ts'
export type {
  AdminModules,
  DeployedModule,
  DeployedProgram,
  ModuleSummary,
  RemoveModuleOptions,
} from './admin/modules/modules.ts'
export type { Omission } from './admin/modules/omissions.ts'
export type { KeyVerification, Verification, VerifyOptions } from './admin/modules/verify.ts'
export type { PrefixDifferences, PrefixMode, PrefixRestore, PrefixRestored } from './admin/prefix/restore.ts'
export type { Readiness } from './admin/ready-to-stop.ts'
export type { ClusterStatus, NodeStatus } from './admin/status.ts'
export type { AddedToken, NewToken, Token, TokenRights } from './admin/tokens.ts'
