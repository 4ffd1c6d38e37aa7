import type { DeclaredIndex, Expression } from '../ast.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import type { Finding } from '../diagnostics/rules.ts'
import { AMBIGUOUS_BOUND, boundValues, calledIndex } from '../indexes/definition.ts'
import { memoize } from '../lru.ts'
import type { CheckedProgram } from '../module/check.ts'
import { partType } from '../module/conform.ts'
import { flatten } from '../walk.ts'

/** Finds the unique indexes that reject nothing, the totals that omit records, and the bounds that `key(…)` has built elsewhere. */
export function checkIndexes(indexes: readonly DeclaredIndex[], programs: readonly CheckedProgram[]): Finding[] {
  if (indexes.length === 0) return []
  const useless = indexes.filter(isAlwaysUnique).map(({ name, key, at }): Finding => {
    const sentence = `${name} contains all parts of the key ${key.name}, so it can never reject a duplicate; leave out the part that identifies the record`
    return { at, rule: 'always-unique', sentence }
  })
  return [
    ...useless,
    ...indexes.flatMap(findOptionalColumns),
    ...programs.flatMap((program) => followKeyCalls(program).findings),
  ]
}

/** A record without a grouped column belongs to no group. One that only lacks a later column is missing from its group. */
function findOptionalColumns({ name, key, columns, count, sum }: DeclaredIndex): Finding[] {
  return columns
    .slice(count?.length ?? columns.length)
    .filter((column) => column.part === undefined && partType(key.value, column.name).kind === 'optional')
    .map((column) => {
      const totals = sum === undefined ? 'counts' : 'counts and sums'
      const sentence = `the ${totals} of ${name} omit every record without ${abbreviate(column.name)}; make the field required, or count in another index without it`
      return { at: column.at, rule: 'optional-column', sentence }
    })
}

function isAlwaysUnique({ isUnique, key, columns }: DeclaredIndex): boolean {
  return isUnique && key.parameters.every(({ name }) => columns.some((column) => column.name === name))
}

/** Follows the results of `key(…)` through variables and results, in source order. Other paths fail at run time. */
const followKeyCalls = memoize((program: CheckedProgram): { findings: Finding[]; returnedParts: number } => {
  const variables = new Map<string, number>()
  /** The number of arguments of the `key(…)` that the value may come from, or 0. */
  const countParts = (node: Expression): number => {
    if (node.type === 'variable') return variables.get(node.name) ?? 0
    if (node.type === 'logic') return Math.max(...node.operands.map(countParts))
    if (node.type === 'conditional')
      return Math.max(countParts(node.otherwise), ...node.choices.map(({ value }) => countParts(value)))
    if (node.type !== 'call') return 0
    const callee = program.callees.get(node.name)
    return callee ? followKeyCalls(callee).returnedParts : node.name === 'key' ? node.args.length : 0
  }
  const findings: Finding[] = []
  let returnedParts = 0
  for (const node of flatten(program.declaration.body)) {
    if (node.type === 'assignment') variables.set(node.name, countParts(node.value))
    if (node.type === 'return' && node.value) returnedParts = Math.max(returnedParts, countParts(node.value))
    if (node.type !== 'scan' || node.prefix.type !== 'call') continue
    const openColumns = (calledIndex(node.prefix, program)?.columns.length ?? 0) - node.prefix.args.length
    for (const bound of [node.from, node.to].filter((each) => each !== null)) {
      const parts = boundValues(bound, (name) => program.callees.has(name))[0] === bound ? countParts(bound) : 0
      if (parts > 0 && parts <= openColumns)
        findings.push({ at: bound.at, rule: 'index-bound', sentence: AMBIGUOUS_BOUND })
    }
  }
  return { findings, returnedParts }
})
