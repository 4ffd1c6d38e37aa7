import type { Block, Comprehension, DeclaredKey, Expression, For, Scan } from '../ast.ts'
import type { Finding } from '../diagnostics/rules.ts'
import { costs, GROWTH_GUIDE, limits } from '../limits.ts'
import { memoize } from '../lru.ts'
import type { Value } from '../value.ts'
import { childrenOf, type TreeNode } from '../walk.ts'
import type { CheckedProgram } from './check.ts'

/** Guesses for the costs that depend on the data. test/docs/budget.test.ts compares the estimate with real runs. */
const FIELD_COST = 2
const CALL_COST = 10
const LIST_COLUMN_ENTRIES = 3
const YIELDED_COLUMNS = 4

/** A list of records: the result of a scan, or the name of a parameter. */
type Source = Scan | string

interface Estimate {
  /** The cost of one run, if each list of unknown length has one element. */
  readonly cost: number
  /** The cost of each element of a list, including all loops over the list. */
  readonly perRecord: ReadonlyMap<Source, number>
}

/**
 * Finds each scan whose literal `limit` allows more records than the program can process within its budget. The
 * estimate assumes small values, that the most expensive branch runs, and that a write changes every index of its key.
 */
export function findLargeLimits(programs: readonly CheckedProgram[], literals: readonly Value[]): readonly Finding[] {
  const upkeep = upkeepCosts(programs[0]?.indexes ?? new Map())
  const isMinBuiltIn = !programs.some(({ declaration }) => declaration.name === 'min')
  const capOf = (node: Expression | null): number => {
    if (node?.type === 'call' && node.name === 'min' && isMinBuiltIn) return Math.min(...node.args.map(capOf))
    return node?.type === 'literal' ? Number(literals[node.slot]) : Number.POSITIVE_INFINITY
  }
  const lengthOf = (source: Source): number => {
    const cap = typeof source === 'string' ? 1 : capOf(source.limit)
    return Number.isFinite(cap) ? cap : 1
  }

  const estimate = memoize(({ declaration, callees, keys, indexes }: CheckedProgram): Estimate => {
    const perRecord = new Map<Source, number>()
    const sources = new Map<string, Source | undefined>(declaration.parameters.map(({ name }) => [name, name]))
    const keyVariables = new Map<string, DeclaredKey | undefined>()
    let loopDepth = 0

    const sourceOf = (node: Expression | undefined): Source | undefined => {
      if (node?.type === 'variable') return sources.get(node.name)
      if (node?.type === 'comprehension' && node.condition === null) return sourceOf(node.each)
      if (node?.type !== 'path') return node?.type === 'scan' ? node : undefined
      const isItems = node.steps.every((step) => step.type === 'member' && step.name === 'items')
      return isItems ? sourceOf(node.target) : undefined
    }
    const keyOf = (node: Expression): DeclaredKey | undefined => {
      if (node.type === 'call') return keys.get(node.name) ?? indexes.get(node.name)?.key
      if (node.type === 'scan') return keyOf(node.prefix)
      if (node.type === 'comprehension') return keyOf(node.item.type === 'variable' ? node.each : node.item)
      return node.type === 'variable' ? keyVariables.get(node.name) : undefined
    }
    const recordCost = (node: Expression): number => {
      const type = keyOf(node)?.value
      return type?.kind === 'record' ? FIELD_COST * type.fields.length : 0
    }
    /** Charges `cost` to each element of the list, and returns the total. An excess is reported for this list alone. */
    const forEach = (list: Expression | undefined, cost: number): number => {
      const source = sourceOf(list)
      if (source === undefined) return cost
      perRecord.set(source, (perRecord.get(source) ?? 0) + cost)
      const all = cost * lengthOf(source)
      return all > limits.costMax ? cost : all
    }
    const total = (nodes: readonly (TreeNode | null)[]): number =>
      nodes.reduce((sum, node) => sum + (node === null ? 0 : costs.step + costOf(node)), 0)

    const loopCost = (loop: For | Comprehension): number => {
      const [name] = loop.names
      const listCost = costOf(loop.each)
      const shadowed = keyVariables.get(name)
      keyVariables.set(name, keyOf(loop.each))
      loopDepth += 1
      const bodyCost = total(childrenOf(loop).filter((child) => child !== loop.each))
      loopDepth -= 1
      if (loop.type === 'comprehension') keyVariables.set(name, shadowed)
      return listCost + forEach(loop.each, bodyCost)
    }
    /** A branch that leaves its loop runs for one element at most. */
    const branchCost = (body: Block): number => {
      const cost = total(body)
      return loopDepth > 0 && ['break', 'return', 'abort'].includes(body.at(-1)?.type ?? '') ? 0 : cost
    }

    const costOf = (node: TreeNode): number => {
      if (node.type === 'for' || node.type === 'comprehension') return loopCost(node)
      if (node.type === 'if') {
        const bodies = [...node.branches.map(({ body }) => body), node.otherwise]
        return total(node.branches.map(({ condition }) => condition)) + Math.max(...bodies.map(branchCost))
      }
      if (node.type === 'conditional') {
        const values = [...node.choices.map(({ value }) => value), node.otherwise]
        return total(node.choices.map(({ condition }) => condition)) + Math.max(...values.map(costOf))
      }
      const cost = total(childrenOf(node))
      switch (node.type) {
        case 'assignment':
          if (node.steps.length > 0) return cost
          sources.set(node.name, sourceOf(node.value))
          keyVariables.set(node.name, keyOf(node.value))
          return cost
        case 'scan': {
          const isIndex = node.prefix.type === 'call' && indexes.has(node.prefix.name)
          const lookup = isIndex && node.yields !== 'columns' ? costs.get : 0
          const fields = node.yields === undefined ? recordCost(node) : YIELDED_COLUMNS * costs.column
          return cost + costs.scan + forEach(node, costs.entry + lookup + fields)
        }
        case 'put':
          return cost + costs.untouched + recordCost(node.key) + 2 * (upkeep.get(keyOf(node.key)) ?? 0)
        case 'delete':
          return cost + forEach(node.key, costs.untouched + (upkeep.get(keyOf(node.key)) ?? 0))
        case 'call': {
          const callee = callees.get(node.name)
          if (callee === undefined) return cost + CALL_COST
          const called = estimate(callee)
          return callee.declaration.parameters.reduce((sum, { name }, position) => {
            const each = called.perRecord.get(name) ?? 0
            return sum - each + forEach(node.args[position], each)
          }, cost + called.cost)
        }
        default:
          return 'key' in node ? cost + costs.get + recordCost(node.key) : cost
      }
    }
    return { cost: total(declaration.body), perRecord }
  })

  return programs
    .flatMap((program) => [...estimate(program).perRecord])
    .flatMap(([source, cost]): Finding[] => {
      const fitting = Math.max(1, Math.min(limits.scanEntriesMax, Math.floor(limits.costMax / cost)))
      if (typeof source === 'string' || !(lengthOf(source) > fitting)) return []
      const sentence = `one transaction may be able to process only about ${fitting} of these records; lower the limit, and repeat the call; see ${GROWTH_GUIDE}`
      return [{ at: source.at, rule: 'large-limit', sentence }]
    })
}

/** Returns, for each indexed key, the cost of adding or removing the entries of one record. */
function upkeepCosts(indexes: CheckedProgram['indexes']): ReadonlyMap<DeclaredKey | undefined, number> {
  const upkeep = new Map<DeclaredKey, number>()
  for (const { key, columns, count } of indexes.values()) {
    const entries = columns.some(({ isList }) => isList) ? LIST_COLUMN_ENTRIES : 1
    const entryCost = count === undefined ? costs.indexEntry : 2 * costs.indexEntry + costs.counter
    upkeep.set(key, (upkeep.get(key) ?? 0) + entries * entryCost)
  }
  return upkeep
}
