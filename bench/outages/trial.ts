import { loadavg } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { longestGapMs, type Outages, outagesIn, type Span } from '../../test/harness/callers/gaps.ts'
import { clockMs } from '../../test/support/clock.ts'
import { waitFor } from '../../test/support/wait.ts'
import type { TrialCallers } from './callers.ts'
import type { Fault, Role } from './faults.ts'
import type { System } from './systems.ts'

/** How long the system runs undisturbed before the fault is injected. */
const BEFORE_FAULT_MS = 300
const FAULT_MS = 1_200
const AFTER_REPAIR_MS = 1_200
/** How long to wait for the callers to receive responses again. If that takes longer, the trial fails. */
const RESUME_MS_MAX = 60_000

/** The outages measured in one phase of a trial. */
export interface PhaseOutages extends Outages {
  /** The longest gap between responses, as seen by a caller that knows all nodes and can fail over. */
  readonly libraryMs: number
  /**
   * The longest gap between responses from an echo server. The fault does not affect that server, so a long gap means
   * that the benchmark machine itself stalled.
   */
  readonly machineMs: number
}

/** The result of injecting a fault into one node and then repairing it. */
export interface Trial {
  readonly fault: Fault
  readonly role: Role
  /** The node that the fault affected: 1, 2 or 3. */
  readonly nodeNumber: number
  /** The outages measured during the fault (`away`) and after the repair (`back`). */
  readonly away: PhaseOutages
  readonly back: PhaseOutages
  /** The one-minute load average. */
  readonly load: number
}

/** Injects a fault into one node of a healthy system, repairs the fault, and measures the resulting outages. */
export async function runTrial(
  system: System,
  callers: TrialCallers,
  fault: Fault,
  choice: { readonly role: Role; readonly which: number },
): Promise<Trial> {
  const leader = await system.waitForLeader()
  await waitForResponses(callers, clockMs())
  await callers.forget()
  await sleep(BEFORE_FAULT_MS)
  // Look up the leader again, because it may have changed during the waits above.
  const leads = await system.waitForLeader().catch(() => leader)
  const followers = system.nodes.filter((node) => node !== leads)
  const node = choice.role === 'leader' ? leads : (followers[choice.which % followers.length] ?? '')
  const faultMs = clockMs()
  const repair = fault.inject(system, node)
  await sleep(FAULT_MS)
  const failoverCallerIndex = system.nodes.length
  await waitForResponses(callers, faultMs + FAULT_MS, failoverCallerIndex)
  const returnMs = clockMs()
  await repair()
  await sleep(AFTER_REPAIR_MS)
  await waitForResponses(callers, clockMs())
  const toMs = clockMs()
  const answersMs = await callers.answersMs()
  const afflicted = system.nodes.indexOf(node)
  const measure = (span: Span): PhaseOutages => {
    const [libraryMs = 0, machineMs = 0] = answersMs
      .slice(failoverCallerIndex)
      .map((times) => longestGapMs(times, span))
    return { ...outagesIn(answersMs.slice(0, failoverCallerIndex), span, afflicted), libraryMs, machineMs }
  }
  return {
    fault,
    role: choice.role,
    nodeNumber: afflicted + 1,
    away: measure({ fromMs: faultMs, toMs: returnMs }),
    back: measure({ fromMs: returnMs, toMs }),
    load: loadavg()[0] ?? 0,
  }
}

/**
 * Waits until every caller has received a response later than `afterMs`. To wait for a single caller, set `only` to its
 * index.
 */
async function waitForResponses(callers: TrialCallers, afterMs: number, only?: number): Promise<void> {
  const isAnswered = async () =>
    (await callers.answersMs()).every((times, n) => (only ?? n) !== n || (times.at(-1) ?? 0) > afterMs)
  await waitFor('all callers to be answered', isAnswered, RESUME_MS_MAX)
}
