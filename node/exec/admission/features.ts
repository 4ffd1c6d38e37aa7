import { FEATURES, type FeatureName } from '../../../proto/wire/features.ts'
import type { ReadView } from '../../store/index.ts'
import type { MemberBelow } from '../host.ts'
import { type Failure, failed } from '../requests.ts'
import { overloadedFailure } from './rejections.ts'

/** Returns a failure if the cluster cannot use the feature yet, otherwise null. */
export function checkFeature(name: FeatureName, view: ReadView, memberBelow: MemberBelow): Failure | null {
  const feature = FEATURES[name]
  const member = view.features.has(name) ? null : memberBelow(feature.level)
  if (member === null) return null
  if (typeof member === 'string') return failed('invalid_argument', `${member} has no ${feature.name}`)
  const { address, isOutdated, isAway } = member
  if (isAway) return null
  return isOutdated
    ? failed('version_mismatch', `${address} runs a version without ${feature.name}; upgrade all nodes first`)
    : overloadedFailure(`${address} has not yet reported whether it supports ${feature.name}`, UNKNOWN_LEVEL_RETRY_MS)
}

/**
 * Checks that all members support the features that the entries use (expiry and owners). Returns a failure if they do
 * not, and null otherwise.
 */
export function checkEntryFeatures(
  entries: Iterable<{ readonly expiresMs?: number; readonly owner?: string }>,
  view: ReadView,
  memberBelow: MemberBelow,
): Failure | null {
  let expires = false
  let hasOwners = false
  for (const { expiresMs, owner } of entries) {
    expires ||= expiresMs !== undefined
    hasOwners ||= owner !== undefined
  }
  return (
    (expires ? checkFeature('expiry', view, memberBelow) : null) ??
    (hasOwners ? checkFeature('owners', view, memberBelow) : null)
  )
}

/**
 * Whether entries may store the revision at which their key was created. Without this feature, overwriting a key loses
 * that revision.
 *
 * The feature is enabled automatically, so it must not break a member that still runs an older version. We wait until
 * every member has reported support, even if some are offline.
 */
export function mayTrackCreation(view: ReadView, memberBelow: MemberBelow): boolean {
  return view.features.has('owners') || memberBelow(FEATURES.owners.level) === null
}

/**
 * Whether the leader may spread the deletion of an owner key and its attached keys over several transactions.
 *
 * Every member must have reported support for this feature, including members that are now offline. Otherwise, an
 * outdated member could rejoin, become leader before the deletion finishes, and resurrect the owner key. Nothing else
 * keeps such a member out, because this feature does not change the storage format.
 */
export function mayDeferDeletes(memberBelow: MemberBelow): boolean {
  return memberBelow(FEATURES.deferredDeletes.level) === null
}

/**
 * How long a client should wait before retrying if we do not know a member's feature level yet. The delay equals the
 * ping interval, because members report their level in pings.
 */
const UNKNOWN_LEVEL_RETRY_MS = 500
