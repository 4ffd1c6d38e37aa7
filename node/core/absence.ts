import type { CoreOptions } from './options.ts'
import type { Follower, State } from './state.ts'
import type { NodeId } from './types.ts'

/** The tick of the last contact with a member, if it has been silent for too long; otherwise null. */
export function awaySince(
  state: Readonly<State>,
  options: CoreOptions,
  id: NodeId,
  { heardAt }: Follower,
): number | null {
  if (state.tick - heardAt <= options.suspectTicksMax) return null
  return state.absentSince.get(id) ?? heardAt
}
