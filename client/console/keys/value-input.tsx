import type { ComponentChildren } from 'preact'
import { useId, useMemo } from 'preact/hooks'
import { limits } from '../../../lang/limits.ts'
import { sizeText } from '../../../proto/util/size.ts'
import { lazy } from '../ui/late.tsx'
import {
  bytesJson,
  conversionsOf,
  convertValue,
  type EditorValue,
  type Format,
  type ValidationError,
  viewOf,
} from './value-text.ts'

/**
 * Downloads the editor's code. Call this while the key's value is still being fetched, so that the two requests
 * overlap. Otherwise the download starts only when the editor is first rendered.
 */
export const loadEditor = async () => (await import('./value-editor.tsx')).ValueEditor

const ValueEditor = lazy(loadEditor, <div class="panel value-editor" />)

interface ValueInputProps {
  readonly written: EditorValue
  /** The display format. Defaults to `written.format`, the only format in which the value can be edited. */
  readonly view?: Format
  /** The controls above the editor. */
  readonly children: ComponentChildren
  /** Why the value cannot be saved, or null if it is valid. */
  readonly fault: ValidationError | null
  readonly isReadOnly?: boolean
  readonly onChange: (written: EditorValue) => void
}

const NAMES: Readonly<Record<Format, string>> = { text: 'Text', json: 'JSON', bytes: 'Bytes' }

/** Edits a value as text or JSON. Bytes can only be viewed, or replaced with the contents of a file. */
export function ValueInput({
  written,
  view = written.format,
  fault,
  isReadOnly = false,
  onChange,
  children,
}: ValueInputProps) {
  const { format, text } = written
  const id = useId()
  const shown = useMemo(() => viewOf(written, view), [format, text, view])
  const isEditable = view === format && format !== 'bytes'
  return (
    <div class="column value-input">
      <div class="row">
        {children}
        {format === 'bytes' && (
          <label class="button file">
            Replace with a file
            <input
              class="unseen"
              type="file"
              disabled={isReadOnly}
              onChange={async ({ currentTarget }) => {
                const [file] = currentTarget.files ?? []
                if (file === undefined) return
                const isTooLarge = file.size > limits.valueBytesMax
                currentTarget.setCustomValidity(
                  isTooLarge ? `A value can be up to ${sizeText(limits.valueBytesMax)}.` : '',
                )
                if (!currentTarget.reportValidity()) return
                onChange({ format, text: bytesJson(new Uint8Array(await file.arrayBuffer())) })
              }}
            />
          </label>
        )}
      </div>
      <ValueEditor
        // Changing `key` remounts the editor, which clears its undo history. Otherwise, after the user switches views,
        // undo could restore text in the wrong format.
        key={String(isEditable)}
        text={shown}
        format={view}
        isReadOnly={isReadOnly || !isEditable}
        fault={fault}
        hintId={id}
        onChange={(now) => isEditable && onChange({ format, text: now })}
      />
      <p id={id} class={fault === null ? 'hint' : 'hint bad'}>
        {fault?.message ??
          (view === format ? HINTS[format] : `This view is read-only. Choose ${NAMES[format]} to change the value.`)}
      </p>
    </div>
  )
}

const HINTS: Readonly<Record<Format, string>> = {
  text: 'A string, stored exactly as entered.',
  json: '1 is an int, 1.0 a float, and {"$bytes": "…"} bytes in Base64.',
  bytes: 'To change single bytes, convert the value to JSON.',
}

interface FormatChoiceProps {
  readonly legend: string
  readonly formats: readonly Format[]
  readonly chosen: Format
  readonly onChoose: (format: Format) => void
}

export function FormatChoice({ legend, formats, chosen, onChoose }: FormatChoiceProps) {
  const name = useId()
  if (formats.length === 1) return <span class="formats muted">{NAMES[chosen]}</span>
  return (
    <fieldset class="formats">
      <legend class="muted">{legend}</legend>
      {formats.map((format) => (
        <label key={format}>
          <input type="radio" name={name} checked={format === chosen} onChange={() => onChoose(format)} />
          {NAMES[format]}
        </label>
      ))}
    </fieldset>
  )
}

/** A menu that changes the type of the value that is being edited. */
export function Conversions({
  written,
  disabled,
  onChange,
}: Pick<ValueInputProps, 'written' | 'onChange'> & { readonly disabled: boolean }) {
  const targets = useMemo(
    () => conversionsOf(written).filter((to) => to !== written.format),
    [written.format, written.text],
  )
  return (
    <select
      aria-label="Convert to"
      value=""
      disabled={disabled}
      onChange={({ currentTarget }) => onChange(convertValue(written, currentTarget.value as Format))}
    >
      <option value="" disabled>
        Convert to…
      </option>
      {targets.map((to) => (
        <option key={to} value={to}>
          {NAMES[to]}
        </option>
      ))}
    </select>
  )
}
