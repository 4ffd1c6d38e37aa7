import { clientLine, serverLine } from '../command-lines.ts'
import { changeOf, changeText, joiningText, toleranceText } from '../member-list.ts'
import { nodeOf } from '../presence.ts'
import { delayRemark } from '../remarks.ts'
import { durationText, listText } from '../words.ts'
import { addressesOf, membersOf, type Rule, runningMembers } from './view.ts'

/**
 * A membership change is reported as stuck if it has run for at least this long and has stopped making progress.
 * Progress is judged from two status samples, taken one second apart.
 */
const CHANGE_GRACE_MS = 10_000

export const stuckChange: Rule = (view) => {
  const change = changeOf(view.servers)
  if (change === undefined) return []
  const sinceMs = Date.now() - change.timeMs
  const progress = joiningText(view.servers)
  if (sinceMs < CHANGE_GRACE_MS || progress !== joiningText(view.before)) return []
  const { add, remove } = change
  const address = add?.address ?? remove?.address ?? ''
  const members = membersOf(view).map((member) => member.address)
  const isDown = add !== undefined && nodeOf(view.servers, add)?.reached !== true
  const remedyOfAddition = isDown
    ? 'Start the new node again with its original command, including its --data-dir. Or cancel the change:'
    : 'Look for the reason in the log of the new node. To cancel the change:'
  return {
    code: 'change-stuck',
    nodes: [address],
    observed:
      `${changeText(change)}, but the change is not making progress${progress === '' ? '' : ` (${progress})`}. ` +
      `It was requested ${durationText(sinceMs)} ago.`,
    effect:
      'The cluster works with its current members. No other membership change is possible until this one finishes.',
    remedy: add === undefined ? 'Watch it with the same command:' : remedyOfAddition,
    commands: [clientLine(members, `member remove ${address}`)],
  }
}

export const unsuitableSize: Rule = (view) => {
  const members = addressesOf(view)
  const isGood = members.length % 2 === 1 && members.length > 1
  // Do not report the cluster size during a membership change, because the size may be temporary.
  if (isGood || members.length === 0 || changeOf(view.servers) !== undefined) return []
  const isAlone = members.length === 1
  const effectOfEven =
    members.length === 2
      ? 'It stops when one of them fails, just like a single-node cluster.'
      : `It ${toleranceText(members.length / 2 - 1)}, as many as with ${members.length - 1} members.`
  return {
    code: members.length < 3 ? 'no-spare' : 'even-members',
    nodes: members,
    observed: isAlone
      ? `${members[0]} is the only member.`
      : `The cluster has ${members.length} members, an even number.`,
    effect: isAlone ? 'If it fails, the cluster is unavailable. If its disk is lost, all data is lost.' : effectOfEven,
    remedy: isAlone
      ? 'Add two nodes on other machines, one at a time. NEW is the address of the new node; add its --data-dir and TLS options:'
      : 'Add a node on another machine, or remove one. To add one, replace NEW with its address, and add its --data-dir and TLS options:',
    commands: [serverLine('NEW', [...members, 'NEW'], '--join')],
  }
}

/** Reports user-supplied addresses that belong to neither a member nor a joining node. */
export const nonMembers: Rule = (view) => {
  const members = membersOf(view)
  if (members.length === 0) return []
  const addresses = members.map((member) => member.address)
  const joining = changeOf(view.servers)?.add
  const known = [...members, ...(joining === undefined ? [] : [joining])]
  return view.servers.flatMap((server) => {
    const address = server.reached ? server.status.address : server.address
    // A member that has lost its data comes back with a new id. Leave that case to the `missingNodes` rule.
    if (known.some((member) => member.address === address)) return []
    if (server.reached && known.some(({ id }) => id === server.status.id)) return []
    const finding = { code: 'not-a-member', nodes: [address] } as const
    if (!server.reached) {
      return {
        ...finding,
        observed: `${address} is not a member and does not respond: ${server.why}.`,
        effect: 'Clients configured with this address waste time trying it, and need another address that works.',
        remedy: `Remove it from their lists of servers. The members are ${listText(addresses)}.`,
      }
    }
    return {
      ...finding,
      observed: `The node at ${address} is running, but is not a member of the cluster.`,
      effect: 'It stores nothing, and clients that know only this node cannot read or write.',
      remedy: 'Make it a member, or stop it and give clients other addresses. To make it a member:',
      commands: [clientLine(addresses, `member add ${address}`)],
    }
  })
}

/** Reports a member that is delaying tombstone cleanup, for example because it is unreachable. */
export const keptTombstones: Rule = (view) =>
  runningMembers(view).flatMap(({ held }) => {
    const remark = held === undefined ? '' : delayRemark(held, held.delay)
    if (remark === '') return []
    return {
      code: 'tombstones-kept',
      nodes: held?.delay === undefined ? [] : [held.delay.address],
      observed: `${remark}.`,
      effect:
        'Clients are not affected. A tombstone (about 50 bytes) marks a deleted key until all members have seen the deletion.',
      remedy: 'No action is needed if that node returns soon. If it will not return, remove it:',
      commands: [clientLine(addressesOf(view), `member remove ${held?.delay?.address}`)],
    }
  })
