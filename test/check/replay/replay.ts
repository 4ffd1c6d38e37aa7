import { ProgramCache } from '../../../lang/index.ts'
import { Findings } from '../findings.ts'
import type { Operation } from '../history.ts'
import type { Verdict } from '../verdict.ts'
import { findAbortMismatches } from './aborted.ts'
import { type Entries, entriesOf, mayHaveWritten, type Programs } from './entries.ts'
import { floorsOf } from './order.ts'
import { type Outcome, place } from './placing.ts'

export interface ReplayOptions {
  /** Compiles the programs. Default: a cache shared by all replays in this process. */
  readonly programs?: Programs
  /**
   * The maximum number of program executions that the checker can use to resolve unknown outcomes. The first full
   * replay does not count towards this limit. Default: 200,000.
   */
  readonly runsMax?: number
}

/**
 * Replays the committed programs one by one in revision order. They must produce the results that the clients saw, and
 * their order must agree with real time. An aborted program is replayed on each state that it could have seen, and at
 * least one result must match.
 *
 * Programs with an unknown outcome are harder. If clients saw revisions 5 and 7, such a program may have committed at
 * 6. But opening a session also uses up a revision, so we cannot be sure. We leave these programs out at first. If a
 * result does not match, we search for a way to fit them in (see `place`).
 *
 * The verdict is undecided if the search takes too long, or if a committed program has no revision or cannot be
 * replayed.
 */
export function judgeReplay(operations: readonly Operation[], options: ReplayOptions = {}): Verdict {
  const { programs = CACHE, runsMax = RUNS_MAX } = options
  const findings = new Findings('replay')
  const entries = entriesOf(operations, programs)
  // If we cannot replay a committed program, the verdict is undecided. The exception is a history that was recorded
  // without program text: in that case, we just check the order of the revisions.
  const unreplayable = operations.some(({ program }) => program !== null) ? entries.opaque : []
  for (const { operation, why } of unreplayable) {
    const message = `cannot replay the history, because line ${operation.line} committed and ${why}`
    findings.add('undecided', message, [operation.line])
  }
  let writers: ReadonlySet<Operation> = NO_WRITERS
  let placed = 0
  if (unreplayable.length === 0) {
    const outcome = place(entries.groups, entries.unknown, runsMax)
    const { sequence } = outcome
    writers = new Set(sequence.writers.flatMap((writer) => (writer === null ? [] : [writer.operation])))
    placed = sequence.placed.flat().length
    report(outcome, entries, operations, findings)
  }
  checkOrder(operations, writers, findings)
  return findings.verdict({
    replayed: entries.groups.reduce(
      (sum, { writers, uncertain, readers }) => sum + writers.length + uncertain.length + readers.length,
      0,
    ),
    'unknown programs': entries.unknown.length,
    'unknown programs placed': placed,
    'aborted programs': entries.aborted.length,
  })
}

function report(outcome: Outcome, entries: Entries, operations: readonly Operation[], findings: Findings): void {
  switch (outcome.type) {
    case 'agrees':
      for (const { entry, difference, mayBeFalseAlarm } of findAbortMismatches(entries, outcome.sequence, operations)) {
        const { line } = entry.operation
        const message =
          `line ${line} (aborted), replayed on every state that it could have seen, ${difference}` +
          `${mayBeFalseAlarm ? '; a program with an unknown outcome may explain this' : ''}`
        findings.add(mayBeFalseAlarm ? 'undecided' : 'replay-mismatch', message, [line])
      }
      return
    case 'disagrees':
    case 'exhausted': {
      const { sequence, mismatch } = outcome
      const { entry, difference, rival } = mismatch
      const { line, answer } = entry.operation
      if (rival !== null) {
        const by = rival.operation.line
        const message = `line ${by} and line ${line} both wrote at revision ${answer.revision}`
        findings.add('duplicate-revision', message, [by, line])
        return
      }
      // A mismatch is inconclusive if a program with an unknown outcome uses random values, because the replay cannot
      // reproduce them.
      const isByChance = entries.unknown.some(({ reach }) => reach.isRandom)
      // The mismatch is also inconclusive if the replayed program reads a key's revision. A program with an unknown
      // outcome may have written that key, and we do not know exactly when.
      const isGuessed = entry.reach.asksRevision && entries.unknown.length > 0
      const isDecided = outcome.type === 'disagrees' && !sequence.isAmbiguous && !isByChance && !isGuessed
      const where = answer.revision === undefined ? '' : ` at revision ${answer.revision}`
      const message =
        `line ${line}, replayed${where}, ${difference}` +
        `${isDecided ? '' : '; could not decide whether programs with an unknown outcome explain this'}`
      findings.add(isDecided ? 'replay-mismatch' : 'undecided', message, [line])
      return
    }
    default:
      outcome satisfies never
  }
}

/**
 * Checks that revisions agree with real time. If A completed before B began, B's revision must be at least A's. If B
 * writes, its revision must be strictly greater.
 */
function checkOrder(operations: readonly Operation[], writers: ReadonlySet<Operation>, findings: Findings): void {
  const floors = floorsOf(operations)
  const byRevision = new Map<number, Operation>()
  for (const operation of operations) {
    const { outcome, line, answer, index } = operation
    const floor = floors[index]
    if (outcome !== 'committed' || answer.revision === undefined) continue
    const isWriter = writers.has(operation) || (operation.program === null && mayHaveWritten(operation))
    const other = byRevision.get(answer.revision)
    if (isWriter && other !== undefined) {
      const message = `line ${other.line} and line ${line} both wrote at revision ${answer.revision}`
      findings.add('duplicate-revision', message, [other.line, line])
    }
    if (isWriter) byRevision.set(answer.revision, operation)
    if (floor === undefined || floor.by === null) continue
    if (answer.revision > floor.revision || (answer.revision === floor.revision && !isWriter)) continue
    const message =
      `line ${line} ${isWriter ? 'wrote' : 'read'} at revision ${answer.revision}, though line ${floor.by.line}, ` +
      `which completed before it began, reported revision ${floor.revision}`
    findings.add('revision-order', message, [floor.by.line, line])
  }
}

const RUNS_MAX = 200_000

const CACHE = new ProgramCache(64 * 1024 * 1024)

const NO_WRITERS: ReadonlySet<Operation> = new Set()
