import type { ReadView } from '../store/index.ts'
import type { MemberBelow } from './host.ts'
import { overloaded } from './refusals.ts'
import { type Failure, failed } from './requests.ts'

/**
 * What this software knows. Nodes tell each other their levels. Raise it in the first version with a feature that older
 * software must not meet in a decree; an older node has a lower level.
 */
export const LEVEL = 4

/** Something that all members must know before the first decree uses it. */
interface Feature {
  /** The level of the first version that knows it. */
  readonly level: number
  /** In the plural, for messages. */
  readonly name: string
  /** Whether the cluster has used it already: all members knew it then. */
  isUsed(view: ReadView): boolean
}

export const FEATURES = {
  /** Older software would take such entries for lasting ones. */
  expiry: { level: 1, name: 'keys that expire', isUsed: (view) => view.expires },
  /** Older software would serve clients without them. */
  tokens: { level: 1, name: 'access tokens', isUsed: (view) => view.isSecured },
  /** Older software would lose the owner of an entry. */
  owners: { level: 2, name: 'keys that own others', isUsed: (view) => view.isTracked },
  /** Older software cannot run stored programs, and would drop the grants to call them. */
  modules: { level: 4, name: 'stored programs', isUsed: (view) => view.hasModules },
} satisfies Record<string, Feature>

/** Why the cluster cannot use a feature yet; null: it can. */
export function refusalOfFeature(feature: Feature, view: ReadView, memberBelow: MemberBelow): Failure | null {
  const member = feature.isUsed(view) ? null : memberBelow(feature.level)
  if (member === null) return null
  if (typeof member === 'string') return failed('invalid_argument', `${member} has no ${feature.name}`)
  const { address, isOutdated, isAway } = member
  if (isAway) return null
  return isOutdated
    ? failed('version_mismatch', `${address} runs a version without ${feature.name}; update all nodes first`)
    : overloaded(`${address} has not said yet whether its version has ${feature.name}`, HEARD_MS)
}

/** Why the cluster cannot store such entries yet; null: it can. */
export function refusalOfEntries(
  entries: Iterable<{ readonly expiresMs?: number; readonly owner?: string }>,
  view: ReadView,
  memberBelow: MemberBelow,
): Failure | null {
  let [expires, hasOwners] = [false, false]
  for (const { expiresMs, owner } of entries) {
    expires ||= expiresMs !== undefined
    hasOwners ||= owner !== undefined
  }
  return (
    (expires ? refusalOfFeature(FEATURES.expiry, view, memberBelow) : null) ??
    (hasOwners ? refusalOfFeature(FEATURES.owners, view, memberBelow) : null)
  )
}

/**
 * Whether entries may say when they were created. Until all members know that, it is lost with the first overwrite. Nobody has
 * asked for it, so a member that is away counts, too: it may return with its older software.
 */
export function mayTrack(view: ReadView, memberBelow: MemberBelow): boolean {
  return view.isTracked || memberBelow(FEATURES.owners.level) === null
}

/**
 * Whether a program may leave the keys of a deleted owner to later transactions. An older leader would show the owner again. No
 * format stops an older node, so a member that is away counts too.
 */
export function mayDeferDeletes(memberBelow: MemberBelow): boolean {
  return memberBelow(DEFERRED_DELETES_LEVEL) === null
}

const DEFERRED_DELETES_LEVEL = 3

/** Nodes ask each other twice a second. */
const HEARD_MS = 500
