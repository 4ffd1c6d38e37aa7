import type { Field, RecordType, Type } from '../../../lang/ast.ts'
import { memoize } from '../../../lang/lru.ts'
import { acceptedBy } from '../../../lang/module/defaults.ts'
import { formatDefinition, type Signature } from '../../../lang/module/signature.ts'
import { pairVariants } from '../../../lang/module/variants.ts'

/** Compares two versions of a module, and returns a message for each change that could break existing callers. */
export function breakingChanges(before: readonly Signature[], after: readonly Signature[]): readonly string[] {
  return before.flatMap((old) => {
    const next = find(after, old.name)
    const changes = next === undefined ? ['the program is removed'] : [...signatureChanges(old, next)]
    return changes.map((change) => `${old.name}: ${change}`)
  })
}

function* signatureChanges(before: Signature, after: Signature): Generator<string> {
  for (const parameter of before.parameters) {
    const { name } = parameter
    const next = find(after.parameters, name)
    if (next === undefined) yield `the parameter ${name} is removed`
    else yield* describe(`the parameter ${name}`, conflictOf.argument(acceptedBy(parameter))(acceptedBy(next)))
  }
  for (const { name } of missingFields(before.parameters, after.parameters, 'argument')) {
    yield `the new parameter ${name} is required`
  }
  if (before.result === null) return
  if (after.result === null) yield 'the result is removed'
  else yield* describe('the result', conflictOf.result(before.result)(after.result))
}

type Use = 'argument' | 'result'

/** Two incompatible versions of a type, or of a named type inside it. */
type Conflict = readonly [before: Type, after: Type]

function* describe(subject: string, conflict: Conflict | undefined): Generator<string> {
  if (conflict === undefined) return
  const [before, after] = conflict
  const where = before.name === undefined ? '' : `, in the type ${before.name},`
  yield `${subject} changes${where} from ${formatDefinition(before)} to ${formatDefinition(after)}`
}

/** Compares each pair of types only once, because named types are shared. */
const comparing = (use: Use) => memoize((before: Type) => memoize((after: Type) => findConflict(before, after, use)))
const conflictOf = { argument: comparing('argument'), result: comparing('result') }

function findConflict(before: Type, after: Type, use: Use): Conflict | undefined {
  const pairs = use === 'argument' ? partsToCompare(before, after, use) : partsToCompare(after, before, use)
  if (pairs === null) return [before, after]
  for (const [sent, expected] of pairs) {
    const inner = use === 'argument' ? conflictOf[use](sent)(expected) : conflictOf[use](expected)(sent)
    if (inner !== undefined) return inner[0].name === undefined ? [before, after] : inner
  }
  return undefined
}

/**
 * Returns the parts that must be compatible if a value of type `sent` is to fit a receiver that expects the type
 * `expected`, or null if it cannot fit. A result may have extra fields, because callers ignore them. An argument may
 * not, because programs reject unknown fields. A result must keep its optional fields too, because callers would
 * mistake a removed field for one that is not set.
 */
function partsToCompare(sent: Type, expected: Type, use: Use): readonly (readonly [Type, Type])[] | null {
  if (expected.kind === 'optional') return [[sent.kind === 'optional' ? sent.of : sent, expected.of]]
  if (sent.kind === 'union' && expected.kind === 'union') {
    return new Set([...sent.values, ...expected.values]).size === expected.values.length ? [] : null
  }
  if ((sent.kind === 'union' ? 'string' : sent.kind) !== expected.kind) return null
  if ('of' in sent && 'of' in expected) return [[sent.of, expected.of]]
  if (sent.kind !== 'record' || expected.kind !== 'record') return []
  if (sent.variants || expected.variants) {
    const variants = pairVariants(sent, expected)
    return variants.every((pair): pair is readonly [RecordType, RecordType] => pair[1] !== undefined) ? variants : null
  }
  const pairs = sent.fields.flatMap((field) => {
    const other = find(expected.fields, field.name)
    return other === undefined ? [] : [[typeIn(use, field), typeIn(use, other)] as const]
  })
  const keepsFields = pairs.length === (use === 'result' ? expected : sent).fields.length
  return keepsFields && missingFields(sent.fields, expected.fields, use).length === 0 ? pairs : null
}

/** A field with a default is optional in an argument, but present in every result. */
function typeIn(use: Use, field: Field): Type {
  return use === 'argument' ? acceptedBy(field) : field.type
}

function missingFields(sent: readonly Field[], expected: readonly Field[], use: Use): readonly Field[] {
  return expected.filter((field) => typeIn(use, field).kind !== 'optional' && find(sent, field.name) === undefined)
}

function find<T extends { readonly name: string }>(items: readonly T[], name: string): T | undefined {
  return items.find((item) => item.name === name)
}
