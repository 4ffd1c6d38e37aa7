import type { Writable } from 'node:stream'
import { type AccessOptions, credentialsOf, tokenFrom } from '../access.ts'
import {
  CALL_OPTIONS,
  checkOptions,
  checkServers,
  describeArgument,
  invalid,
  type OptionNames,
  parseAddresses,
} from '../arguments.ts'
import { type ConnectArgument, withServers } from '../environment.ts'
import { checkRange } from '../program/scan.ts'
import type { CallOptions } from '../session/call.ts'
import type { WithSession } from './background.ts'
import { type Backup, backUp, type Restored, restoreInto } from './backup/backup.ts'
import type { RecoveryPoint } from './backup/recovery.ts'
import type { OnEntries } from './backup/restore.ts'
import type { TokenChoice } from './backup/revoked-tokens.ts'
import { cancellable } from './cancellable.ts'
import { withCluster } from './diagnosis.ts'
import { type Examination, examine } from './doctor/examine.ts'
import type { ClusterAccess } from './fetch-status.ts'
import { type HandOff, handOff } from './hand-off.ts'
import { fetchStatusAwaitingLeader } from './leader-client.ts'
import { type MemberList, membersOf } from './member-list.ts'
import type { RequestedChange } from './member-plan.ts'
import { type ChangeMembersOptions, changeMembers, type MembersChange } from './members.ts'
import { createMigrator, type Migrator } from './migration/migrate.ts'
import { type AdminModules, administerModules } from './modules/modules.ts'
import { sendToLeader } from './modules/transports.ts'
import { trackRestore } from './partial-change.ts'
import { withBulkRunner } from './prefix/programs.ts'
import { type PrefixMode, type PrefixRestored, restorePrefixFrom } from './prefix/restore.ts'
import { type Readiness, readyToStop } from './ready-to-stop.ts'
import { type ClusterStatus, statusOf } from './status.ts'
import {
  type AddedToken,
  addToken,
  listTokens,
  type NewToken,
  revokeToken,
  setTokenValidity,
  type Token,
  type TokenRights,
  updateToken,
  type Validity,
} from './tokens.ts'

/** Which cluster to administer, and how to reach it. */
export interface AdminOptions extends AccessOptions {
  /**
   * The addresses of one or more nodes, as `ip`, `host` or `ip:port`. The default port is 50051. The client discovers
   * the other nodes automatically.
   */
  readonly servers: string | readonly string[]
}

/** Options of `Admin.status`. */
export interface StatusOptions extends CallOptions {
  /** Also compares the nodes' data, which requires each node to read all of its data. Default false. */
  readonly hash?: boolean | undefined
}

/** Options of `Admin.doctor`. */
export interface DoctorOptions extends CallOptions {
  /** The directory that `client backup --every` writes to. Used to check whether the latest backup is too old. */
  readonly backups?: string | undefined
}

/** Options of `Admin.handOff`. */
export interface HandOffOptions extends CallOptions {
  /** The address of the member that should become leader. Default: any member other than the current leader. */
  readonly to?: string | undefined
}

/** Options of `Admin.restore`. */
export interface RestoreOptions extends CallOptions, RecoveryPoint, TokenChoice {
  readonly onProgress?: OnEntries | undefined
}

/** Options of `Admin.restorePrefix`. */
export interface RestorePrefixOptions extends CallOptions, PrefixMode, RecoveryPoint {
  /** Called with the number of keys compared so far. */
  readonly onProgress?: ((compared: number) => void) | undefined
}

/** Options of `Admin.backup`. */
export interface BackupOptions extends Omit<RestoreOptions, keyof RecoveryPoint | keyof TokenChoice> {
  /**
   * Allows backing up a cluster that has no majority. The backup comes from the most up-to-date node and may be missing
   * the latest writes. Default false.
   */
  readonly survivors?: boolean | undefined
  /** If no node can read all entries, omits the damaged ones and lists them in `Backup.damage`. Default false. */
  readonly skipDamaged?: boolean | undefined
}

/**
 * Administrative operations on a cluster. Each method manages its own connections, so there is nothing to close.
 *
 * Methods throw `DecreeError` with one of these codes:
 * - `invalid_argument`: an argument is invalid, or the cluster rejected the request.
 * - `unreachable`: there is no leader, for example because there is no majority.
 * - `not_allowed`: the token is not an administrator token.
 * - `timeout` or `cancelled`.
 *
 * The error's `outcome` indicates whether the change may have been applied anyway.
 */
