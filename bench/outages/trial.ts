import { loadavg } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { longestGapMs, type Outages, outagesIn, type Span } from '../../test/harness/callers/gaps.ts'
import { clockMs } from '../../test/support/clock.ts'
import { waitFor } from '../../test/support/wait.ts'
import type { TrialCallers } from './callers.ts'
import type { Fault, Role } from './faults.ts'
import type { System } from './systems.ts'

/** Time observed before the fault, during it, and after the node's return, in ms. */
const CALM_MS = 300
const AWAY_MS = 1_200
const BACK_MS = 1_200
/** Every caller must receive a response within this time, in ms. */
const RESUME_MS_MAX = 60_000

/** The results for one period. */
export interface Measured extends Outages {
  /** The longest time in which the caller that knows all nodes received no response. */
  readonly libraryMs: number
  /** The same measure for the control caller, which reveals machine stalls. */
  readonly machineMs: number
}

/** A fault of one node, and the node's return. */
export interface Trial {
  readonly fault: Fault
  readonly role: Role
  /** 1, 2 or 3. */
  readonly nodeNumber: number
  /** During the fault, and after the node's return. */
  readonly away: Measured
  readonly back: Measured
  /** Load average of the last minute. */
  readonly load: number
}

/** Causes a fault at one node of a healthy system, and repairs it. */
export async function runTrial(
  system: System,
  callers: TrialCallers,
  fault: Fault,
  choice: { readonly role: Role; readonly which: number },
): Promise<Trial> {
  const leader = await system.waitForLeader()
  await waitForResponses(callers, clockMs())
  await callers.forget()
  await sleep(CALM_MS)
  // The leader may have changed in the meantime.
  const leads = await system.waitForLeader().catch(() => leader)
  const followers = system.nodes.filter((node) => node !== leads)
  const node = choice.role === 'leader' ? leads : (followers[choice.which % followers.length] ?? '')
  const faultMs = clockMs()
  const repair = fault.inject(system, node)
  await sleep(AWAY_MS)
  const knowsAll = system.nodes.length
  await waitForResponses(callers, faultMs + AWAY_MS, knowsAll)
  const returnMs = clockMs()
  await repair()
  await sleep(BACK_MS)
  await waitForResponses(callers, clockMs())
  const toMs = clockMs()
  const answersMs = await callers.answersMs()
  const afflicted = system.nodes.indexOf(node)
  const measure = (span: Span): Measured => {
    const [libraryMs = 0, machineMs = 0] = answersMs.slice(knowsAll).map((times) => longestGapMs(times, span))
    return { ...outagesIn(answersMs.slice(0, knowsAll), span, afflicted), libraryMs, machineMs }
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

/** Resolves when every caller (or just caller `only`) has received a response after `afterMs`. */
async function waitForResponses(callers: TrialCallers, afterMs: number, only?: number): Promise<void> {
  const isAnswered = async () =>
    (await callers.answersMs()).every((times, n) => (only ?? n) !== n || (times.at(-1) ?? 0) > afterMs)
  await waitFor('all callers to be answered', isAnswered, RESUME_MS_MAX)
}
