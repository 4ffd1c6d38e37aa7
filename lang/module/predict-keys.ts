import type { CallExpression } from '../ast.ts'
import { fillParts, joinKey, keyPartProblem } from '../key-parts.ts'
import { keyProblem } from '../keys.ts'
import { limits } from '../limits.ts'
import { opened, type Value } from '../value.ts'
import { isList, isMap } from '../value-operations.ts'
import { childrenOf, type TreeNode } from '../walk.ts'
import type { CheckedProgram } from './check.ts'
import { defaultOf } from './defaults.ts'

/** A value computed from the arguments and literals alone, or undefined if the value cannot be predicted. */
type Predicted = Value | undefined

/**
 * Predicts which keys a program will use, so that they can be fetched from a database in one round trip. The prediction
 * visits every branch, but evaluates only the kinds of expressions that are commonly used to build keys. A wrong
 * prediction affects only performance.
 */
export function predictKeys(program: CheckedProgram, args: readonly Predicted[], literals: readonly Value[]): string[] {
  const keys = new Set<string>()
  let stepsLeft = STEPS_MAX

  function run({ declaration, callees }: CheckedProgram, values: readonly Predicted[]): Predicted {
    const variables = new Map<string, Predicted>(
      declaration.parameters.map((field, index) => [field.name, values[index] ?? defaultOf(field) ?? undefined]),
    )
    let result: Predicted

    function call({ name, args }: CallExpression): Predicted {
      const parts = args.map(visit)
      const callee = callees.get(name)
      if (callee !== undefined) return run(callee, parts)
      const declared = program.keys.get(name)
      if (declared !== undefined) return join(fillParts(declared.parts, parts))
      if (name === 'entry') return use(parts[0])
      if (name === 'str') return concatenate(parts)
      return name === 'key' ? join(parts) : undefined
    }

    function join(parts: readonly Predicted[]): Predicted {
      if (!parts.every(isPart)) return undefined
      stepsLeft -= parts.join('/').length / KEY_UNITS_PER_STEP
      return stepsLeft > 0 ? joinKey(parts) : undefined
    }

    function visit(node: TreeNode): Predicted {
      if (stepsLeft-- <= 0) return undefined
      switch (node.type) {
        case 'literal':
          return literals[node.slot]
        case 'variable':
          return variables.get(node.name)
        case 'call':
          return call(node)
        case 'template':
          return concatenate(
            node.texts.flatMap((text, index) => [text, ...node.values.slice(index, index + 1)]).map(visit),
          )
        case 'sum': {
          const parts = [node.first, ...node.terms.map(({ operand }) => operand)].map(visit)
          return typeof parts[0] === 'string' ? concatenate(parts) : undefined
        }
        case 'path':
          stepsLeft -= node.steps.length
          return node.steps.reduce((value: Predicted, step) => {
            const map = opened(value ?? null)
            return step.type === 'member' && isMap(map) ? map.get(step.name) : undefined
          }, visit(node.target))
        case 'assignment': {
          const value = visit(node.value)
          if (node.steps.length === 0) variables.set(node.name, node.operator === '=' ? value : undefined)
          return undefined
        }
        case 'for':
        case 'comprehension': {
          const list = opened(visit(node.each) ?? null)
          for (const item of isList(list) && node.names.length === 1 ? list : [undefined]) {
            if (stepsLeft-- <= 0) break
            for (const name of node.names) variables.set(name, item)
            visitAll(node.type === 'for' ? node.body : [node.condition, node.item])
          }
          return undefined
        }
        case 'return':
          result = node.value === null ? undefined : visit(node.value)
          return undefined
        default:
          if (node.type === 'put') visit(node.value)
          return 'key' in node ? use(visit(node.key)) : visitAll(childrenOf(node))
      }
    }

    function visitAll(nodes: readonly (TreeNode | null)[]): undefined {
      for (const node of nodes) if (node !== null) visit(node)
    }

    visitAll(declaration.body)
    return result
  }

  function use(key: Predicted): undefined {
    if (typeof key === 'string' && isPart(key) && keyProblem(key) === undefined) keys.add(key)
  }

  run(program, args)
  return [...keys]
}

function concatenate(parts: readonly Predicted[]): Predicted {
  return parts.every(isPart) ? parts.join('') : undefined
}

function isPart(part: Predicted): part is string | bigint | number {
  return typeof part === 'string' ? part.length <= limits.keyBytesMax : keyPartProblem(part) === undefined
}

/**
 * The maximum number of syntax tree nodes that key prediction visits. A limit is needed because calls and loops can
 * cause the same nodes to be visited many times.
 */
const STEPS_MAX = 5_000
const KEY_UNITS_PER_STEP = 8
