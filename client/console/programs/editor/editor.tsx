import { autocompletion } from '@codemirror/autocomplete'
import { indentOnInput } from '@codemirror/language'
import { lintKeymap } from '@codemirror/lint'
import type { Extension } from '@codemirror/state'
import { EditorView, keymap, placeholder } from '@codemirror/view'
import { useMemo } from 'preact/hooks'
import { code, Editor } from '../../editor/editor.tsx'
import { examined, formatDraft, program, runDraft } from '../draft.ts'
import { colours } from './colours.ts'
import { completions } from './completion.ts'
import { indentation } from './indentation.ts'
import { toDiagnostics } from './mistakes.ts'

/**
 * The id of the element that shows the program's error. The editor refers to this id in `aria-describedby`, so that
 * screen readers announce the error.
 */
export const ERROR_ELEMENT_ID = 'program-mistake'

function command(act: () => unknown): () => boolean {
  return () => {
    act()
    return true
  }
}

const features: Extension = [
  // Tab is left unbound, so that it moves the focus as usual.
  keymap.of([
    { key: 'Mod-Enter', run: command(runDraft) },
    { key: 'Shift-Alt-f', run: command(formatDraft) },
    ...lintKeymap,
  ]),
  code,
  indentOnInput(),
  indentation,
  colours,
  autocompletion({ override: [completions], icons: false }),
  placeholder('get "greeting";'),
  EditorView.lineWrapping,
  EditorView.contentAttributes.of({ 'aria-label': 'Program', 'aria-describedby': ERROR_ELEMENT_ID }),
]

/** The editor for the draft program. */
export function ProgramEditor() {
  const marks = useMemo(() => {
    const { text, mistake, explanation } = examined.value
    // The analysis is out of date. Returning undefined makes the editor keep its existing diagnostics and shift them
    // with the edits.
    if (text !== program.peek()) return undefined
    const notes = (explanation?.notes ?? []).flatMap((note) =>
      toDiagnostics(text, note, note.isError ? 'error' : 'warning'),
    )
    return mistake === undefined ? notes : [...notes, ...toDiagnostics(text, mistake)]
  }, [examined.value])
  const change = (text: string) => {
    program.value = text
  }
  return <Editor text={program.value} features={features} marks={marks} onChange={change} />
}
