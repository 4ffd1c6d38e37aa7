// Deleting an owner key also deletes the keys that it owns. If there are too many for one transaction, the deletion
// spans several. The first transaction marks the owner as being deleted, and the last one deletes it. In between, any
// program that accesses the owner or one of its remaining keys waits, and is retried afterwards. As a result, no
// program can observe a partial deletion or renew the owner.

import type { ProgramView, ViewEntry, Written } from '../../lang/index.ts'
import { MARKED_MS } from '../../proto/wire/entries-format.ts'
import { Interrupted } from './heads.ts'

/**
 * Returns a new version of an owner key's entry, marked as being deleted. Watchers see this write, so the entry keeps
 * its current value.
 */
export function markedForDeletion({ value, version, revision, created }: ViewEntry): Written {
  const createdAt = created ?? (version === 0 ? revision : undefined)
  return { value, version: version + 1, expiresMs: MARKED_MS, ...(createdAt !== undefined && { created: createdAt }) }
}

/**
 * Thrown when a program accesses an owner key that is being deleted, or one of the keys that it owns. The program has
 * had no effect, and must run again once the deletion is complete.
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
