import type { Type } from '../../../lang/ast.ts'
import type { ExportedProgram, Module } from '../../../lang/module/module.ts'
import { unionOf } from '../../../lang/module/variants.ts'

/**
 * The JSON format of `StoredModule.description`. Descriptions are persisted, so future releases must still be able to
 * read this format. Each use of a named type is stored as `{kind: 'named', name}`, after the type's definition. A
 * union of records lacks its `fields`, which would double the size at each level of nesting.
 */
interface Description {
  readonly types?: readonly { readonly name: string; readonly definition: Type }[]
  readonly programs: readonly Omit<ExportedProgram, 'text'>[]
}

/** Encodes a module's signatures and their documentation. */
export function descriptionOf({ types, programs }: Module): string {
  const description: Description = {
    ...(types.length > 0 && { types: types.map(({ name, type }) => ({ name, definition: type })) }),
    programs: programs.map(({ text, ...described }) => described),
  }
  return JSON.stringify(description, (_, part) => {
    if (part?.kind && part.name) return { kind: 'named', name: part.name }
    return part?.variants ? { ...part, fields: [] } : part
  })
}

/** Decodes a description. All uses of a named type share one object, as in a compiled module. */
export function describedPrograms(text: string): Description['programs'] {
  // The description can be empty if the module was deployed without this library.
  if (text === '') return []
  const named = new Map<string, Type>()
  const description: Description = JSON.parse(text, (_, part) => {
    if (part?.definition) named.set(part.name, { ...part.definition, name: part.name })
    if (part?.variants) return unionOf(part.variants.tag, part.variants.members)
    return part?.kind === 'named' ? named.get(part.name) : part
  })
  return description.programs
}
