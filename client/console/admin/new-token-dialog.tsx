import { type Secret, showSecret } from '../access/dialogs.tsx'
import { fetchApi } from '../api/ask.ts'
import { saveToken, token } from '../api/token.ts'
import { useForm } from '../forms.ts'
import { FormDialog } from '../ui/dialog.tsx'
import { Field } from '../ui/field.tsx'

interface NewTokenDialogProps {
  /** Whether this will be the cluster's first token. */
  readonly isFirst: boolean
  readonly onClose: () => void
}

const LIFETIMES_DAYS = [1, 30, 90, 365]

/** Props shared by the prefix fields. */
const PREFIX_FIELD_PROPS = {
  as: 'textarea',
  isCode: true,
  rows: 2,
  hint: 'One prefix per line; * matches all keys.',
} as const

/** Adds a token, and shows its secret once. */
export function NewTokenDialog({ isFirst, onClose }: NewTokenDialogProps) {
  // `read` and `write` hold one prefix per line. `days` is the token's lifetime, or empty if it never expires.
  const form = useForm('new token', { name: '', isAdmin: isFirst, read: '', write: '', call: '', days: '' })
  const { change } = form
  const { name, isAdmin, read, write, call, days } = form.fields

  const add = async () => {
    const rights = isAdmin
      ? { admin: true }
      : { read: prefixesIn(read), write: prefixesIn(write), call: call.match(/\S+/g) ?? [] }
    const body = JSON.stringify({ name, ...rights, ...(days !== '' && { expires: `${days}d` }) })
    const response = await fetchApi('v1/tokens', { method: 'POST', body })
    const added = (await response.json()) as Secret
    showSecret(added)
    // Creating the first token turns on access control. If the console has no token yet, use the new one so that the
    // user is not locked out.
    if (token.value === '') saveToken(added.secret)
    form.end()
    onClose()
  }

  return (
    <FormDialog title="New access token" form={form} submit="Add" onSubmit={add} onClose={onClose}>
      {isFirst && (
        <p class="message warn">
          Once a token exists, every request to the cluster needs one. This cannot be undone. The first token
          administers the cluster, and never expires.
        </p>
      )}
      <Field label="Name" required value={name} onText={(name) => change({ name })} />
      {!isFirst && (
        <label class="choice">
          <input
            type="checkbox"
            checked={isAdmin}
            onChange={(event) => change({ isAdmin: event.currentTarget.checked })}
          />
          Full access, including administration
        </label>
      )}
      {!isAdmin && (
        <>
          <Field
            {...PREFIX_FIELD_PROPS}
            label="Can read keys that start with"
            value={read}
            onText={(read) => change({ read })}
          />
          <Field
            {...PREFIX_FIELD_PROPS}
            label="Can write keys that start with"
            value={write}
            onText={(write) => change({ write })}
          />
          <Field
            {...PREFIX_FIELD_PROPS}
            label="Can call these stored programs"
            hint="One name per line, such as bank.transfer or bank.*"
            value={call}
            onText={(call) => change({ call })}
          />
        </>
      )}
      {!isFirst && <ValidityField label="Validity" days={days} onChange={(days) => change({ days })} />}
    </FormDialog>
  )
}

interface ValidityFieldProps {
  readonly label: string
  /** Empty if the token never expires. */
  readonly days: string
  readonly onChange: (days: string) => void
}

export function ValidityField({ label, days, onChange }: ValidityFieldProps) {
  return (
    <Field label={label} as="select" value={days} onText={onChange}>
      <option value="">forever</option>
      {LIFETIMES_DAYS.map((each) => (
        <option key={each} value={each}>
          {each === 1 ? '1 day' : `${each} days`}
        </option>
      ))}
    </Field>
  )
}

/** Throws if a prefix has a space at either end, which is invisible and rarely intended, unless it is in quotes. */
function prefixesIn(text: string): readonly string[] {
  const lines = text.split('\n').filter((line) => line.trim() !== '')
  const spaced = lines.find((line) => line !== line.trim())
  if (spaced !== undefined)
    throw new Error(`The prefix "${spaced}" begins or ends with a space. Remove it, or put the prefix in quotes.`)
  return lines.map((line) => (line === '*' ? '' : (/^"(\s.*|.*\s)"$/.exec(line)?.[1] ?? line)))
}
