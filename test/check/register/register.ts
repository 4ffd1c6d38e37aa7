import { Findings } from '../findings.ts'
import type { Operation } from '../history.ts'
import { show } from '../json.ts'
import type { Verdict } from '../verdict.ts'
import { linearize } from './search.ts'
import { ABSENT, type Access, type Register, registersOf, type State } from './steps.ts'

/** The default step limit for each register's linearizability search. It amounts to about a second of work. */
export const STEPS_MAX = 300_000

/**
 * Checks that each register is linearizable: some order of its operations must explain all reads and agree with real
 * time. Each operation is atomic, even if it accesses the register several times.
 *
 * Every key outside `lists` is a register. The search gives up on a register after `stepsMax` steps, and reports it as
 * undecided.
 */
export function judgeRegisters(
  operations: readonly Operation[],
  lists: ReadonlySet<string>,
  stepsMax: number = STEPS_MAX,
): Verdict {
  const findings = new Findings('register')
  const registers = registersOf(operations, lists)
  for (const register of registers) {
    if (hasImpossibleReads(register, findings)) continue
    judge(register, stepsMax, findings)
  }
  return findings.verdict({
    registers: registers.length,
    'register accesses': registers.reduce((sum, { accesses }) => sum + accesses.length, 0),
  })
}

/**
 * Reports any read whose value was never written, or was written only by operations that had no effect. This produces a
 * clearer message than a failed linearizability search would.
 */
function hasImpossibleReads({ key, accesses, values, refused }: Register, findings: Findings): boolean {
  const written = new Set<State>([ABSENT])
  for (const { steps } of accesses) {
    for (const step of steps) {
      if (step.type === 'write') written.add(step.value)
      else if (step.type === 'swap' && step.took !== false) written.add(step.to)
    }
  }
  let isAny = false
  for (const { operation, steps } of accesses) {
    for (const step of steps) {
      const seen = step.type === 'read' ? step.value : step.type === 'swap' && step.took === true ? step.from : ABSENT
      if (written.has(seen)) continue
      isAny = true
      const what = `line ${operation.line} found ${show(values[seen] ?? null)} in ${show(key)}`
      const source = refused.get(seen)
      if (source === undefined) findings.add('garbage-read', `${what}, which was never written`, [operation.line])
      else {
        const message = `${what}, but its only writer, line ${source.line}, had no effect`
        findings.add('G1a', message, [operation.line, source.line])
      }
    }
  }
  return isAny
}

function judge({ key, accesses, values }: Register, stepsMax: number, findings: Findings): void {
  const answer = linearize(accesses, stepsMax)
  switch (answer.type) {
    case 'linearizable':
      return
    case 'impossible': {
      const { stuck, state } = answer
      const message =
        `the operations on ${show(key)} are not linearizable: the longest valid order ends where line ` +
        `${stuck.operation.line} ${describe(stuck, values)} while the register holds ${show(values[state] ?? null)}`
      findings.add('not-linearizable', message, [stuck.operation.line])
      return
    }
    case 'exhausted': {
      const message = `could not decide whether ${show(key)} is linearizable within ${stepsMax} steps`
      findings.add('undecided', message, [])
      return
    }
    default:
      answer satisfies never
  }
}

function describe({ steps }: Access, values: Register['values']): string {
  const shown = (value: State): string => show(values[value] ?? null)
  const parts = steps.map((step) => {
    switch (step.type) {
      case 'read':
        return `reads ${shown(step.value)}`
      case 'write':
        return `writes ${shown(step.value)}`
      case 'swap':
        return step.took === false
          ? `does not find ${shown(step.from)}`
          : `changes ${shown(step.from)} to ${shown(step.to)}`
      default:
        return step satisfies never
    }
  })
  return parts.join(' and ')
}
