import { hasZone } from '../builtins/weights.ts'
import type { Release } from '../diagnostics/rules.ts'
import { flatten, type TreeNode } from '../walk.ts'
import type { ResolvedModule } from './resolve.ts'
import type { ModuleSource } from './source.ts'

/** The age of a module's newest syntax. */
export interface SyntaxLevel {
  /** The feature that a node needs in order to run the module (see `FEATURES`). Undefined if 0.2.0 can run it. */
  readonly feature: 'types' | 'declaredKeys' | 'indexes' | 'counts' | 'calendars' | 'savepoints' | undefined
  /** The release whose checker decides which errors prevent a deployment. */
  readonly release: Release
}

/** Every addition to the language must appear here, or a module could be deployed to nodes that cannot run it. */
export function syntaxLevelOf(module: ResolvedModule, source: ModuleSource): SyntaxLevel {
  const { types, keys, indexes, constants, programs, hasLiterals, hasLeadingBar } = module
  const nodes = programs.flatMap(({ body }) => flatten(body))
  const declared = new Set([...keys.keys(), ...indexes.keys(), ...programs.map(({ name }) => name)])
  const builtinCalls = nodes.filter((node) => node.type === 'call').filter(({ name }) => !declared.has(name))
  const calls = (...names: string[]) => builtinCalls.some(({ name }) => names.includes(name))

  if (
    calls('mulDiv', 'allocate') ||
    nodes.some(({ type }) => type === 'try') ||
    constants.size > 0 ||
    hasLeadingBar ||
    source.hasDigitSeparator
  )
    return { feature: 'savepoints', release: '0.9.0' }
  if (builtinCalls.some(({ name, args }) => hasZone(name, args.length)) || calls('addDays', 'addMonths'))
    return { feature: 'calendars', release: '0.7.0' }
  if (
    calls('first', 'log') ||
    nodes.some(isShortForm) ||
    nodes.some((node) => node.type === 'scan' && (node.yields ?? node.offset) !== undefined) ||
    [...types.keys()].some(({ definition }) => 'base' in definition) ||
    [...indexes.values()].some(({ count }) => count)
  )
    return { feature: 'counts', release: '0.6.0' }
  if (indexes.size > 0 || nodes.some((node) => node.type === 'scan' && node.isPage))
    return { feature: 'indexes', release: '0.5.0' }
  if (keys.size > 0) return { feature: 'declaredKeys', release: '0.4.0' }
  if (hasLiterals || types.size > 0 || programs.some(({ variables }) => variables.size > 0))
    return { feature: 'types', release: '0.3.0' }
  // `caller()` dates from 0.3.0, but released versions deploy such a module despite type errors.
  return { feature: calls('caller') ? 'types' : undefined, release: '0.2.0' }
}

/** Whether a node is `x ?? abort …` or `{name}`. */
function isShortForm(node: TreeNode): boolean {
  if (node.type === 'logic') return node.operands.at(-1)?.type === 'abort'
  return node.type === 'map' && node.entries.some(({ isShort }) => isShort)
}
