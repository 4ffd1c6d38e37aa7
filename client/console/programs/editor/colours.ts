import type { Range } from '@codemirror/state'
import { Decoration, type DecorationSet, type EditorView, ViewPlugin, type ViewUpdate } from '@codemirror/view'
import { highlight, type Span } from '../../../../lang/tools/highlight.ts'

/** Highlights the visible part of the program. Each highlighted span gets a CSS class that starts with `look-`. */
export const colours = ViewPlugin.define(
  (view) => {
    let spans = highlight(view.state.doc.toString())
    return {
      decorations: visible(view, spans),
      update({ docChanged, viewportChanged, state, view }: ViewUpdate) {
        if (docChanged) spans = highlight(state.doc.toString())
        if (docChanged || viewportChanged) this.decorations = visible(view, spans)
      },
    }
  },
  { decorations: ({ decorations }) => decorations },
)

function visible({ visibleRanges }: EditorView, spans: readonly Span[]): DecorationSet {
  const marked = spans.flatMap(({ start, end, look }): readonly Range<Decoration>[] => {
    const isVisible = visibleRanges.some(({ from, to }) => start < to && end > from)
    return isVisible && look !== 'name' && look !== 'sign'
      ? [Decoration.mark({ class: `look-${look}` }).range(start, end)]
      : []
  })
  return Decoration.set(marked)
}
