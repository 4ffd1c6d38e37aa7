// This is separate from definition.ts, which the web console bundles without Node's modules.
import { createHash } from 'node:crypto'

/** A short form of `definitionOf`, which identifies an index in errors. Generated clients contain it, so it must never change. */
export function hashDefinition(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 12)
}
