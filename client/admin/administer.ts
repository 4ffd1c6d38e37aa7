import type { Writable } from 'node:stream'
import { type AccessOptions, credentialsOf, tokenFrom } from '../access.ts'
import { checkServers, invalid, parseAddresses, shownArgument } from '../arguments.ts'
import { type Given, withServers } from '../environment.ts'
import { checkRange } from '../program/scan.ts'
import type { CallOptions } from '../session/call.ts'
import type { ClusterAccess } from './ask.ts'
import { type Backup, backUp, restoreInto } from './backup/backup.ts'
import type { OnEntries } from './backup/restore.ts'
import { cancellable } from './cancellable.ts'
import { type Examination, examine } from './doctor/examine.ts'
import { type HandOff, handOff } from './hand-off.ts'
import { askForLeader } from './leader-client.ts'
import { type MemberList, membersOf } from './member-list.ts'
import type { Wish } from './member-plan.ts'
import { type ChangeMembersOptions, changeMembers, type MembersChange } from './members.ts'
import { type AdminModules, administerModules } from './modules/modules.ts'
import { sendToLeader } from './modules/transports.ts'
import { withPrograms } from './prefix/programs.ts'
import { type PrefixMode, type PrefixRestored, restorePrefixFrom } from './prefix/restore.ts'
import { type Readiness, readyToStop } from './ready-to-stop.ts'
import { type ClusterStatus, statusOf } from './status.ts'
import { type AddedToken, addToken, listTokens, type NewToken, revokeToken, type Token } from './tokens.ts'

/** Which cluster to administer, and how to reach it. */
export interface AdminOptions extends AccessOptions {
  /** `ip`, `host` or `ip:port` (default port 50051) of one or more nodes. The others are learned from them. */
  readonly servers: string | readonly string[]
}

/** Options of `Admin.status`. */
export interface StatusOptions extends CallOptions {
  /** Also compares the data of the nodes, each of which reads all of it. Default false. */
  readonly hash?: boolean | undefined
}

/** Options of `Admin.doctor`. */
export interface DoctorOptions extends CallOptions {
  /** The directory of `client backup --every`, to examine whether the latest backup is too old. */
  readonly backups?: string | undefined
}

/** Options of `Admin.handOff`. */
export interface HandOffOptions extends CallOptions {
  /** The address of the member that should lead. Default: any other one than now. */
  readonly to?: string | undefined
}

/** Options of `Admin.restore`. */
export interface RestoreOptions extends CallOptions {
  readonly onProgress?: OnEntries | undefined
}

/** Options of `Admin.restorePrefix`. */
export interface RestorePrefixOptions extends CallOptions, PrefixMode {
  /** Receives how many keys are compared. */
  readonly onProgress?: ((compared: number) => void) | undefined
}

/** Options of `Admin.backup`. */
export interface BackupOptions extends RestoreOptions {
  /**
   * Also saves from a cluster without a majority: what the most complete node has, which may lack the last writes. Default
   * false.
   */
  readonly survivors?: boolean | undefined
}

/**
 * What operators do with a cluster. Each method connects by itself, so there is nothing to close.
 *
 * Methods throw `DecreeError`: `invalid_argument` for an invalid argument, and if the cluster refuses the request;
 * `unreachable` if there is no leader, such as without a majority; `not_allowed` if the token is not that of an administrator;
 * `timeout`; `cancelled`. `outcome` says whether a change may have been made all the same.
 */
export interface Admin {
  /** Describes the cluster and each node. Nodes that do not respond within `timeoutMs` (default 2,000) are shown as such. */
  status(options?: StatusOptions): Promise<ClusterStatus>
  /** Looks for what is wrong, and says what to do. `timeoutMs` is as for `status`. */
  doctor(options?: DoctorOptions): Promise<Examination>
  /** Transfers the leadership to another member. `timeoutMs` (default 4,000) is how long each node may take to respond. */
  handOff(options?: HandOffOptions): Promise<HandOff>
  /** Whether the cluster goes on if the member at this address stops now. `timeoutMs` is as for `status`. */
  readyToStop(address: string, options?: CallOptions): Promise<Readiness>
  readonly members: AdminMembers
  readonly tokens: AdminTokens
  readonly modules: AdminModules
  /**
   * Saves all entries, as they are at one moment, with the tokens and modules. `to`: the path of a file, which exists only when it
   * is complete; or a stream, which is ended.
   */
  backup(to: string | Writable, options?: BackupOptions): Promise<Backup>
  /**
   * Restores the backup in a file into a cluster without entries. If that was interrupted, the same call continues it; programs
   * cannot run before it is complete. `timeoutMs` (default 30,000) is how long the cluster may have no leader meanwhile.
   */
  restore(file: string, options?: RestoreOptions): Promise<{ readonly entries: number }>
  /**
   * Writes the entries of a backup whose keys start with `prefix` and that the cluster lacks, while others use it. An entry that
   * somebody writes meanwhile is left as it is. Needs only a token that may read and write the prefix. May be interrupted and
   * repeated. `timeoutMs` (default 60,000) applies to each transaction.
   */
  restorePrefix(file: string, prefix: string, options?: RestorePrefixOptions): Promise<PrefixRestored>
}

