// Deleting an owner key also deletes the keys that it owns. If it owns many keys, the deletion takes several
// transactions. The first transaction marks the owner, and the last one deletes the owner. In between, programs that
// access the owner or its remaining keys must wait and then run again. As a result, no program can observe a partial
// deletion or renew the owner.

import type { ProgramView, ViewEntry, Written } from '../../lang/index.ts'
import { MARKED_MS } from '../../proto/wire/entries-format.ts'
import { Interrupted } from './heads.ts'

/**
 * Returns a new version of an owner key's entry, marked as being deleted. The mark goes into the expiry time. The value
 * must stay unchanged, because watchers receive the new version like any other write.
 */
export function markedForDeletion({ value, version, revision, created }: ViewEntry): Written {
  const createdAt = created ?? (version === 0 ? revision : undefined)
  return { value, version: version + 1, expiresMs: MARKED_MS, ...(createdAt !== undefined && { created: createdAt }) }
}

/**
 * Thrown when a program accesses a key while that key or its owner is marked as being deleted. The program has had no
 * effect, and must run again once the deletion is complete.
 */
export class OwnerBeingDeleted extends Interrupted {}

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
