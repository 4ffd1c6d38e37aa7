/**
 * Explores the state space of the real consensus core exhaustively and breadth-first. There are three nodes, each with
 * a core, a disk and pending writes. The network reorders, loses and duplicates messages without limit. `Bounds` limits
 * the size of the search.
 *
 * Within the bounds, the explorer tries the following events in every possible order:
 * - A message that was sent earlier is delivered. Each message may be delivered any number of times, or never.
 * - A disk completes its next write.
 * - A node crashes and restarts, and any number of its pending writes survive. Downtime needs no separate event,
 *   because it is equivalent to receiving no messages.
 * - An eligible node becomes a candidate.
 * - A leader proposes a decree, merges chosen decrees while idle, or confirms a read. If a membership change is in
 *   progress at the start, the proposed decrees continue that change.
 * - A follower requests the data that it is missing.
 * - A node drops the tombstones of all slots up to its `complete` watermark, even if other nodes still need them.
 *
 * These invariants must hold in every state:
 * - At most one decree is chosen for each slot.
 * - Every chosen decree is stored on a majority of the disks, either as the accepted decree or as merged data.
 * - Only chosen decrees are merged, and each node's watermarks are correct.
 * - A new leader's data reflects every decree chosen before its first slot, including all deletions.
 * - Promises never decrease, and a node sends no message for a ballot until its promise is durable.
 * - A confirmed read sees every write that was acknowledged before the read arrived.
 * - No member is notified of its removal while it may still be needed.
 *
 * Not covered:
 * - The passage of time. Elections happen at any time and without pre-votes, as after a handoff. Leaders do not resend
 *   messages (the original can always still arrive), do not rotate, and step down only to become candidates again. An
 *   unresponsive snapshot source is never replaced. Streams do not break. A snapshot chunk is read as soon as it is
 *   requested. No node drops tombstones while it has pending writes.
 * - Multiple membership changes, the request that starts a change, and damaged disks. All nodes are alive during a
 *   change, so a replacement always adds the new member before it removes the old one.
 * - More nodes, ballots and slots than the bounds allow.
 *
 * To keep the search small, the explorer treats equivalent states as one. It uses four reductions, and `--audit` checks
 * the first two:
 * - `texts.ts` ignores irrelevant details of a node's state.
 * - `obsolete.ts` drops obsolete messages.
 * - `world.ts` lets a node respond to a message immediately if doing so leaves the node's state unchanged.
 * - `symmetry.ts` treats node names as interchangeable.
 */
import { Command, InvalidArgumentError } from 'commander'
import { RULES } from '../../node/core/rules.ts'
import { number, wholeNumber } from '../harness/option-values.ts'
import { Audit } from './audit.ts'
import { type Bounds, DEFAULT_BOUNDS } from './bounds.ts'
import { Explorer, type Report } from './explorer.ts'
import { MUTANT_STUDIES, STUDIES, type Study } from './studies.ts'
import { replay } from './trace.ts'

const count = wholeNumber(0, 999_999_999)
/**
 * Parses a search limit such as `--crashes`. The maximum is low because `spent.ts` packs each count into a few bits.
 */
const smallCount = wholeNumber(0, 31)
const collectCount = wholeNumber(0, 15)

const PROGRESS_MS = 5_000

interface Options extends Partial<Bounds> {
  readonly mutants?: boolean
  readonly audit?: boolean
}

const command = new Command('explore')
  .description('Explores every state that three real consensus cores can reach within the given bounds.')
  .option('--ballots <n>', 'total number of candidacies', smallCount)
  .option('--proposers <n>', 'number of nodes that may become candidates, up to 3', smallCount)
  .option('--slots <n>', 'highest slot for which a decree is proposed', smallCount)
  .option('--crashes <n>', 'total number of crashes, each followed by a restart', smallCount)
  .option('--reads <n>', 'total number of confirmed reads', smallCount)
  .option('--syncs <n>', 'total number of catch-up requests from lagging followers', smallCount)
  .option('--collects <n>', 'total number of tombstone collections; if above 0, decrees delete keys', collectCount)
  .option('--questions <n>', 'number of catch-up requests that a new leader may send between crashes', count)
  .option('--ring <n>', 'number of chosen decrees that a node keeps for its peers', count)
  .option('--votes-to-all', 'broadcast votes to all members')
  .option('--members <names>', 'the initial members, such as AB; ABC by default', members)
  .option('--change <change>', 'the membership change in progress, such as +C, -A or +C-A', change)
  .option('--depth-max <n>', 'maximum number of steps from the initial state', count)
  .option('--states-max <n>', 'maximum number of states', count)
  .option('--minutes <n>', 'total time limit; 1 by default', number(0.001, 10_000))
  .option('--mutants', 'explore deliberately broken cores instead, and fail if any goes undetected')
  .option('--audit', 'also check the assumptions that the explorer relies on')
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .addHelpText('after', '\nIf you specify no bounds, the explorer runs a standard list of searches.')

