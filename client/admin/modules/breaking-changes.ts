import type { Field, Type } from '../../../lang/ast.ts'
import { formatType, type Signature } from '../../../lang/module/signature.ts'

/** Compares two versions of a module, and returns a message for each change that could break existing callers. */
export function breakingChanges(before: readonly Signature[], after: readonly Signature[]): readonly string[] {
  return before.flatMap((old) => {
    const next = find(after, old.name)
    const changes = next === undefined ? ['the program is removed'] : [...signatureChanges(old, next)]
    return changes.map((change) => `${old.name}: ${change}`)
  })
}

function* signatureChanges(before: Signature, after: Signature): Generator<string> {
  for (const { name, type } of before.parameters) {
    const next = find(after.parameters, name)?.type
    if (next === undefined) yield `the parameter ${name} is removed`
    else if (!fits(type, next, 'argument')) {
      yield `the parameter ${name} changes from ${formatType(type)} to ${formatType(next)}`
    }
  }
  for (const { name } of missingFields(before.parameters, after.parameters)) {
    yield `the new parameter ${name} is required`
  }
  if (before.result === null) return
  if (after.result === null) yield 'the result is removed'
  else if (!fits(after.result, before.result, 'result')) {
    yield `the result changes from ${formatType(before.result)} to ${formatType(after.result)}`
  }
}

/**
 * Whether a value of type `sent` is compatible with a receiver that expects type `expected`. A result may have extra
 * fields, because callers ignore them. An argument may not, because programs reject unknown fields. A result must
 * keep its optional fields too, because callers would mistake a removed field for one that is not set.
 */
function fits(sent: Type, expected: Type, use: 'argument' | 'result'): boolean {
  if (expected.kind === 'optional') return fits(sent.kind === 'optional' ? sent.of : sent, expected.of, use)
  if (sent.kind !== expected.kind) return false
  if ('of' in sent && 'of' in expected) return fits(sent.of, expected.of, use)
  if (sent.kind !== 'record' || expected.kind !== 'record') return true
  if (use === 'result' && expected.fields.some(({ name }) => find(sent.fields, name) === undefined)) return false
  if (missingFields(sent.fields, expected.fields).length > 0) return false
  return sent.fields.every(({ name, type }) => {
    const field = find(expected.fields, name)
    return field === undefined ? use === 'result' : fits(type, field.type, use)
  })
}

function missingFields(sent: readonly Field[], expected: readonly Field[]): readonly Field[] {
  return expected.filter(({ name, type }) => type.kind !== 'optional' && find(sent, name) === undefined)
}

function find<T extends { readonly name: string }>(items: readonly T[], name: string): T | undefined {
  return items.find((item) => item.name === name)
}
