import { indentService, indentUnit } from '@codemirror/language'
import { EditorState, type Extension } from '@codemirror/state'
import { highlight } from '../../../../lang/tools/highlight.ts'
import { INDENT } from '../../../../lang/tools/layout.ts'

const OPENING = '([{'
const CLOSING = ')]}'

/**
 * Returns the indentation level of a line. `before` is all the text that precedes the line. `begun` is the text on the
 * line so far, which matters only if it starts with closing brackets.
 */
export function levelAfter(before: string, begun: string): number {
  /** The line number of each unclosed bracket. Brackets opened on the same line share one level of indentation. */
  const open: number[] = []
  let line = 0
  let previous = 0
  for (const { start, end, look } of highlight(before)) {
    line += before.slice(previous, start).split('\n').length - 1
    previous = start
    const sign = look === 'sign' ? before.slice(start, end) : ''
    if (sign !== '' && OPENING.includes(sign)) open.push(line)
    else if (sign !== '' && CLOSING.includes(sign)) open.pop()
  }
  for (const _ of /^[\s)\]}]*/.exec(begun)?.[0].replace(/\s/g, '') ?? '') open.pop()
  return new Set(open).size
}

/**
 * Indents code as the user types, following the formatter's rules. A line is indented when it is created, and again
 * when the user starts it with a closing bracket.
 */
export const indentation: Extension = [
  indentUnit.of(INDENT),
  indentService.of((context, offset) => {
    const before = context.state.sliceDoc(0, offset)
    return levelAfter(before, context.textAfterPos(offset)) * INDENT.length
  }),
  EditorState.languageData.of(() => [{ indentOnInput: /^\s*[)\]}]$/, commentTokens: { line: '//' } }]),
]
