import { statementStart } from './infer.ts'
import { isName, itemsOf, openBrackets, Source } from './source.ts'
import type { Description } from './suggestion.ts'
import { describeCallable } from './symbols.ts'

export interface CallHelp extends Description {
  /** The range of each parameter in `detail`. */
  readonly parameters: readonly [start: number, end: number][]
  /** The index of the parameter at the cursor. */
  readonly active: number
}

/** Describes the innermost call whose arguments contain the cursor. */
export function describeCall(source: Source, cursor: number): CallHelp | undefined {
  const section = source.sectionAt(cursor)
  const tokens = section?.tokens.filter(({ end }) => end <= cursor) ?? []
  const statement = statementStart(tokens, tokens.length)
  for (const open of openBrackets(tokens, tokens.length).toReversed()) {
    const isCall =
      tokens[open]?.text === '(' && open > statement && (section?.kind === 'other' || open > (section?.body ?? 0))
    const called = isCall ? describeCallable(source, tokens[open - 1]?.text ?? '') : undefined
    if (called === undefined) continue
    const { tokens: signature } = new Source(called.detail)
    const list = signature.findIndex(({ text }) => text === '(')
    // A call omits the fixed strings of a key. In an index, a string names a field.
    const parameters = itemsOf(signature, list)
      .filter(([first]) => isName(first) || first?.text === '.' || (first && signature[list - 2]?.text === 'of'))
      .map((item): [number, number] => [item[0]?.start ?? 0, item.at(-1)?.end ?? 0])
    const last = called.detail.includes('...') ? parameters.length - 1 : Number.POSITIVE_INFINITY
    return { ...called, parameters, active: Math.min(itemsOf(tokens, open).length - 1, last) }
  }
  return undefined
}
