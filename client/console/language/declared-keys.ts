import type { Type } from '../../../lang/ast.ts'
import { ResolvedModule } from '../../../lang/module/resolve.ts'
import { formatKey } from '../../../lang/module/signature.ts'
import { parseShape, treeOf } from '../../../lang/parse/parse.ts'
import { scan } from '../../../lang/parse/scan.ts'

/** What the Data page needs to know about a declared key. */
export interface KeyLayout {
  /** The key's name, with its module: `bank.account`. */
  readonly name: string
  /** The name and parts as declared: `bank.account("account", name: string)`. */
  readonly signature: string
  readonly parts: readonly (string | { readonly name: string; readonly type: Type })[]
  /** The fields in the declared order. Empty if the value is not a record. */
  readonly fields: readonly { readonly name: string; readonly isRequired: boolean }[]
}

/** Returns the keys that a deployed module declares. Does not check the module's programs. */
export function declaredKeys(source: string): readonly KeyLayout[] {
  const { shape, literals } = scan(source)
  const tree = treeOf(parseShape({ type: 'parse', shape }))
  if (tree.type !== 'module') return []
  return Array.from(new ResolvedModule(tree, literals).keys.values(), (key) => ({
    name: `${tree.name}.${key.name}`,
    signature: `${tree.name}.${formatKey(key)}`,
    parts: key.parts,
    fields: (key.value.kind === 'record' ? key.value.fields : []).map(({ name, type }) => ({
      name,
      isRequired: type.kind !== 'optional' && type.kind !== 'any',
    })),
  }))
}
