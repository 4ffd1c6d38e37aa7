import type { CallExpression } from '../ast.ts'
import type { Builtin } from '../builtins/builtin.ts'
import { ROUNDINGS, UNKNOWN_ROUNDING } from '../builtins/shares.ts'
import { memoize } from '../lru.ts'
import {
  ABSENT,
  ANY,
  BOOL,
  type Case,
  caseOf,
  fromDeclared,
  INT,
  type Inferred,
  type Kind,
  listOf,
  mapOf,
  NEVER,
  NOT_NULL,
  NULL,
  onlyString,
  SCALARS,
  without,
} from './inferred.ts'
import type { Operations } from './operations.ts'
import { INT_DIVISION } from './relations.ts'

const signatureOf = memoize(({ types }: Builtin) => {
  const [parameters = '', result = ''] = types.split('->')
  const parse = (text: string) => ({
    isList: text.includes('['),
    kinds: (text.replace('number', 'int|float').match(/\w+/g) ?? []) as Kind[],
  })
  return { parameters: parameters.split(',').map(parse), result: parse(result) }
})

/** Checks the arguments of a built-in function, and returns the type of its result. */
export function callBuiltin(
  builtin: Builtin,
  call: BuiltinUse,
  given: readonly Inferred[],
  operations: Operations,
): Inferred {
  const { parameters, result } = signatureOf(builtin)
  const args = given.map((type, index) => {
    const { isList = false, kinds = [] } = parameters[index] ?? parameters.at(-1) ?? {}
    const subject = `argument ${index + 1} of ${builtin.signature}`
    const at = call.args[index]?.at ?? call.at
    if (isList) operations.expect(caseOf(type, 'list')?.of ?? NEVER, kinds, `each element in ${subject}`, at)
    return kinds.includes('any') ? type : operations.expect(type, isList ? ['list'] : kinds, subject, at)
  })
  const [first = NEVER] = args
  if (['float', 'round', 'ceil'].includes(call.name) && caseOf(first, 'int')?.hazard !== undefined)
    operations.report(call.at, `the argument of ${call.name} ${INT_DIVISION}`)
  const roundings = call.name === 'mulDiv' ? caseOf(args[3] ?? NEVER, 'string')?.values : undefined
  if ([...(roundings ?? [])].some((rounding) => !ROUNDINGS.has(rounding)))
    operations.report(call.args[3]?.at ?? call.at, UNKNOWN_ROUNDING)
  const hazard = call.name === 'join' ? caseOf(first, 'list')?.hazard : undefined
  if (hazard !== undefined)
    operations.report(
      hazard,
      'this list may be null, and join would silently omit its parts; test for null first, or write ?? []',
    )
  const [kind] = result.kinds as (keyof typeof SCALARS)[]
  if (kind === undefined) return dependentResult(call, args, operations)
  return result.isList ? listOf(SCALARS[kind]) : SCALARS[kind]
}

interface BuiltinUse extends CallExpression {
  /** The second argument, if it is an int literal. */
  readonly position: number | undefined
}

const TYPE_NAMES = fromDeclared({
  kind: 'union',
  name: 'type(x)',
  values: ['null', ...NOT_NULL.map(({ kind }) => kind)],
})

/** The result of a function whose type depends on its arguments. */
function dependentResult(
  { name, at, position }: BuiltinUse,
  args: readonly Inferred[],
  operations: Operations,
): Inferred {
  const { relations } = operations
  const [first = NEVER, second = NEVER, third = NEVER] = args
  const parts = relations.mapCases(first, relations.parts)
  switch (name) {
    case 'type':
      return TYPE_NAMES
    case 'abs':
      return first
    case 'round':
      return args.length === 1 ? INT : first
    case 'sum':
      return caseOf(parts, 'float') === undefined ? (parts === ANY ? ANY : INT) : SCALARS.float
    case 'min':
    case 'max':
      if (args.length === 1) operations.expect(first, ['list'], `the only argument of ${name}`, at)
      if (args.length !== 1) {
        for (const type of args) operations.ordered(type, `each value in ${name}`, at)
      }
      return operations.ordered(args.length === 1 ? parts : relations.joinAll(args), `each value in ${name}`, at)
    case 'contains':
      operations.contained(second, first, at)
      return BOOL
    case 'slice':
      return relations.mapCases(first, ({ kind, of, hazard }) => [{ kind, of, hazard }])
    case 'first':
      return relations.mapCases(first, (one) => one.items?.[0] ?? relations.join(relations.parts(one), NULL))
    case 'append':
      return listOf(relations.join(parts, second))
    case 'remove':
      operations.comparable(parts, second, at)
      return listOf(second.length === 1 && caseOf(second, 'null') ? without(parts, 'null') : parts)
    case 'sort': {
      const rows = caseOf(second, 'string')
        ? relations.mapCases(parts, (one) => (one.items?.length === 2 ? (one.items[1] ?? NEVER) : [one]))
        : parts
      operations.ordered(
        args.length === 1 ? parts : without(operations.element(rows, second, at, position), 'null'),
        'each value to sort by',
        at,
      )
      return listOf(parts)
    }
    case 'reverse':
    case 'unique':
    case 'values':
      return listOf(parts)
    case 'keys':
      return listOf(first === ANY ? SCALARS.string : relations.mapCases(first, (one) => operations.keysOf(one)))
    case 'set':
      return operations.withElement(first, second, third, at)
    case 'unset': {
      const open = relations.mapCases(first, (one) => [
        { ...one, declared: undefined, origin: one.declared ?? one.origin },
      ])
      const rest = operations.withElement(open, second, ABSENT, at)
      const isPartial = first.every(isDeclared)
      return isPartial ? rest.map((one) => (one.fields ? { ...one, isPartial } : one)) : rest
    }
    case 'merge':
      return relations.mapCases(first, (a) => relations.mapCases(second, (b) => merged(a, b, at, operations)))
    default:
      throw new Error(`the result type of ${name} is not described`)
  }
}

function merged(a: Case, b: Case, at: number, operations: Operations): Inferred {
  const { relations } = operations
  const fields = new Map<string, Inferred>()
  for (const name of new Set([...(a.fields?.keys() ?? []), ...(b.fields?.keys() ?? [])])) {
    let later = isDeclared(b) ? (b.fields?.get(name) ?? ABSENT) : relations.field(b, name)
    if (b.isPartial && later === ABSENT && !a.fields?.has(name)) continue
    const earlier = relations.field(a, name)
    // In a patch, an optional field is assumed to be omitted rather than null.
    if (isDeclared(b) && caseOf(later, 'null') && a.fields?.has(name))
      later = [...without(without(later, 'null'), 'absent'), ...ABSENT]
    if (caseOf(earlier, 'string') && onlyString(later) !== undefined && !relations.tags.has(name))
      operations.comparable(earlier, later, at)
    fields.set(name, relations.join(without(later, 'absent'), caseOf(later, 'absent') ? earlier : NEVER))
  }
  return mapOf(fields, relations.join(a.of ?? NEVER, b.of ?? NEVER), a.declared ?? a.origin ?? b.declared ?? b.origin)
}

function isDeclared({ declared, isPartial }: Case): boolean {
  return declared !== undefined || isPartial === true
}
