import type { ModuleNode } from '../ast.ts'
import { bind } from '../compile/bind.ts'
import { check, type Facts } from '../compile/check.ts'
import { withSourcePositions } from '../diagnostics/blame.ts'
import { type Note, notesOf } from '../diagnostics/notes.ts'
import { limits } from '../limits.ts'
import { type CheckedProgram, checkExports, checkModule, transactionFacts, withCallees } from '../module/check.ts'
import { findingsOf } from '../module/findings.ts'
import { calledName } from '../module/names.ts'
import { ResolvedModule } from '../module/resolve.ts'
import { formatSignature } from '../module/signature.ts'
import { ModuleSource } from '../module/source.ts'
import { parseIncrementally } from '../parse/incremental.ts'
import { treeOf } from '../parse/parse.ts'
import { type Scanned, scan } from '../parse/scan.ts'
import { comparePositions } from '../source.ts'
import { type CostEstimate, costOfAny, estimateCost, ModuleCosts } from './explain-cost.ts'
import { type KeySets, keySets } from './explain-keys.ts'
import { formatShape } from './format.ts'

/** A size and its limit. */
export interface Measure {
  readonly is: number
  readonly max: number
}

/** The result of statically analyzing a program and its callees. */
export interface Behaviour extends KeySets {
  /** Whether the program might write. If false, the program is guaranteed to be read-only. */
  readonly canWrite: boolean
  /**
   * The parameters in source order, without `$`. If `isKey` is set, the argument is validated as a key before the
   * program runs.
   */
  readonly parameters: readonly { readonly name: string; readonly isKey: boolean }[]
  /** The variables in the order of their first use. */
  readonly variables: readonly string[]
  /**
   * The indexes that the program reads. Each read needs read access to the prefix that its leading values fix. Absent
   * unless the module declares an index.
   */
  readonly indexes?: readonly string[]
  /**
   * The estimated cost, without the upkeep of indexes. `max` is the default cost limit, but a server can be configured
   * with a different one.
   */
  readonly cost: CostEstimate & { readonly max: number }
}

/** What is known about a program without running it. For a module, the information covers all exported programs. */
export interface Explanation extends Behaviour {
  /**
   * The program's shape: its canonical text, with `‹string›`, `‹int›` and `‹float›` in place of literals. Comments and
   * spacing do not affect the shape. A server needs to parse each shape only once.
   */
  readonly shape: string
  /** Probable mistakes, in source order. `isError` marks the type errors that prevent a module's deployment. */
  readonly notes: readonly (Note & { readonly isError?: boolean })[]
  /** The size of the source code, in UTF-8 bytes. */
  readonly bytes: Measure
  readonly tokens: Measure
  readonly nesting: Measure
  /** The module's name and exported programs. Absent if the text is not a module. */
  readonly module?: {
    readonly name: string
    readonly programs: readonly (Behaviour & { readonly name: string; readonly signature: string })[]
  }
  /**
   * The name of the stored program, if the text is a call such as `call bank.transfer`. The analysis assumes that a
   * stored program can access any key.
   */
  readonly call?: string
}

/** Explains a program, a module, or a call to a stored program. Throws a LanguageError if the text does not compile. */
export function explain(text: string): Explanation {
  return withSourcePositions(text, true, () => {
    const source = new ModuleSource(text)
    const scanned = scan(text, source)
    const { literals } = scanned
    const call = calledName(text)
    if (call !== undefined)
      return { shape: `call ${call};\n`, call, ...UNKNOWN, notes: [], ...measure(text, scanned, 'program') }
    const tree = treeOf(parseIncrementally(scanned.shape))
    if (tree.type === 'module') return explainModule(tree, text, scanned, source)
    const facts = check(tree)
    bind(facts, literals)
    return {
      shape: formatShape(tree, text),
      ...behaviourOf([facts], literals, estimateCost(tree.body, literals)),
      notes: notesOf(text, facts.lints, literals),
      ...measure(text, scanned, 'program'),
    }
  })
}

function explainModule(tree: ModuleNode, text: string, scanned: Scanned, source: ModuleSource): Explanation {
  const { literals } = scanned
  const module = new ResolvedModule(tree, literals)
  const checked = checkModule(module)
  const exported = checkExports(module, checked).map((program) => ({
    ...program,
    transaction: transactionFacts(program),
  }))
  const transactions = exported.map(({ transaction }) => transaction)
  for (const facts of transactions) bind(facts, literals)
  const lints = checked.flatMap(({ facts }) => facts.lints)
  const { findings } = findingsOf(module, checked, source, literals)
  const costs = new ModuleCosts(checked, literals)
  const indexesOf = (entries: readonly CheckedProgram[]) => {
    const read = entries.flatMap((entry) => withCallees(entry)).flatMap(({ facts }) => [...facts.readIndexes])
    return module.indexes.size > 0 && { indexes: [...new Set(read.map(({ name }) => name))] }
  }
  const programs = exported.map((program) => ({
    name: program.declaration.name,
    signature: formatSignature(program.declaration),
    ...behaviourOf([program.transaction], literals, costs.estimate(program.declaration)),
    ...indexesOf([program]),
  }))
  return {
    shape: formatShape(tree, text),
    module: { name: tree.name, programs },
    ...behaviourOf(transactions, literals, costOfAny(programs.map(({ cost }) => cost))),
    ...indexesOf(exported),
    notes: [
      ...notesOf(text, lints, literals),
      ...findings.map((note) => ({ ...note, isError: note.severity === 'error' })),
    ].sort((a, b) => comparePositions(a.position, b.position)),
    ...measure(text, scanned, 'module'),
  }
}

function behaviourOf(programs: readonly Facts[], literals: Scanned['literals'], cost: CostEstimate): Behaviour {
  const names = (field: 'parameters' | 'keyParameters' | 'variables') =>
    new Set(programs.flatMap((facts) => [...facts[field].keys()]))
  const keyParameters = names('keyParameters')
  return {
    canWrite: programs.some(({ canWrite }) => canWrite),
    ...keySets(programs, literals),
    parameters: [...names('parameters')].map((name) => ({ name, isKey: keyParameters.has(name) })),
    variables: [...names('variables')],
    cost: { ...cost, max: limits.costMax },
  }
}

function measure(text: string, { tokens, nesting }: Scanned, kind: 'program' | 'module') {
  return {
    bytes: { is: Buffer.byteLength(text), max: limits[`${kind}BytesMax`] },
    tokens: { is: tokens, max: limits[`${kind}TokensMax`] },
    nesting: { is: nesting, max: limits.nestingMax },
  }
}

const ANY_KEYS = { keys: [], parameters: [], computed: true }

/** Worst-case assumptions about a stored program. We cannot analyze it, because only the cluster has its source. */
const UNKNOWN: Behaviour = {
  canWrite: true,
  reads: ANY_KEYS,
  scans: ANY_KEYS,
  writes: ANY_KEYS,
  parameters: [],
  variables: [],
  cost: { least: 0, most: null, dependsOn: [], max: limits.costMax },
}
