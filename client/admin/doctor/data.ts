import { clientLine, quoteForShell } from '../command-lines.ts'
import { faultRemarks } from '../remarks.ts'
import { countText, durationText } from '../words.ts'
import { addressesOf, type FindingDraft, membersOf, type Rule, runningMembers, type View } from './view.ts'

/** Reports unreadable or divergent data that the nodes detected while comparing their copies. */
export const wrongData: Rule = (view) =>
  runningMembers(view).flatMap((node) =>
    faultRemarks(node).map(({ other, text }) =>
      other === ''
        ? unreadableDataFinding(node.address, text, view)
        : divergentDataFinding([node.address, other], text),
    ),
  )

const REBUILD_STEPS =
  'stop it, delete its data directory, and start it with --join, so that it copies everything from the others'

function unreadableDataFinding(address: string, text: string, view: View): FindingDraft {
  const isAlone = membersOf(view).length === 1
  return {
    code: 'data-damaged',
    nodes: [address],
    observed: `${text}.`,
    effect: 'Programs that need this data fail unless another node can read it.',
    remedy: isAlone
      ? 'Its disk or memory is probably faulty. Save the readable data with `backup --skip-damaged`, and write or delete the damaged keys.'
      : 'Its disk or memory is probably faulty. Start all members, so that the node can fetch a copy, and remove those that cannot return. If no member has one, write or delete the damaged keys.',
  }
}

function divergentDataFinding(nodes: readonly string[], text: string): FindingDraft {
  return {
    code: 'data-differs',
    nodes,
    observed: `${text}.`,
    effect: 'One of the nodes has incorrect data, and programs may read wrong values while it is the leader.',
    remedy:
      'In a cluster of three, the faulty node is the one that appears in two of these findings; otherwise compare what each node ' +
      `returns while it is the leader. Rebuild the faulty node: ${REBUILD_STEPS}. Please report this, because Decree may be the cause.`,
  }
}

/** The maximum acceptable age of the latest backup, in backup intervals. The limit allows for one late backup. */
const INTERVALS_MAX = 2

export const oldBackups: Rule = (view) => {
  const { backups } = view
  if (backups === undefined) return []
  const { directory, latestMs, everyMs, future } = backups
  const ageMs = latestMs === null ? null : Date.now() - latestMs
  if (ageMs !== null && everyMs !== null && ageMs <= INTERVALS_MAX * everyMs) return []
  const made =
    everyMs === null
      ? 'no scheduled backup has been written there'
      : `one should be made every ${durationText(everyMs)}`
  const ignored = future === 0 ? '' : ` This ignores ${countText(future, 'file')} with a date in the future.`
  // Our suggested `backup --every` command uses the default retention (`--keep`), which could delete backups that the
  // operator still wants. So suggest the command only if there are no backups yet.
  const isEmpty = latestMs === null && future === 0
  return {
    code: 'backup-old',
    nodes: [],
    observed:
      ageMs === null
        ? `There is no backup in ${directory}.${ignored}`
        : `The latest backup in ${directory} is ${durationText(ageMs)} old, but ${made}.${ignored}`,
    effect: 'Recent data cannot be restored if it is deleted by mistake or a majority of the disks are lost.',
    remedy: isEmpty
      ? 'Check the output of the service that makes the backups. If there is no such service, create one that runs:'
      : 'Check the output of the service that runs `backup --every`, and start it again with its original options.',
    commands: isEmpty ? [clientLine(addressesOf(view), `backup --every 1h ${quoteForShell(directory)}`)] : [],
  }
}

const CHANGES_LAG_MS_MAX = 60_000

export const oldChanges: Rule = ({ backups }) => {
  const { lagMs = 0, problem } = backups?.changes ?? {}
  if (lagMs <= CHANGES_LAG_MS_MAX && problem === undefined) return []
  return {
    code: 'backup-old',
    nodes: [],
    observed: `The continuous backup in ${backups?.directory} is ${durationText(lagMs)} behind${problem === undefined ? '' : `: ${problem}`}.`,
    effect: 'The changes since then cannot be restored.',
    remedy:
      'Check the output of the service that runs `backup --continuous`, and restart it with its original options.',
  }
}