/** The members of a cluster. Changes resolve when they are complete. The same call again continues to wait for a change. */
export interface AdminMembers {
  list(options?: CallOptions): Promise<MemberList>
  /** Makes a node a member that runs and belongs to no cluster. */
  add(address: string, options?: ChangeMembersOptions): Promise<MembersChange>
  /**
   * Puts the new node at `by` in the place of a member. With the same address, it takes the place of the node that has lost its
   * disk there.
   */
  replace(member: string, by: string, options?: ChangeMembersOptions): Promise<MembersChange>
  /** Removes a member, or cancels its addition. */
  remove(address: string, options?: ChangeMembersOptions): Promise<MembersChange>
}

/** The access tokens of a cluster. `timeoutMs` (default 10,000) is how long to wait for a leader. */
export interface AdminTokens {
  list(options?: CallOptions): Promise<readonly Token[]>
  /** Adds a token, and returns its secret. From the first token on, every request to the cluster needs one. */
  add(token: NewToken, options?: CallOptions): Promise<AddedToken>
  /** Ends the validity of a token, and the connections of its holders. */
  revoke(name: string, options?: CallOptions): Promise<void>
}

/**
 * Administers a cluster. Takes what `connect` takes, also from the environment. Connects to nobody yet. Throws
 * `DecreeError` `invalid_argument` for an invalid option.
 */
export function administer(): Admin
export function administer(options: AdminOptions | AdminOptions['servers'] | Omit<AdminOptions, 'servers'>): Admin
export function administer(...args: readonly Given<AdminOptions>[]): Admin {
  const { servers, tls, token } = withServers<AdminOptions>(args, 'what administer is given')
  const addresses = parseAddresses(checkServers(servers))
  const credentials = credentialsOf({ tls, token: typeof token === 'function' ? undefined : token })
  const call = <T>(given: CallOptions | undefined, act: (access: ClusterAccess) => Promise<T>) =>
    cancellable(given, async (signal) => {
      const present = typeof token === 'function' ? credentialsOf({ tls, token: await tokenFrom(token) }) : credentials
      return act({ servers: addresses, credentials: present, signal })
    })
  const change = (wish: () => Wish, given: ChangeMembersOptions = {}) =>
    call(given, (reach) => changeMembers(reach, wish(), given))
  return {
    status: (given) => call(given, async (reach) => statusOf(await askForLeader(reach, given))),
    doctor: (given) => call(given, (reach) => examine(reach, given)),
    handOff: (given) =>
      call(given, async (reach) => {
        const { to, timeoutMs } = given ?? {}
        const result = await handOff(reach, to === undefined ? undefined : nodeAddress(to), timeoutMs)
        if ('error' in result) throw result.error
        return result
      }),
    readyToStop: (address, given) => call(given, (reach) => readyToStop(reach, nodeAddress(address), given)),
    members: {
      list: (given) => call(given, async (reach) => membersOf(await askForLeader(reach, given))),
      add: (address, given) => change(() => ({ type: 'add', address: nodeAddress(address) }), given),
      replace: (member, by, given) =>
        change(() => ({ type: 'replace', old: nodeAddress(member), address: nodeAddress(by) }), given),
      remove: (address, given) => change(() => ({ type: 'remove', address: nodeAddress(address) }), given),
    },
    tokens: {
      list: (given) => call(given, (reach) => listTokens(reach, given?.timeoutMs)),
      add: (token, given) => call(given, (reach) => addToken(reach, token, given?.timeoutMs)),
      revoke: (name, given) => call(given, (reach) => revokeToken(reach, name, given?.timeoutMs)),
    },
    modules: administerModules((request, given) =>
      call(given, (reach) => sendToLeader(reach, request, given.timeoutMs)),
    ),
    backup: (to, given) => call(given, (reach) => backUp(reach, to, given)),
    restore: (file, given) => call(given, async (reach) => ({ entries: await restoreInto(reach, file, given) })),
    restorePrefix: (file, prefix, given) =>
      call(given, (reach) => {
        checkRange(prefix, {})
        return restorePrefixFrom(file, prefix, given ?? {}, (act) => withPrograms(reach, given?.timeoutMs, act))
      }),
  }
}

/** `host:port` of the node that a caller names. Throws `invalid_argument`. */
export function nodeAddress(text: string): string {
  if (typeof text !== 'string') throw invalid(`the address of a node must be text, not ${shownArgument(text)}`)
  const [address = '', ...more] = parseAddresses([text])
  if (more.length === 0) return address
  throw invalid(`One node is expected, not ${JSON.stringify(text)}.`)
}
