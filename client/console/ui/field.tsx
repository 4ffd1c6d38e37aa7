import type { ComponentChildren, TextareaHTMLAttributes } from 'preact'
import { useId } from 'preact/hooks'

type TextAttributes = TextareaHTMLAttributes<HTMLTextAreaElement>

interface FieldProps extends Pick<TextAttributes, 'required' | 'readOnly' | 'placeholder' | 'rows' | 'onKeyDown'> {
  readonly label: string
  /** Help text that explains what to enter, if the label is not enough. */
  readonly hint?: ComponentChildren
  /** The validation error, or empty if the text is valid. */
  readonly error?: string
  /** The element to render. */
  readonly as?: 'input' | 'select' | 'textarea'
  /** The options of a `select`. */
  readonly children?: ComponentChildren
  /** Whether to style the text as code. */
  readonly isCode?: boolean
  /** The `type` attribute. It applies only if the field is an `input` element. */
  readonly type?: 'password' | 'search'
  readonly value: string
  readonly onText: (text: string) => void
}

/** A labelled form field with an optional hint and error message. */
export function Field({ label, hint, error = '', as = 'input', isCode = false, onText, ...attributes }: FieldProps) {
  const id = useId()
  const Input = as as 'textarea'
  const hasText = hint !== undefined || error !== ''
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <Input
        id={id}
        autocomplete="off"
        {...(isCode && { class: 'code', spellcheck: false, autocapitalize: 'off' })}
        {...(hasText && { 'aria-describedby': `${id}-text` })}
        {...(error !== '' && { 'aria-invalid': true })}
        {...attributes}
        onInput={({ currentTarget: { value } }) => onText(value)}
      />
      {hasText && (
        <div id={`${id}-text`}>
          {hint !== undefined && <p class="hint">{hint}</p>}
          {error !== '' && (
            <p class="hint bad" role="alert">
              {error}
            </p>
          )}
        </div>
      )}
    </div>
  )
}
