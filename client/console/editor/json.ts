import { codeFolding, foldGutter, foldKeymap, foldService } from '@codemirror/language'
import type { EditorState, Extension, Line } from '@codemirror/state'
import { Decoration, keymap, MatchDecorator, ViewPlugin, type ViewUpdate } from '@codemirror/view'

/** Matches a map key, a string value, a number or a constant. */
const TOKEN = /("(?:[^"\\]|\\.)*")(?=\s*:)|("(?:[^"\\]|\\.)*")|(-?\d[\d.eE+-]*)|\b(?:true|false|null)\b/g

const matcher = new MatchDecorator({
  regexp: TOKEN,
  decoration: ([, name, string, number]) =>
    Decoration.mark({ class: `look-${name ? 'function' : string ? 'string' : number ? 'number' : 'constant'}` }),
})

/** Highlights only the visible text, so the cost is independent of the value's size. */
const colours = ViewPlugin.define(
  (view) => ({
    decorations: matcher.createDeco(view),
    update(update: ViewUpdate) {
      this.decorations = matcher.updateDeco(update, this.decorations)
    },
  }),
  { decorations: ({ decorations }) => decorations },
)

/**
 * Returns the foldable range for a line that ends with an opening bracket. The range covers the following lines that
 * are indented more deeply.
 */
function foldOf(state: EditorState, from: number, to: number): { readonly from: number; readonly to: number } | null {
  const opening = state.doc.lineAt(from)
  if (!/[[{]\s*$/.test(opening.text)) return null
  for (let number = opening.number + 1; number <= state.doc.lines; number += 1) {
    const line = state.doc.line(number)
    if (line.text.trim() !== '' && indentOf(line) <= indentOf(opening))
      return { from: to, to: line.from + indentOf(line) }
  }
  return null
}

function indentOf({ text }: Line): number {
  return text.length - text.trimStart().length
}

/** Highlights and folds JSON. */
export const json: Extension = [
  colours,
  foldService.of(foldOf),
  codeFolding(),
  foldGutter(),
  keymap.of([...foldKeymap]),
]
