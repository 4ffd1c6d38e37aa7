import type { Declaration, Expression } from '../ast.ts'
import type { Value } from '../value.ts'
import { flatten } from '../walk.ts'
import type { CheckedProgram } from './check.ts'
import type { ResolvedModule } from './resolve.ts'
import { HEADER, type ModuleSource } from './source.ts'

/** The header or a declaration of a module. It does not depend on the length or content of the other parts. */
export interface ModulePart {
  /** `module`, `type NAME` or `program NAME`. */
  readonly id: string
  /** The ids of the parts that this part refers to directly. */
  readonly uses: readonly string[]
  /** The source since the end of the previous part, with whitespace in place of comments. */
  readonly text: string
  /** The strings in `abort "…"` and `abort {code: "…"}`. Null stands for a code that is computed at run time. */
  readonly abortCodes: readonly (string | null)[]
}

/** Splits a module into its parts, in source order. */
export function outline(
  module: ResolvedModule,
  programs: readonly CheckedProgram[],
  source: ModuleSource,
  literals: readonly Value[],
): readonly ModulePart[] {
  const part = (id: string, { at, end }: Pick<Declaration, 'at' | 'end'>, callees: readonly string[] = []) => ({
    id,
    at,
    uses: [
      ...module.typesMentionedAt(at).map(({ name }) => `type ${name}`),
      ...callees.map((name) => `program ${name}`),
    ],
    text: source.keepOnly([[at, end]], at - 1),
    abortCodes: [],
  })
  return [
    part('module', { at: HEADER[0], end: HEADER[1] }),
    ...Array.from(module.types.keys(), (type) => part(`type ${type.name}`, type)),
    ...programs.map(({ declaration, callees }) => ({
      ...part(`program ${declaration.name}`, declaration, [...callees.keys()]),
      abortCodes: abortCodesOf(declaration, literals),
    })),
  ].sort((a, b) => a.at - b.at)
}

function abortCodesOf({ body, parameters, variables }: Declaration, literals: readonly Value[]): (string | null)[] {
  const declared = new Map([...parameters.map(({ name, type }) => [name, type] as const), ...variables])
  const codesIn = (node: Expression): readonly (string | null)[] => {
    switch (node.type) {
      case 'constant':
      case 'literal':
        return [node.type === 'literal' ? literals[node.slot] : node.value].filter((value) => typeof value === 'string')
      case 'conditional':
        return [...node.choices.map(({ value }) => value), node.otherwise].flatMap(codesIn)
      case 'map':
        return node.entries.flatMap(({ key, value }) =>
          codesIn(key).some((name) => name === 'code' || name === null) ? codesIn(value) : [],
        )
      default: {
        const type = node.type === 'variable' ? declared.get(node.name) : undefined
        return type?.kind === 'union' ? type.values : [null]
      }
    }
  }
  return [...new Set(flatten(body).flatMap((node) => (node.type === 'abort' && node.value ? codesIn(node.value) : [])))]
}