export interface Admin extends Migrator {
  /**
   * Describes the cluster and each node. Nodes that do not respond within `timeoutMs` (default 2,000) are reported as
   * unreachable.
   */
  status(options?: StatusOptions): Promise<ClusterStatus>
  /** Diagnoses problems and suggests remedies. `timeoutMs` works as in `status`. */
  doctor(options?: DoctorOptions): Promise<Examination>
  /** Transfers leadership to another member. `timeoutMs` (default 4,000) is how long each node may take to respond. */
  handOff(options?: HandOffOptions): Promise<HandOff>
  /**
   * Checks whether the cluster would stay available if the member at this address stopped now. `timeoutMs` works as in
   * `status`.
   */
  readyToStop(address: string, options?: CallOptions): Promise<Readiness>
  readonly members: AdminMembers
  readonly tokens: AdminTokens
  readonly modules: AdminModules
  /**
   * Saves a point-in-time snapshot of all entries, tokens and modules. If `to` is a file path, the file appears only
   * once the backup is complete. If `to` is a stream, it is ended after the backup is written.
   */
  backup(to: string | Writable, options?: BackupOptions): Promise<Backup>
  /**
   * Restores a backup file into an empty cluster. The cluster runs no programs until the restore is complete. The call
   * fails if the cluster has no leader for `timeoutMs` (default 30,000). To resume an interrupted restore, repeat the
   * call.
   */
  restore(file: string, options?: RestoreOptions): Promise<Restored>
  /**
   * Restores missing entries under `prefix` from a backup file. The cluster can stay in use, and the restore does not
   * overwrite concurrent writes. The token needs only read and write access to the prefix. Safe to interrupt and
   * repeat. `timeoutMs` (default 60,000) applies to each transaction.
   */
  restorePrefix(file: string, prefix: string, options?: RestorePrefixOptions): Promise<PrefixRestored>
}

/**
 * Manages cluster membership. Each call resolves once the requested change is complete. If a call is interrupted,
 * repeat it to resume waiting for the same change.
 */
export interface AdminMembers {
  list(options?: CallOptions): Promise<MemberList>
  /** Adds a node as a member. The node must be running and must not belong to a cluster. */
  add(address: string, options?: ChangeMembersOptions): Promise<MembersChange>
  /**
   * Replaces `member` with a new node. `by` is the new node's address. Pass the same address twice to replace a node
   * that has lost its disk.
   */
  replace(member: string, by: string, options?: ChangeMembersOptions): Promise<MembersChange>
  /** Removes a member. If the node is still joining, cancels the join. */
  remove(address: string, options?: ChangeMembersOptions): Promise<MembersChange>
}

/** The access tokens of a cluster. `timeoutMs` (default 10,000) is how long to wait for a leader. */
export interface AdminTokens {
  list(options?: CallOptions): Promise<readonly Token[]>
  /**
   * Adds a token and returns its secret. Once the first token is added, every request to the cluster requires a token.
   */
  add(token: NewToken, options?: CallOptions): Promise<AddedToken>
  /** Replaces all rights of a token. Its secret and expiry time stay the same. */
  update(name: string, rights: TokenRights, options?: CallOptions): Promise<Pick<AddedToken, 'unmatchedGrants'>>
  /** Makes the cluster reject a token until it is resumed, and closes the connections that use only this token. */
  suspend(name: string, options?: CallOptions): Promise<void>
  resume(name: string, options?: CallOptions): Promise<void>
  /** Postpones a token's expiry, even if it has expired, or removes the expiry if `expires` is null. */
  extend(name: string, expires: Date | null, options?: CallOptions): Promise<void>
  /** Revokes a token and closes the connections that use it. */
  revoke(name: string, options?: CallOptions): Promise<void>
}

/**
 * Returns an admin client for a cluster, without connecting yet. Accepts the same arguments and environment variables
 * as `connect`. If an option is invalid, throws a `DecreeError` with the code `invalid_argument`.
 */
