import { closeBrackets, closeBracketsKeymap } from '@codemirror/autocomplete'
import { defaultKeymap, history, historyKeymap } from '@codemirror/commands'
import { bracketMatching } from '@codemirror/language'
import { type Diagnostic, setDiagnostics } from '@codemirror/lint'
import { Compartment, type Extension } from '@codemirror/state'
import { EditorView, highlightSpecialChars, keymap, lineNumbers } from '@codemirror/view'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { changeBetween } from './change.ts'
import { theme } from './theme.ts'

/** Extensions shared by the program and JSON editors. */
export const code: Extension = [lineNumbers(), bracketMatching(), closeBrackets()]

/** Holds the editor-specific extensions, which can be reconfigured. */
const featureCompartment = new Compartment()

/** If Chromium replaced the selection itself, it would copy styles into attributes, which the content security policy forbids. */
const replacing = EditorView.domEventHandlers({
  beforeinput({ inputType, data, isComposing }, view) {
    const { state } = view
    const { from, to } = state.selection.main
    if (inputType !== 'insertText' || data === null || isComposing || from === to || state.readOnly) return false
    const insert = () => state.update(state.replaceSelection(data), { userEvent: 'input.type', scrollIntoView: true })
    if (!state.facet(EditorView.inputHandler).some((handle) => handle(view, from, to, data, insert)))
      view.dispatch(insert())
    return true
  },
})

interface EditorProps {
  /** The CSS class of the wrapper element. */
  readonly class?: string
  readonly text: string
  readonly onChange: (text: string) => void
  /** Editor-specific extensions. Passing a different object reconfigures the editor. */
  readonly features: Extension
  /** The diagnostics to display. Pass a new array to replace the current diagnostics, or undefined to keep them. */
  readonly marks: readonly Diagnostic[] | undefined
}

/** A text editor that renders only the visible part of the text. */
export function Editor({ class: look, text, onChange, features, marks }: EditorProps) {
  const place = useRef<HTMLDivElement>(null)
  const editor = useRef<EditorView | null>(null)
  /** The editor's current text. We compare against it to avoid a feedback loop between `onChange` and `text`. */
  const known = useRef(text)
  const latest = useRef(onChange)
  latest.current = onChange
  useLayoutEffect(() => {
    if (place.current === null) return
    const listener = EditorView.updateListener.of(({ docChanged, state }) => {
      if (!docChanged) return
      const now = state.doc.toString()
      if (now === known.current) return
      known.current = now
      latest.current(now)
    })
    const keys = keymap.of([...closeBracketsKeymap, ...historyKeymap, ...defaultKeymap])
    const extensions = [
      featureCompartment.of(features),
      keys,
      history(),
      highlightSpecialChars(),
      theme,
      listener,
      replacing,
    ]
    const view = new EditorView({ parent: place.current, doc: text, extensions })
    editor.current = view
    return () => view.destroy()
  }, [])
  // Use a layout effect, so that the editor is updated before the next keystroke. An ordinary effect could run later
  // and erase what the user has just typed.
  useLayoutEffect(() => {
    const view = editor.current
    if (view === null || text === known.current) return
    known.current = text
    view.dispatch({ changes: changeBetween(view.state.doc.toString(), text) })
  }, [text])
  useLayoutEffect(() => editor.current?.dispatch({ effects: featureCompartment.reconfigure(features) }), [features])
  useLayoutEffect(() => {
    const view = editor.current
    if (view !== null && marks !== undefined) view.dispatch(setDiagnostics(view.state, marks))
  }, [marks])
  return <div ref={place} class={look} />
}
