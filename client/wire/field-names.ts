import type { ValueReader } from './reader.ts'

/**
 * Remembers the keys of the previous map in a list, by position. The records in a list usually have the same fields, and
 * comparing a key's bytes is cheaper than decoding them. An instance must be used with only one reader.
 */
export class FieldNames {
  readonly #fields: { readonly name: string; readonly start: number; readonly length: number }[] = []

  /** Returns the reader's current key if it equals the key remembered for `position`. */
  match(position: number, { bytes, keyStart, keyEnd }: ValueReader): string | undefined {
    const field = this.#fields[position]
    if (field === undefined || field.length !== keyEnd - keyStart) return undefined
    for (let at = keyStart, known = field.start; at < keyEnd; at++, known++)
      if (bytes[at] !== bytes[known]) return undefined
    return field.name
  }

  remember(position: number, { keyStart, keyEnd }: ValueReader, name: string): void {
    this.#fields[position] = { name, start: keyStart, length: keyEnd - keyStart }
  }
}
