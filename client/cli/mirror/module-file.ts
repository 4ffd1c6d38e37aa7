// Compares a module's file with its deployed version. The file may omit keys and fields, but must not contradict it.
import type { DeclaredKey, Type } from '../../../lang/ast.ts'
import { memoize } from '../../../lang/lru.ts'
import { required } from '../../../lang/module/conform.ts'
import { hasDefaults } from '../../../lang/module/defaults.ts'
import { fieldNamed, pairVariants } from '../../../lang/module/variants.ts'
import { hasSameLayout } from '../../admin/modules/archives.ts'
import type { Fault } from './refusal.ts'
import { type Column, columnsOf, matchRelations, narrowsParts, type Relation, shownJson } from './relations.ts'

/** Whether one of the `deployed` keys has the layout of `key`, and all its fields with the same defaults. */
export function isDeployed(key: DeclaredKey, deployed: readonly DeclaredKey[]): boolean {
  const hasKeys = (each: DeclaredKey) => hasSameLayout(each, key) && !narrowsParts(each, key)
  return deployed.some((each) => hasKeys(each) && hasFields(key.value, each.value))
}

/** Finds the views that the file's `keys` would change, but not to the deployed version. */
export function findOmissions(
  stored: readonly Relation[],
  keys: readonly DeclaredKey[],
  deployed: readonly DeclaredKey[],
): readonly Fault[] {
  const heirs = new Map(Array.from(matchRelations(stored, keys), ([key, relation]) => [relation, key]))
  const sqlOf = (columns: readonly Column[]) =>
    new Map(columns.map((column) => [column.origin, `${column.type} ${shownJson(column)}`]))
  return [...matchRelations(stored, deployed)].flatMap(([twin, relation]) => {
    const { name, columns } = relation
    const heir = heirs.get(relation)
    const wanted = sqlOf(columnsOf(twin, []))
    const next = sqlOf(heir ? columnsOf(heir, []) : [])
    const shown = [...sqlOf(columns.filter(({ isDeclared }) => isDeclared))].filter(([origin]) => wanted.has(origin))
    if (shown.every(([origin, sql]) => [sql, wanted.get(origin)].includes(next.get(origin)))) return []
    return {
      acceptance: 'changes',
      text: `the module's file lacks values of ${name} that are still deployed (it may be outdated)`,
    }
  })
}

const hasFields = (own: Type, deployed: Type): boolean => hasFieldsOnce(required(own))(required(deployed))

const containsRecord = (type: Type): boolean => type.kind === 'record' || ('of' in type && containsRecord(type.of))

/**
 * Compares each pair once, because named types are shared. A value of another type appears in `_problems`, but undeclared
 * fields and wrong defaults would not.
 */
const hasFieldsOnce = memoize((own: Type) =>
  memoize((deployed: Type): boolean => {
    if ('of' in own && 'of' in deployed) return hasFields(own.of, deployed.of)
    if (own.kind !== 'record' || deployed.kind !== 'record') return !containsRecord(deployed) && !hasDefaults(own)
    // The variants share the column of a field, so one of them cannot omit it.
    return pairVariants(own, deployed).every(([variant, twin = variant]) =>
      own.fields.every(({ name }) => {
        const mine = fieldNamed(variant, name)
        const field = fieldNamed(twin, name)
        if (mine === undefined || field === undefined) return mine === field
        return field.defaultText === mine.defaultText && hasFields(mine.type, field.type)
      }),
    )
  }),
)
