import type { CheckedProgram } from '../module/check.ts'
import { flatten } from '../walk.ts'
import type { Expressions } from './expressions.ts'
import { caseOf, nameOf, onlyString } from './inferred.ts'
import type { Operations } from './operations.ts'
import { quote } from './relations.ts'

/**
 * Finds misspelled fields in `merge(record, {…})`, for a result that never meets the record's type again. Adding a field
 * is often intended, so its name must resemble that of a declared field, and its value must fit that field.
 */
export function checkSimilarFields({ declaration }: CheckedProgram, expressions: Expressions, operations: Operations) {
  const { relations } = operations
  if ([...operations.findings.values()].some(({ rule }) => rule === 'extra-field')) return
  for (const node of flatten(declaration.body)) {
    const [target, patch] = node.type === 'call' && expressions.builtinOf(node) === 'merge' ? node.args : []
    const map = target && caseOf(expressions.typeOf(target), 'map')
    const record = map?.declared ?? map?.origin
    if (record?.kind !== 'record' || patch?.type !== 'map') continue
    for (const { key, value, at } of patch.entries) {
      const name = onlyString(expressions.typeOf(key)) ?? ''
      if (name.length < 4 || map?.fields?.has(name)) continue
      const fitting = record.fields.filter(({ type }) => !relations.misfit(expressions.typeOf(value), type))
      const advice = relations.suggest(
        name,
        fitting.map((field) => field.name),
      )
      if (advice) operations.report(at, `${nameOf(record)} has no field ${quote(name)}${advice}`, 'similar-field')
    }
  }
}
