// The console's page uses this file, and has no parser. Do not import one here.

import { splitDeclarations } from '../parse/declarations.ts'
import { scan } from '../parse/scan.ts'

/** A declaration that has not been parsed. `from` and `to` are offsets in its module's source. */
export type DeclarationText = ReturnType<typeof declarationsOf>[number]

/** Returns the tokens of a text, with their offsets. Throws a SourceTextError. */
export function wordsOf(text: string) {
  const tokens: { readonly word: string; readonly from: number; readonly to: number }[] = []
  scan(text, { token: (from, to) => tokens.push({ word: text.slice(from, to), from, to }) })
  return tokens
}

/** Splits a module without parsing it. */
export function declarationsOf(text: string) {
  const tokens = wordsOf(text)
  const words = tokens.map(({ word }) => word)
  return splitDeclarations(words).map(({ kind, start, end, nameAt, hasModifier }) => {
    const from = tokens[start]?.from ?? 0
    const to = tokens[end - 1]?.to ?? 0
    return { kind, hasModifier, name: words[nameAt] ?? '', words: words.slice(start, end), from, to }
  })
}

/** Adds a declaration's text, and removes the field names from its words, because fields are often named like keys. */
export function forBorrowing({ words, ...rest }: DeclarationText) {
  return { ...rest, text: words.join(' '), words: words.filter((_, at) => words[at + 1] !== ':') }
}

/** Returns the constants, types, keys and indexes that the words mention, directly or indirectly. */
export function borrow<T extends DeclarationText>(offered: readonly T[], words: readonly string[]): readonly T[] {
  const mentioned = new Set(words)
  const byName = new Map<string, T[]>()
  for (const each of offered)
    if (each.kind !== 'program') byName.set(each.name, [...(byName.get(each.name) ?? []), each])
  const borrowed: T[] = []
  for (const word of mentioned) {
    for (const declaration of byName.get(word) ?? []) {
      borrowed.push(declaration)
      for (const each of declaration.words) mentioned.add(each)
    }
  }
  return borrowed
}
