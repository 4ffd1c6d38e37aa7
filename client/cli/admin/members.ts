import { fetchClusterStatus } from '../../admin/fetch-status.ts'
import { type MemberList, membersOf } from '../../admin/member-list.ts'
import type { RequestedChange } from '../../admin/member-plan.ts'
import { changeMembers } from '../../admin/members.ts'
import { DecreeError } from '../../errors.ts'
import { type CommandResult, confirm, createProgress, NO_PROGRESS, runAndReport } from '../command-result.ts'
import {
  addressOf,
  clusterOf,
  type Define,
  explicitTimeoutOf,
  type SharedOptions,
  type Streams,
  timeoutOf,
} from '../shared-options.ts'
import { table } from '../table.ts'

interface RemoveCommandOptions extends SharedOptions {
  readonly yes?: boolean
}

export function addMemberCommands(define: Define, streams: Streams): void {
  define('list', 'shows the members, their state, and how many can fail', async (given) => {
    const members = membersOf(await fetchClusterStatus(clusterOf(given), { timeoutMs: timeoutOf(given) }))
    streams.stdout.write(`${given.json ? JSON.stringify(members) : memberTable(members)}\n`)
    return members.healthy ? 0 : 1
  })
  define('add <address>', 'adds a running node that does not belong to a cluster yet', (given, [address = '']) =>
    change(given, { type: 'add', address: addressOf(address, 'member add') }, streams),
  )
  define<RemoveCommandOptions>(
    'remove <address>',
    'removes a member, or cancels its addition',
    (given, [address = '']) => change(given, { type: 'remove', address: addressOf(address, 'member remove') }, streams),
  ).option('--yes', 'proceed even if the cluster would tolerate no further failure')
  define(
    'replace <old> [new]',
    'replaces a member with a new node; NEW defaults to the empty node at the same address',
    (given, [old = '', by = old]) => {
      const [from, address] = [old, by].map((each) => addressOf(each, 'member replace')) as [string, string]
      return change(given, { type: 'replace', old: from, address }, streams)
    },
  )
}

function memberTable({ members, summary }: MemberList): string {
  const rows = members.map(({ address, id, state, detail, version }) => ({
    mark: state === 'leader' ? '*' : '',
    cells: [address, id, detail === null ? state : `${state}: ${detail}`, version ?? ''],
  }))
  return [...table(['address', 'id', 'state', 'version'], rows), summary].join('\n')
}

function change(given: RemoveCommandOptions, request: RequestedChange, streams: Streams): Promise<number> {
  const { json = false, yes = false } = given
  // Membership changes are slow, so report progress even when standard error is a file.
  const progress = json ? NO_PROGRESS : createProgress(streams.stderr)
  let latest = ''
  const act = async (): Promise<CommandResult> => {
    try {
      const { summary, members, tolerates } = await changeMembers(clusterOf(given), request, {
        timeoutMs: explicitTimeoutOf(given),
        onProgress: (text) => {
          latest = text
          progress.show(text)
        },
        confirm: (warning) => yes || confirm(warning, 'remove it', json, streams),
      })
      return { text: summary, fields: { why: null, members, tolerates } }
    } catch (error) {
      if (!(error instanceof DecreeError && error.code === 'timeout')) throw error
      const cancel =
        request.type === 'remove' ? '' : `, or cancel it with \`decree-client member remove ${request.address}\``
      throw new DecreeError('timeout', `${error.message}. Repeat the command to watch it${cancel}.`)
    } finally {
      progress.clear()
    }
  }
  return runAndReport(given, streams, act, ({ code, message }) =>
    JSON.stringify(code === 'timeout' ? { status: 'waiting', why: latest } : { status: 'refused', why: message }),
  )
}
