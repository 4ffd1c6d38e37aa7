import { type Config, type Core, type Member, type NodeId, withAddress, withChange } from '../core/index.ts'

/** A request to change the membership. It comes from an operator or from the affected node. */
export type MemberRequest = {
  /** The membership version that the operator saw. It keeps a retry from undoing a later change. */
  readonly unchangedSince?: number | undefined
} & RequestedChange

type RequestedChange =
  /** Adds a member. `replaces` is the address of the member being replaced, if any. */
  | { readonly type: 'add'; readonly member: Member; readonly replaces: string | null }
  | { readonly type: 'remove'; readonly address: string }

/** The response to a `MemberRequest`. */
export type MemberResponse =
  /** The requested change is already in effect. */
  | { readonly type: 'done' }
  /**
   * The change was accepted. `config` is the configuration to propose, or null if the change is already in progress.
   */
  | { readonly type: 'accepted'; readonly config: Config | null }
  /** The change was rejected. If `isTemporary` is true, the same request may succeed after a short wait. */
  | { readonly type: 'refused'; readonly why: string; readonly isTemporary: boolean }

/** Decides whether to accept a membership change. Only the leader can accept one. */
export function decideMemberChange(core: Core, request: MemberRequest, nowMs: number): MemberResponse {
  const { phase } = core.state
  if (phase.type !== 'leading' || phase.stage !== 'established') return reject('this node is not the leader yet.', true)
  const config = withoutUnsafeRemoval(core, phase.ruling)
  if (phase.requested !== null) return reject('another change is about to begin.', true)
  const response =
    request.type === 'add' ? decideAdd(config, request, nowMs) : decideRemove(core, config, request.address, nowMs)
  const isStale = config.version > (request.unchangedSince ?? config.version)
  if (!isStale || response.type !== 'accepted' || response.config === null) return response
  return reject('the members have changed in the meantime. Check them, and repeat the command if necessary.')
}

/**
 * Drops a pending removal from `config` if the removal is stuck. It is stuck when the leader cannot reach a majority of
 * the remaining members. Left in place, it could block all other membership changes forever.
 */
function withoutUnsafeRemoval(core: Core, config: Config): Config {
  const { change, members } = config
  if (change === undefined || change.add !== null) return config
  const rest = { ...config, members: members.filter(({ id }) => id !== change.remove) }
  if (core.reachesMajorityOf(rest)) return config
  const { change: _, ...free } = config
  return free
}

function decideAdd(config: Config, request: Extract<MemberRequest, { type: 'add' }>, timeMs: number): MemberResponse {
  const { member, replaces } = request
  const { members, change } = config
  const own = members.find(({ id }) => id === member.id)
  if (own !== undefined && own.address !== member.address) {
    return { type: 'accepted', config: withAddress(config, member.id, member.address) }
  }
  const leaving = members.find(({ id, address }) => address === replaces && id !== member.id)
  if (own !== undefined && leaving === undefined) return { type: 'done' }
  if (change !== undefined) {
    const isSame = change.add?.id === member.id || (own !== undefined && change.remove === leaving?.id)
    if (isSame) return { type: 'accepted', config: null }
    if (change.add?.address !== member.address) return inProgress(config)
    // Same address, new id: the node must have lost its disk while joining. Continue the change with the new id.
    return { type: 'accepted', config: withChange(config, { ...change, add: member }) }
  }
  const occupant = members.find(({ id, address }) => address === member.address && id !== member.id)
  if (occupant !== undefined && occupant !== leaving) {
    const remedy = `If that node has lost its disk, run \`decree-client member replace ${member.address}\`.`
    return reject(`${member.address} is already a member, as node ${occupant.id}. ${remedy}`)
  }
  if (replaces !== null && leaving === undefined) return notAMember(config, replaces)
  const add = own === undefined ? member : null
  return { type: 'accepted', config: withChange(config, { add, remove: leaving?.id ?? null, timeMs }) }
}

function decideRemove(core: Core, config: Config, address: string, nowMs: number): MemberResponse {
  const { members, change } = config
  // If the node to remove is still being added, cancel the addition. If the node was meant to replace another member,
  // that member stays.
  if (change?.add?.address === address) return { type: 'accepted', config: withChange(config, null) }
  const leaving = members.find((member) => member.address === address)
  if (leaving === undefined) {
    return config.removed?.some((removal) => removal.address === address)
      ? { type: 'done' }
      : notAMember(config, address)
  }
  if (change?.remove === leaving.id) return { type: 'accepted', config: null }
  if (change !== undefined) return inProgress(config)
  if (members.length === 1) return reject(`${address} is the only member. Add another one first.`)
  const rest = { ...config, members: members.filter((member) => member !== leaving) }
  if (!core.reachesMajorityOf(rest)) {
    const down = rest.members.filter((member) => !core.reachesMajorityOf({ ...rest, members: [member] }))
    const [are, them] = down.length === 1 ? ['is', 'it'] : ['are', 'them']
    const why = `without ${address}, the cluster would have no majority, because ${formatAddresses(down)} ${are} down.`
    return reject(`${why} Start or replace ${them} first.`)
  }
  return { type: 'accepted', config: withChange(config, { add: null, remove: leaving.id, timeMs: nowMs }) }
}

/** Describes the membership change in progress, for example `127.0.0.4:50051 is being added`. */
export function changeText({ members, change }: Config): string {
  if (change === undefined) return 'no change is in progress'
  const leaving = members.find(({ id }) => id === change.remove)?.address
  if (change.add === null) return `${leaving} is being removed`
  return leaving === undefined
    ? `${change.add.address} is being added`
    : `${change.add.address} is replacing ${leaving}`
}

/** Explains why a removed node must exit and how it can rejoin. */
export function removalText({ members, removed = [] }: Config, id: NodeId): string {
  const removal = removed.find((each) => each.id === id)
  const when = removal === undefined ? '' : ` at ${new Date(removal.timeMs).toISOString()}`
  const others = formatAddresses(members)
  return `this node was removed from the cluster of ${others}${when}. To rejoin, delete its data directory and start it with --join.`
}

function inProgress(config: Config): MemberResponse {
  const added = config.change?.add?.address
  const remedy = added === undefined ? '' : `, or cancel it with \`decree-client member remove ${added}\``
  return reject(`another change is in progress: ${changeText(config)}. Wait until it is done${remedy}.`)
}

function notAMember({ members }: Config, address: string): MemberResponse {
  return reject(`${address} is not a member of this cluster. Its members are ${formatAddresses(members)}.`)
}

function reject(why: string, isTemporary = false): MemberResponse {
  return { type: 'refused', why, isTemporary }
}

function formatAddresses(members: readonly { readonly address: string; readonly id: NodeId }[]): string {
  return members
    .map(({ address }) => address)
    .sort()
    .join(', ')
}
