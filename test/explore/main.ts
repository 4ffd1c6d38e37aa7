/**
 * Explores the states of the real core exhaustively and breadth-first. There are three nodes, each with a core, a disk
 * and pending writes, and a network that reorders, loses and duplicates messages without limit. `Bounds` describes the
 * bounds.
 *
 * Within the bounds, everything happens in every possible order. Any message ever sent arrives, repeatedly or never.
 * Any disk completes its next write. Any node crashes, with any number of its pending writes surviving, and restarts.
 * (Being down for a while is the same as receiving no messages.) Any node that may become a candidate does so. Leaders
 * propose, merge when idle, and confirm reads. Followers ask for what they lack. Any node drops the tombstones of all
 * slots up to its `complete`, regardless of the other nodes. If a change of members is in progress at the start, leaders
 * continue it with the decrees that they propose.
 *
 * In every state these invariants must hold: each slot has one decree; a chosen decree is merged or accepted on a
 * majority of the disks; only chosen decrees are merged; marks are correct; the winner of a ballot has everything
 * chosen below its first slot, and no key that was deleted there; promises never decrease, and no message for a ballot
 * leaves a node before its promise is durable; a confirmed read sees everything that was answered before it arrived;
 * no member is told that it has been removed while it may still be needed.
 *
 * Not covered:
 * - The passing of time. Elections happen at any time and without pre-votes, as if a leader had handed over. Leaders do
 *   not resend messages (none is lost forever), do not rotate, and step down only to become candidates again. A silent
 *   source of a snapshot is not replaced by another one. Streams do not break. A piece of a snapshot is read when it is
 *   requested. No node drops tombstones while it waits for its disk.
 * - More than one change of members, how it is requested, and damaged disks. All nodes are alive when a change is made,
 *   so in a replacement the new member always comes first.
 * - More nodes, ballots and slots than the bounds allow.
 *
 * States that behave in the same way are treated as one. See `texts.ts` (omitted details of nodes), `over.ts` (obsolete
 * messages), `world.ts` (responses that do not change the responder are sent at once) and `symmetry.ts` (names of
 * nodes). `--audit` checks the first two.
 */
import { Command, InvalidArgumentError } from 'commander'
import { RULES } from '../../node/core/rules.ts'
import { number, wholeNumber } from '../harness/option-values.ts'
import { Audit } from './audit.ts'
import { type Bounds, DEFAULT_BOUNDS } from './bounds.ts'
import { Explorer, type Report } from './explorer.ts'
import { MUTANT_STUDIES, STUDIES, type Study } from './studies.ts'
import { retrace } from './trace.ts'

const count = wholeNumber(0, 999_999_999)
/** Parsers for the bounds that are packed into a few bits. See `spent.ts`. */
const few = wholeNumber(0, 31)
const fewCollects = wholeNumber(0, 15)

const PROGRESS_MS = 5_000

interface Given extends Partial<Bounds> {
  readonly mutants?: boolean
  readonly audit?: boolean
}

const command = new Command('explore')
  .description('Looks at every state that three real cores can come to, within bounds.')
  .option('--ballots <n>', 'candidacies in all', few)
  .option('--proposers <n>', 'nodes that may stand, up to 3', few)
  .option('--slots <n>', 'decrees proposed', few)
  .option('--crashes <n>', 'crashes, each with a restart, in all', few)
  .option('--reads <n>', 'confirmed reads in all', few)
  .option('--syncs <n>', 'questions of followers that are behind, in all', few)
  .option('--collects <n>', 'how often nodes drop tombstones, in all; decrees then also delete', fewCollects)
  .option('--questions <n>', 'questions of a candidate that completes itself, in one life', count)
  .option('--ring <n>', 'chosen decrees that a node keeps for others', count)
  .option('--votes-to-all', 'leaders have votes sent to all members')
  .option('--members <names>', 'the members at the start, such as AB; ABC by default', members)
  .option('--change <change>', 'the change of members in progress, such as +C, -A or +C-A', change)
  .option('--depth-max <n>', 'steps from the start', count)
  .option('--states-max <n>', 'states', count)
  .option('--minutes <n>', 'time for everything; 1 by default', number(0.001, 10_000))
  .option('--mutants', 'explore broken cores instead, and fail when nothing is found')
  .option('--audit', 'try also what the explorer takes on trust')
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .addHelpText('after', '\nWithout bounds of its own, it goes through a list of studies.')

const given = command.parse().opts<Given>()
process.exitCode = given.mutants === true ? huntMutants() : exploreAll()

