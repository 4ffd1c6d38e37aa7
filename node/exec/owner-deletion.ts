// An owner with too many keys for one transaction is deleted over several transactions. The first marks the owner and
// the last deletes it. In between, a program that accesses the owner or one of its remaining keys waits, and is retried
// afterwards. No program can therefore observe a partial deletion or renew the owner.

import type { ProgramView, ViewEntry, Written } from '../../lang/index.ts'
import { MARKED_MS } from '../../proto/wire/entries-format.ts'
import { Interrupted } from './heads.ts'

/** Returns the entry that marks an owner as being deleted. The value is kept, because watchers receive this entry. */
export function marked({ value, version, revision, created }: ViewEntry): Written {
  const createdAt = created ?? (version === 0 ? revision : undefined)
  return { value, version: version + 1, expiresMs: MARKED_MS, ...(createdAt !== undefined && { created: createdAt }) }
}

/**
 * Thrown when a program accesses a marked owner or one of its keys. The program has had no effect, and must run again
 * after the owner is deleted.
 */
export class OwnerBeingDeleted extends Interrupted {}

/** A view that throws `OwnerBeingDeleted` instead of returning one of `owners` or one of their keys. */
export function stoppingAt(owners: ReadonlySet<string>, view: ProgramView): ProgramView {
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
