import type { Declaration, Expression } from '../ast.ts'
import type { Value } from '../value.ts'
import { assignedNames, childrenOf, type TreeNode } from '../walk.ts'
import type { CheckedProgram } from './check.ts'
import type { ResolvedModule } from './resolve.ts'
import { HEADER, type ModuleSource } from './source.ts'

/** The header or a declaration of a module. It does not depend on the length or content of the other parts. */
export interface ModulePart {
  /** `module`, `const NAME`, `type NAME`, `key NAME`, `index NAME` or `program NAME`. */
  readonly id: string
  /** The ids of the parts that this part refers to directly. */
  readonly uses: readonly string[]
  /** The line that names the part's file, if the part is the first one in a file of a directory. Otherwise empty. */
  readonly marker: string
  /** The source since the end of the previous part in the file, with whitespace in place of comments. */
  readonly text: string
  /** The strings in `abort "…"` and `abort {code: "…"}`. Null stands for a code that is computed at run time. Omits the codes that are always caught. */
  readonly abortCodes: readonly (string | null)[]
}

/** Splits a module into its parts, in source order. */
export function outline(
  module: ResolvedModule,
  programs: readonly CheckedProgram[],
  source: ModuleSource,
  literals: readonly Value[],
): readonly ModulePart[] {
  const part = (id: string, { at, end }: Pick<Declaration, 'at' | 'end'>, called: readonly string[] = []) => ({
    id,
    at,
    uses: [
      ...module.typesMentionedAt(at).map(({ name }) => `type ${name}`),
      ...module.constantsUsedBy([{ at }]).map(({ name }) => `const ${name}`),
      ...called,
    ],
    ...source.continueWith([at, end], at - 1),
    abortCodes: [],
  })
  const escaping = escapingPrograms(programs)
  return [
    part('module', { at: HEADER[0], end: HEADER[1] }),
    ...Array.from(module.constants.values(), (constant) => part(`const ${constant.name}`, constant)),
    ...Array.from(module.types.keys(), (type) => part(`type ${type.name}`, type)),
    ...Array.from(module.keys.values(), (key) => part(`key ${key.name}`, key)),
    ...Array.from(module.indexes.values(), (index) => part(`index ${index.name}`, index, [`key ${index.key.name}`])),
    ...programs.map(({ declaration, facts, callees }) => ({
      ...part(`program ${declaration.name}`, declaration, [
        ...Array.from(facts.builtKeys, ({ name }) => `key ${name}`),
        ...Array.from(facts.readIndexes, ({ name }) => `index ${name}`),
        ...Array.from(callees.keys(), (name) => `program ${name}`),
      ]),
      abortCodes: escaping.has(declaration) ? abortCodesOf(declaration, literals) : [],
    })),
  ].sort((a, b) => a.at - b.at)
}

/** Returns all programs except the helpers whose aborts are caught at every call. */
function escapingPrograms(programs: readonly CheckedProgram[]): ReadonlySet<Declaration> {
  const called = new Set(programs.flatMap(({ callees }) => [...callees.values()]))
  const found = new Set(programs.filter((program) => program.declaration.isExported || !called.has(program)))
  for (const { declaration, callees } of found)
    for (const node of uncaught(declaration.body)) {
      const callee = node.type === 'call' && callees.get(node.name)
      if (callee) found.add(callee)
    }
  return new Set(Array.from(found, ({ declaration }) => declaration))
}

/** Like `flatten`, but omits the body of each `try`. If its handler aborts with the same reason, the body replaces that abort. */
function uncaught(nodes: readonly (TreeNode | null)[]): readonly TreeNode[] {
  return nodes.flatMap((node) => {
    if (node?.type !== 'try') return node === null ? [] : [node, ...uncaught(childrenOf(node))]
    const handler = uncaught(node.handler)
    if (assignedNames(node.handler).has(node.name)) return handler
    const others = handler.filter(
      (each) => each.type !== 'abort' || each.value?.type !== 'variable' || each.value.name !== node.name,
    )
    return others.length < handler.length ? [...uncaught(node.body), ...others] : handler
  })
}

function abortCodesOf({ body, parameters, variables }: Declaration, literals: readonly Value[]): (string | null)[] {
  // Unlike a typed variable, a parameter can be assigned a value of any type.
  const assigned = assignedNames(body)
  const unchanged = parameters.filter(({ name }) => !assigned.has(name))
  const declared = new Map([...unchanged.map(({ name, type }) => [name, type] as const), ...variables])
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
  return [
    ...new Set(uncaught(body).flatMap((node) => (node.type === 'abort' && node.value ? codesIn(node.value) : []))),
  ]
}
