import { ProgramCache } from '../../../lang/index.ts'
import { Findings } from '../findings.ts'
import type { Operation } from '../history.ts'
import type { Verdict } from '../verdict.ts'
import { findAbortMismatches } from './aborted.ts'
import { type Entries, entriesOf, mayHaveWritten, type Programs } from './entries.ts'
import { floorsOf } from './order.ts'
import { type Outcome, place } from './placing.ts'

export interface ReplayOptions {
  /** Compiles the programs. Default: a cache shared by all replays of this process. */
  readonly programs?: Programs
  /**
   * The maximum number of program runs beyond those needed for one full replay. The checker uses the extra runs to
   * search for the revisions at which unknown-outcome programs took effect. Default: 200,000.
   */
  readonly runsMax?: number
}

/**
 * Executes the committed programs serially in revision order. Checks that they produce the reported results, and that
 * this order agrees with real time.
 *
 * A program with an unknown outcome may have taken effect at any revision that no other operation reported, or not at
 * all. (Opening a session also consumes an unreported revision.) Such a program is inserted into the replay only if
 * that is necessary to explain a result; see `place`. The verdict is undecided if this search takes too long, or if a
 * committed program cannot be replayed or has no revision. An aborted program must produce its result on one of the
 * states that it could have seen.
 */
export function judgeReplay(operations: readonly Operation[], options: ReplayOptions = {}): Verdict {
  const { programs = CACHE, runsMax = RUNS_MAX } = options
  const findings = new Findings('replay')
  const entries = entriesOf(operations, programs)
  // Without any programs there is nothing to execute, but the revisions can still be checked.
  const opaque = operations.some(({ program }) => program !== null) ? entries.opaque : []
  for (const { operation, why } of opaque) {
    const message = `cannot replay the history, because line ${operation.line} committed and ${why}`
    findings.add('undecided', message, [operation.line])
  }
  let writers: ReadonlySet<Operation> = NO_WRITERS
  let placed = 0
  if (opaque.length === 0) {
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
      for (const { entry, difference, isExplicable } of findAbortMismatches(entries, outcome.sequence, operations)) {
        const { line } = entry.operation
        const message =
          `line ${line} (aborted), replayed on every state that it could have seen, ${difference}` +
          `${isExplicable ? '; a program with an unknown outcome may explain this' : ''}`
        findings.add(isExplicable ? 'undecided' : 'replay-mismatch', message, [line])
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
      // The mismatch is inconclusive if an unknown-outcome program uses randomness, because its writes cannot be
      // reproduced.
      const isByChance = entries.unknown.some(({ reach }) => reach.isRandom)
      // The mismatch is also inconclusive if the program reads revisions, because the replay can only guess the
      // revisions of unknown-outcome programs.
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
 * Checks that revisions agree with real time. If A completed before B began, B must read at or above A's revision, and
 * write above it.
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
