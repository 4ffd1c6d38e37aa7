import type { CoreOptions } from './options.ts'
import type { Follower, State } from './state.ts'
import type { NodeId } from './types.ts'

/**
 * If a member has been silent for more than `suspectTicksMax` ticks, returns the tick at which it was last heard from.
 * Otherwise returns null.
 */
export function awaySince(
  state: Readonly<State>,
  options: CoreOptions,
  id: NodeId,
  { heardAt }: Follower,
): number | null {
  if (state.tick - heardAt <= options.suspectTicksMax) return null
  return state.absentSince.get(id) ?? heardAt
}
