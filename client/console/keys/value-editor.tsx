import { search, searchKeymap } from '@codemirror/search'
import { EditorState, type Extension } from '@codemirror/state'
import { EditorView, keymap } from '@codemirror/view'
import { useMemo } from 'preact/hooks'
import { code, Editor } from '../editor/editor.tsx'
import { json } from '../editor/json.ts'
import type { Format, ValidationError } from './value-text.ts'

interface ValueEditorProps {
  readonly text: string
  readonly format: Format
  readonly isReadOnly: boolean
  /** The error in the text, or null if it is valid. */
  readonly fault: ValidationError | null
  /** The id of the element that shows the error or the input hint. */
  readonly hintId: string
  readonly onChange: (text: string) => void
}

const searching: Extension = [search({ top: true }), keymap.of(searchKeymap)]

export function ValueEditor({ text, format, isReadOnly, fault, hintId, onChange }: ValueEditorProps) {
  const isWrong = fault !== null
  const features = useMemo(
    () => [
      searching,
      format === 'json' ? [code, json] : [],
      // Do not wrap the lines of a hex dump.
      format === 'bytes' ? [] : EditorView.lineWrapping,
      EditorState.readOnly.of(isReadOnly),
      EditorView.contentAttributes.of({
        'aria-label': 'Value',
        'aria-describedby': hintId,
        ...(isWrong && { 'aria-invalid': 'true' }),
      }),
    ],
    [format, isReadOnly, isWrong],
  )
  const marks = useMemo(() => {
    if (fault === null) return []
    const from = Math.min(fault.at, Math.max(0, text.length - 1))
    return [{ from, to: Math.min(from + 1, text.length), severity: 'error', message: fault.message } as const]
  }, [fault?.at])
  return <Editor class="panel value-editor" text={text} features={features} marks={marks} onChange={onChange} />
}