function members(text: string): string {
  if (!/^(A|B|C|AB|AC|BC|ABC)$/.test(text)) throw new InvalidArgumentError('It takes some of ABC.')
  return text
}

function change(text: string): string {
  if (!/^(\+[ABC])?(-[ABC])?$/.test(text)) throw new InvalidArgumentError('It takes +C, -A or +C-A.')
  return text
}

function exploreAll(): number {
  const { mutants: _, audit: __, minutes = DEFAULT_BOUNDS.minutes, ...own } = given
  const studies: readonly Study[] =
    Object.keys(own).length === 0
      ? STUDIES
      : [{ name: 'as asked', bounds: { ...DEFAULT_BOUNDS, ...own }, rules: RULES }]
  const deadline = performance.now() + minutes * 60_000
  for (const study of studies) {
    const bounds = { ...study.bounds, minutes: Math.max(0, (deadline - performance.now()) / 60_000) }
    say(`${study.name}: ${boundsText(bounds)}`)
    const explorer = new Explorer(bounds, study.rules)
    const audit = given.audit === true ? new Audit(explorer.worlds) : null
    const report = explorer.run(progress())
    say(`  ${reportText(report)}`)
    if (report.violation !== null) {
      const { lines, violation } = retrace(explorer.worlds, report.violation.actions, bounds, study.rules)
      say(`  VIOLATION: ${report.violation.what}. A shortest way there:`)
      for (const line of lines) say(`  ${line}`)
      say(violation === null ? '  Three cores alone do not show it: the explorer is at fault.' : `  ${violation}`)
      return 1
    }
    say(`  messages: ${lettersText(explorer)}`)
    if (audit !== null) {
      const { twins, steps, deadLetters } = audit.finish()
      say(
        `  audit: ${group(twins)} twins went the same way in ${group(steps)} steps; ${group(deadLetters)} dropped messages stayed dead`,
      )
    }
  }
  return 0
}

function huntMutants(): number {
  let survivors = 0
  for (const { name, bounds, rules } of MUTANT_STUDIES) {
    const explorer = new Explorer({ ...bounds, minutes: given.minutes ?? bounds.minutes }, rules)
    const { violation, states, depth, seconds, end } = explorer.run()
    if (violation === null) survivors += 1
    const found =
      violation === null ? `NOT FOUND (${end})` : `${violation.what}, ${violation.actions.length} actions deep`
    say(`${name}: ${found}; ${group(states)} states, depth ${depth}, ${seconds.toFixed(1)} s`)
  }
  return survivors === 0 ? 0 : 1
}

function progress(): (report: Report) => void {
  let last = performance.now()
  return (report) => {
    if (!process.stderr.isTTY || performance.now() - last < PROGRESS_MS) return
    last = performance.now()
    process.stderr.write(`  ... ${group(report.states)} states, depth ${report.depth}\n`)
  }
}

function boundsText(bounds: Bounds): string {
  const { ballots, proposers, slots, crashes, reads, syncs, collects, questions, ring, votesToAll } = bounds
  const membership = bounds.change === '' ? '' : `members ${bounds.members} ${bounds.change}; `
  return `${membership}${votesToAll ? 'votes to all; ' : ''}ballots ${ballots}, of ${proposers} nodes; slots ${slots}; crashes ${crashes}; reads ${reads}; syncs ${syncs}; collects ${collects}; questions ${questions}; ring ${ring}`
}

function reportText(report: Report): string {
  const { end, states, steps, depth, frontier, seconds, nodeStates, histories } = report
  const how =
    end === 'exhausted' || end === 'violation' ? end : `bound met (${end}), ${group(frontier)} states not followed`
  const overlooked = (states ** 2 / 2 ** 65).toExponential(0)
  return `${how}: ${group(states)} states, ${group(steps)} steps, depth ${depth}; ${group(nodeStates)} states of nodes, ${group(histories)} pasts; ${seconds.toFixed(1)} s, ${group(Math.round(states / seconds))} states/s; chance that a state was overlooked ${overlooked}`
}

function lettersText({ worlds: { letters } }: Explorer): string {
  const counts = new Map<string, number>()
  for (let number = 0; number < letters.size; number += 1) {
    const { type } = letters.at(number).body
    counts.set(type, (counts.get(type) ?? 0) + 1)
  }
  return [...counts].map(([type, times]) => `${type} ${times}`).join(', ')
}

function group(number: number): string {
  return number.toLocaleString('en')
}

function say(line: string): void {
  process.stdout.write(`${line}\n`)
}
