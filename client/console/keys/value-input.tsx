import { useId, useMemo, useRef } from 'preact/hooks'
import { limits } from '../../../lang/limits.ts'
import { sizeText } from '../../../proto/util/size.ts'
import { bytesIn } from '../api/json-text.ts'
import { late } from '../ui/late.tsx'
import { bytesJson, converted, type Fault, type Format, hexText, type Written } from './value-text.ts'

/** Loads what editors need. An editor does so itself, but may be shown only when there is a value. */
export const loadEditor = async () => (await import('./value-editor.tsx')).ValueEditor

const ValueEditor = late(loadEditor, <div class="panel value-editor" />)

interface ValueInputProps {
  readonly written: Written
  /** Why it cannot be written; null: it can. */
  readonly fault: Fault | null
  readonly isReadOnly?: boolean
  readonly onChange: (written: Written) => void
}

const NAMES: Readonly<Record<Format, string>> = { text: 'Text', json: 'JSON', bytes: 'Bytes' }

/** Where a value is edited, as text or as JSON. Bytes are shown, and replaced by a file. */
export function ValueInput({ written, fault, isReadOnly = false, onChange }: ValueInputProps) {
  const { format, text } = written
  const id = useId()
  const before = useRef<Written | null>(null)
  const shown = useMemo(() => (format === 'bytes' ? hexText(bytesIn(text)) : text), [format, text])
  const choose = (to: Format) => {
    const last = before.current
    before.current = written
    // Whoever only looks at the other format gets back what it was.
    if (last?.format === to && converted(last, format).text === text) onChange(last)
    else onChange(text === '' && to !== 'bytes' ? { format: to, text } : converted(written, to))
  }
  return (
    <div class="column value-input">
      <div class="row">
        <fieldset class="formats">
          <legend class="unseen">Format</legend>
          {(['text', 'json', 'bytes'] as const).map((to) => (
            <label key={to}>
              <input type="radio" name={id} checked={format === to} disabled={isReadOnly} onChange={() => choose(to)} />
              {NAMES[to]}
            </label>
          ))}
        </fieldset>
        {format === 'bytes' && (
          <label class="button file">
            Replace by a file
            <input
              class="unseen"
              type="file"
              disabled={isReadOnly}
              onChange={async ({ currentTarget }) => {
                const [file] = currentTarget.files ?? []
                if (file === undefined) return
                const isTooLarge = file.size > limits.valueBytesMax
                currentTarget.setCustomValidity(
                  isTooLarge ? `A value has at most ${sizeText(limits.valueBytesMax)}.` : '',
                )
                if (!currentTarget.reportValidity()) return
                onChange({ format, text: bytesJson(new Uint8Array(await file.arrayBuffer())) })
              }}
            />
          </label>
        )}
      </div>
      <ValueEditor
        text={shown}
        format={format}
        isReadOnly={isReadOnly || format === 'bytes'}
        fault={fault}
        hintId={id}
        onChange={(now) => onChange({ format, text: now })}
      />
      <p id={id} class={fault === null ? 'hint' : 'hint bad'}>
        {fault?.message ?? HINTS[format]}
      </p>
    </div>
  )
}

const HINTS: Readonly<Record<Format, string>> = {
  text: 'A string, exactly as it stands here.',
  json: '1 is an int, 1.0 a float, and {"$bytes": "…"} bytes in Base64.',
  bytes: 'To change single bytes, choose JSON.',
}
