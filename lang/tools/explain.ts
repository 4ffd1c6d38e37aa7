import { bind } from '../compile/bind.ts'
import { check } from '../compile/check.ts'
import { blaming } from '../diagnostics/blame.ts'
import { type Note, notesOf } from '../diagnostics/notes.ts'
import { limits } from '../limits.ts'
import { parseShape, treeOf } from '../parse/parse.ts'
import { scan } from '../parse/scan.ts'
import { type CostEstimate, estimateCost } from './explain-cost.ts'
import { type KeySets, keySets } from './explain-keys.ts'
import { formatShape } from './format.ts'

/** A size and its limit. */
export interface Measure {
  readonly is: number
  readonly max: number
}

/** What is known about a program without running it. */
export interface Explanation extends KeySets {
  /**
   * The canonical form of the program, with `‹string›`, `‹int›` and `‹float›` in place of literals. Programs that
   * differ only in literals, comments and spacing have the same shape, which servers parse once.
   */
  readonly shape: string
  /** False if the program never writes, whatever the state. */
  readonly canWrite: boolean
  /** The parameters in the order of their first use, without `$`. `isKey`: the value must be a valid key. */
  readonly parameters: readonly { readonly name: string; readonly isKey: boolean }[]
  /** The variables in the order of their first use. */
  readonly variables: readonly string[]
  /** What the program probably does not mean, in the order of the text. */
  readonly notes: readonly Note[]
  /** The size of the text in UTF-8. */
  readonly bytes: Measure
  readonly tokens: Measure
  readonly nesting: Measure
  /** `max` is the default limit; servers can be configured with another one. */
  readonly cost: CostEstimate & { readonly max: number }
}

/** Explains a program. Throws a LanguageError if it does not compile. */
export function explain(text: string): Explanation {
  return blaming(text, true, () => {
    const scanned = scan(text)
    const tree = treeOf(parseShape({ type: 'parse', shape: scanned.shape }))
    const facts = check(tree)
    bind(facts, scanned.literals)
    const keyOf = (slot: number) => String(scanned.literals[slot])
    return {
      shape: formatShape(tree, text),
      canWrite: facts.canWrite,
      ...keySets(facts, scanned.literals),
      parameters: [...facts.parameters.keys()].map((name) => ({ name, isKey: facts.keyParameters.has(name) })),
      variables: [...facts.variables.keys()],
      notes: notesOf(text, facts, scanned.literals),
      bytes: { is: Buffer.byteLength(text), max: limits.programBytesMax },
      tokens: { is: scanned.tokens, max: limits.programTokensMax },
      nesting: { is: scanned.nesting, max: limits.nestingMax },
      cost: { ...estimateCost(tree.body, keyOf), max: limits.costMax },
    }
  })
}
