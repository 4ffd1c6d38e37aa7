import { BEING_DELETED_EXPIRY } from '../../../lang/keys.ts'
// Deleting an owner, such as a lease, also deletes the keys that it owns. With many keys, this takes several
// transactions. Programs must not see the partial deletion or renew the lease during that time.
//
// So the first transaction marks the owner as "being deleted", and the last one deletes it. A program that touches a
// marked owner or its keys waits for the deletion to finish, and then runs again.

import type { ProgramView, ViewEntry, Written } from '../../../lang/index.ts'
import { mayOwnUnder } from '../../../lang/runtime/ownership.ts'
import { Interrupted } from '../pending/metadata-cache.ts'

/**
 * Builds the write that marks an owner key, such as a lease, as "being deleted". The mark is a special expiry time. The
 * key's value is left unchanged, so that watchers see only values written by clients.
 */
export function markedForDeletion({ value, version, revision, created }: ViewEntry): Written {
  const createdAt = created ?? (version === 0 ? revision : undefined)
  return {
    value,
    version: version + 1,
    expiresMs: BEING_DELETED_EXPIRY,
    ...(createdAt !== undefined && { created: createdAt }),
  }
}

/**
 * Thrown when a program accesses a key while that key or its owner is marked as being deleted. The program has had no
 * effect, and must run again once the deletion is complete.
 */
export class OwnerBeingDeleted extends Interrupted {}

/** The seeks are not charged, because a program's cost must not depend on other deletions. A program that needs more waits instead. */
const SEEKS_MAX = 1_000

/** The result throws `OwnerBeingDeleted` if one of the `owners`, or one of their keys, may have the prefix. It serves one run. */
export function awaitingDeletions(owners: ReadonlySet<string>, view: ProgramView): (prefix: string) => void {
  const checked = new Set<string>()
  return (prefix) => {
    if (checked.has(prefix)) return
    if (checked.add(prefix).size * owners.size > SEEKS_MAX) throw new OwnerBeingDeleted()
    for (const owner of owners)
      if (owner.startsWith(prefix) || mayOwnUnder(view, owner, prefix)) throw new OwnerBeingDeleted()
  }
}

/** Wraps `view` so that reading a key in `owners`, or a key owned by one of them, throws `OwnerBeingDeleted`. */
export function blockingOnOwners(owners: ReadonlySet<string>, view: ProgramView): ProgramView {
  if (owners.size === 0) return view
  const check = (key: string, entry: ViewEntry | undefined): void => {
    if (owners.has(entry?.owner ?? key)) throw new OwnerBeingDeleted()
  }
  return {
    revision: view.revision,
    owned: view.owned,
    get(key) {
      const entry = view.get(key)
      check(key, entry)
      return entry
    },
    *scan(...range) {
      for (const found of view.scan(...range)) {
        check(...found)
        yield found
      }
    },
  }
}