export function administer(): Admin
export function administer(options: AdminOptions | AdminOptions['servers'] | Omit<AdminOptions, 'servers'>): Admin
export function administer(...args: readonly ConnectArgument<AdminOptions>[]): Admin {
  const options = withServers<AdminOptions>(args, 'the argument of administer')
  checkOptions(options, { servers: true, tls: true, token: true })
  const { servers, tls, token } = options
  const addresses = parseAddresses(checkServers(servers))
  const credentials = credentialsOf({ tls, token: typeof token === 'function' ? undefined : token })
  const run = <T>(given: CallOptions | undefined, act: (access: ClusterAccess) => Promise<T>) =>
    cancellable(given, async (signal) => {
      const present = typeof token === 'function' ? credentialsOf({ tls, token: await tokenFrom(token) }) : credentials
      return act({ servers: addresses, credentials: present, signal })
    })
  /** `more` names the method's options besides `timeoutMs` and `signal`. */
  const call = async <T, Options extends CallOptions>(
    given: Options | undefined,
    more: OptionNames<Omit<NoInfer<Options>, keyof CallOptions>>,
    act: (access: ClusterAccess) => Promise<T>,
  ) => {
    checkOptions<object>(given, { ...more, ...CALL_OPTIONS })
    return run(given, act)
  }
  const withSession: WithSession = (given, act) => run(given, (reach) => withCluster(reach, given.timeoutMs, act))
  const change = (requestedChange: () => RequestedChange, given: ChangeMembersOptions = {}) =>
    call(given, { onProgress: true, confirm: true }, (reach) => changeMembers(reach, requestedChange(), given))
  const setValidity = (name: string, validity: Validity, given?: CallOptions) =>
    call(given, {}, (reach) => setTokenValidity(reach, name, validity, given?.timeoutMs))
  const modules = administerModules(
    (request, given) => run(given, (reach) => sendToLeader(reach, request, given.timeoutMs)),
    withSession,
  )
  return {
    status: (given) =>
      call(given, { hash: true }, async (reach) => statusOf(await fetchStatusAwaitingLeader(reach, given))),
    doctor: (given) => call(given, { backups: true }, (reach) => examine(reach, given)),
    handOff: (given) =>
      call(given, { to: true }, async (reach) => {
        const { to, timeoutMs } = given ?? {}
        const result = await handOff(reach, to === undefined ? undefined : nodeAddress(to), timeoutMs)
        if ('error' in result) throw result.error
        return result
      }),
    readyToStop: (address, given) => call(given, {}, (reach) => readyToStop(reach, nodeAddress(address), given)),
    members: {
      list: (given) => call(given, {}, async (reach) => membersOf(await fetchStatusAwaitingLeader(reach, given))),
      add: (address, given) => change(() => ({ type: 'add', address: nodeAddress(address) }), given),
      replace: (member, by, given) =>
        change(() => ({ type: 'replace', old: nodeAddress(member), address: nodeAddress(by) }), given),
      remove: (address, given) => change(() => ({ type: 'remove', address: nodeAddress(address) }), given),
    },
    tokens: {
      list: (given) => call(given, {}, (reach) => listTokens(reach, given?.timeoutMs)),
      add: (token, given) => call(given, {}, (reach) => addToken(reach, token, given?.timeoutMs)),
      update: (name, rights, given) => call(given, {}, (reach) => updateToken(reach, name, rights, given?.timeoutMs)),
      suspend: (name, given) => setValidity(name, { suspended: true }, given),
      resume: (name, given) => setValidity(name, { suspended: false }, given),
      extend: (name, expires, given) => setValidity(name, { expires }, given),
      revoke: (name, given) => call(given, {}, (reach) => revokeToken(reach, name, given?.timeoutMs)),
    },
    modules,
    migrate: createMigrator(withSession, modules),
    backup: (to, given) =>
      call(given, { onProgress: true, survivors: true, skipDamaged: true }, (reach) => backUp(reach, to, given)),
    restore: (file, given) =>
      trackRestore('restored', given?.onProgress, (onProgress) =>
        call(given, { ...RESTORE_OPTIONS, keepAdmin: true }, (reach) =>
          restoreInto(reach, file, { ...given, onProgress }),
        ),
      ),
    restorePrefix: (file, prefix, given) =>
      call(given, { ...RESTORE_OPTIONS, check: true, exact: true }, (reach) => {
        checkRange(prefix, {})
        return restorePrefixFrom(file, prefix, given ?? {}, (act) => withBulkRunner(reach, given?.timeoutMs, act))
      }),
  }
}

const RESTORE_OPTIONS = { at: true, confirm: true, onPassedOver: true, onProgress: true } as const

/** Normalizes a node address to `host:port`. Throws `invalid_argument` unless `text` is a single valid address. */
export function nodeAddress(text: string): string {
  if (typeof text !== 'string') throw invalid(`a node address must be a string, not ${describeArgument(text)}`)
  const [address = '', ...more] = parseAddresses([text])
  if (more.length === 0) return address
  throw invalid(`expected a single node address, not ${JSON.stringify(text)}.`)
}
