import { SlicedWork } from '../../proto/util/sliced-work.ts'
import type { WorkClock } from '../../proto/util/time-budget.ts'
import { LIMITS } from '../shared/limits.ts'

/**
 * Spreads the decoding of requests over several event loop turns, so that large requests cannot block the node. Clients
 * wait in a queue and are served round-robin. `requestUnits` estimates the work for each request.
 */
export class Intake extends SlicedWork {
  constructor(clock?: WorkClock) {
    super(LIMITS.clientAtOnceBytesMax, LIMITS.clientTurnBytesMax, undefined, clock)
  }
}

/** Returns the cost of reading a request of the given size: one unit per byte, plus a fixed overhead. */
export function requestUnits(bytes: number): number {
  return bytes + REQUEST_UNITS
}

/** The fixed cost of reading, executing and answering a request. */
const REQUEST_UNITS = 64

/** The cost of rejecting a request. It is charged on top of the request's `requestUnits`. */
export const REJECTION_UNITS = 1_000
