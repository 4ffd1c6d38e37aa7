// Checks what the user has entered against the types of a module.
import type { DeclaredKey, Field } from '../../../lang/ast.ts'
import { withSourcePositions } from '../../../lang/diagnostics/blame.ts'
import { declarationsOf } from '../../../lang/module/borrow.ts'
import { acceptedBy, parseDefault } from '../../../lang/module/defaults.ts'
import { ResolvedModule } from '../../../lang/module/resolve.ts'
import { ModuleSource } from '../../../lang/module/source.ts'
import { matchRecord, typeProblem } from '../../../lang/module/stored-records.ts'
import { parseIncrementally } from '../../../lang/parse/incremental.ts'
import { treeOf } from '../../../lang/parse/parse.ts'
import { scan } from '../../../lang/parse/scan.ts'
import type { Value } from '../../../lang/value.ts'

/** Returns the parameters of the exported program `name`, or else of the first one. Other programs are not parsed. */
export function parametersOf(module: string, name?: string): readonly Field[] | undefined {
  return withSourcePositions(module, true, () => {
    const all = declarationsOf(module)
    const program = all.find((each) => each.kind === 'program' && each.hasModifier && each.name === (name ?? each.name))
    const kept = all.filter((each) => each.kind !== 'program' || each === program)
    const text = kept.map(({ from, to }) => module.slice(from, to)).join('\n')
    const source = new ModuleSource(text)
    const { shape, literals } = scan(text, source)
    const tree = treeOf(parseIncrementally(shape))
    if (tree.type !== 'module') return undefined
    return new ResolvedModule(tree, literals, (token) => source.docBefore(token)).programs[0]?.parameters
  })
}

/** Explains why a call with these arguments would be rejected, if it would. */
export function findArgumentProblem(parameters: readonly Field[], json: string): string | undefined {
  const given = parseDefault(json) as ReadonlyMap<string, Value>
  const unknown = [...given.keys()].find((name) => parameters.every((parameter) => parameter.name !== name))
  if (unknown !== undefined) return `there is no parameter ${unknown}`
  return parameters.map((each) => typeProblem(given.get(each.name) ?? null, acceptedBy(each), each.name)).find(Boolean)
}

/** Explains why a module cannot read an entry, if one cannot. The name of each key begins with that of its module. */
export function findEntryProblem(keys: readonly DeclaredKey[], key: string, json: string): string | undefined {
  const { declared, problem } = matchRecord(keys, key, () => parseDefault(json)) ?? {}
  return problem && `The programs that read ${declared?.name} would fail: ${problem}.`
}