const given = command.parse().opts<Options>()
process.exitCode = given.mutants === true ? exploreMutants() : exploreAll()

function members(text: string): string {
  if (!/^(A|B|C|AB|AC|BC|ABC)$/.test(text)) throw new InvalidArgumentError('Expected a subset of ABC.')
  return text
}

function change(text: string): string {
  if (!/^(\+[ABC])?(-[ABC])?$/.test(text)) throw new InvalidArgumentError('Expected a change like +C, -A or +C-A.')
  return text
}

function exploreAll(): number {
  const { mutants: _, audit: __, minutes = DEFAULT_BOUNDS.minutes, ...own } = given
  const studies: readonly Study[] =
    Object.keys(own).length === 0
      ? STUDIES
      : [{ name: 'custom search', bounds: { ...DEFAULT_BOUNDS, ...own }, rules: RULES }]
  const deadline = performance.now() + minutes * 60_000
  for (const study of studies) {
    const bounds = { ...study.bounds, minutes: Math.max(0, (deadline - performance.now()) / 60_000) }
    printLine(`${study.name}: ${boundsText(bounds)}`)
    const explorer = new Explorer(bounds, study.rules)
    const audit = given.audit === true ? new Audit(explorer.worlds) : null
    const report = explorer.run(progress())
    printLine(`  ${reportText(report)}`)
    if (report.violation !== null) {
      const { lines, violation } = replay(explorer.worlds, report.violation.actions, bounds, study.rules)
      printLine(`  VIOLATION: ${report.violation.what}. Shortest trace:`)
      for (const line of lines) printLine(`  ${line}`)
      printLine(
        violation === null ? '  A direct replay does not reproduce it, so the explorer has a bug.' : `  ${violation}`,
      )
      return 1
    }
    printLine(`  messages: ${messageCountsText(explorer)}`)
    if (audit !== null) {
      const { twins, steps, deadMessages } = audit.finish()
      printLine(
        `  audit: ${formatCount(twins)} equivalent nodes behaved identically in ${formatCount(steps)} steps; ${formatCount(deadMessages)} dropped messages stayed obsolete`,
      )
    }
  }
  return 0
}

function exploreMutants(): number {
  let survivors = 0
  for (const { name, bounds, rules } of MUTANT_STUDIES) {
    const explorer = new Explorer({ ...bounds, minutes: given.minutes ?? bounds.minutes }, rules)
    const { violation, states, depth, seconds, end } = explorer.run()
    if (violation === null) survivors += 1
    const found =
      violation === null ? `NOT FOUND (${end})` : `${violation.what}, ${violation.actions.length} actions deep`
    printLine(`${name}: ${found}; ${formatCount(states)} states, depth ${depth}, ${seconds.toFixed(1)} s`)
  }
  return survivors === 0 ? 0 : 1
}

function progress(): (report: Report) => void {
  let last = performance.now()
  return (report) => {
    if (!process.stderr.isTTY || performance.now() - last < PROGRESS_MS) return
    last = performance.now()
    process.stderr.write(`  ... ${formatCount(report.states)} states, depth ${report.depth}\n`)
  }
}

function boundsText(bounds: Bounds): string {
  const { ballots, proposers, slots, crashes, reads, syncs, collects, questions, ring, votesToAll } = bounds
  const membership = bounds.change === '' ? '' : `members ${bounds.members} ${bounds.change}; `
  return `${membership}${votesToAll ? 'votes to all; ' : ''}ballots ${ballots}; proposers ${proposers}; slots ${slots}; crashes ${crashes}; reads ${reads}; syncs ${syncs}; collects ${collects}; questions ${questions}; ring ${ring}`
}

function reportText(report: Report): string {
  const { end, states, steps, depth, frontier, seconds, nodeStates, histories } = report
  const how =
    end === 'exhausted' || end === 'violation'
      ? end
      : `bound reached (${end}), ${formatCount(frontier)} states unexplored`
  const overlooked = (states ** 2 / 2 ** 65).toExponential(0)
  return `${how}: ${formatCount(states)} states, ${formatCount(steps)} steps, depth ${depth}; ${formatCount(nodeStates)} node states, ${formatCount(histories)} vote histories; ${seconds.toFixed(1)} s, ${formatCount(Math.round(states / seconds))} states/s; probability that a hash collision hid a state: ${overlooked}`
}

function messageCountsText({ worlds: { messages } }: Explorer): string {
  const counts = new Map<string, number>()
  for (let number = 0; number < messages.size; number += 1) {
    const { type } = messages.at(number).body
    counts.set(type, (counts.get(type) ?? 0) + 1)
  }
  return [...counts].map(([type, times]) => `${type} ${times}`).join(', ')
}

function formatCount(number: number): string {
  return number.toLocaleString('en')
}

function printLine(line: string): void {
  process.stdout.write(`${line}\n`)
}
