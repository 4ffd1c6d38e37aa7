import { useState } from 'preact/hooks'
import { useForm } from '../forms.ts'
import { FormDialog } from '../ui/dialog.tsx'
import { Field } from '../ui/field.tsx'
import { writeEntry } from './entries.ts'
import { rejectMisfit, SaveProblem } from './misfit.tsx'
import { recordChange } from './undo.tsx'
import { FormatChoice, ValueInput } from './value-input.tsx'
import { conversionsOf, convertValue, type EditorValue, guessFormat, toJson, validateValue } from './value-text.ts'

interface NewKeyFields extends EditorValue {
  readonly key: string
  /** Whether the user has chosen the value's format. If not, the dialog guesses the format from the text. */
  readonly isChosen: boolean
}

interface NewKeyDialogProps {
  /** The suggested prefix for the key. */
  readonly prefix: string
  readonly onDone: (key: string) => void
  readonly onClose: () => void
}

/** A dialog for creating a key. It never overwrites an existing key. */
export function NewKeyDialog({ prefix, onDone, onClose }: NewKeyDialogProps) {
  const begin: NewKeyFields = { key: prefix, format: 'json', text: '', isChosen: false }
  const form = useForm('new key', begin)
  const { fields, change, isBusy } = form
  const [isTaken, setTaken] = useState(false)
  const fault = validateValue(fields)
  const create = async (insists = false) => {
    if (!insists) await rejectMisfit(fields.key, toJson(fields))
    const outcome = await writeEntry(fields.key, toJson(fields), null)
    if ('theirs' in outcome) return setTaken(true)
    recordChange(fields.key, { done: 'Created', before: null, revision: outcome.revision })
    form.end()
    onDone(fields.key)
  }
  return (
    <FormDialog
      title="New key"
      form={form}
      submit="Create"
      disabled={fault !== null}
      onSubmit={create}
      problemView={<SaveProblem error={form.problem} onInsist={() => form.act(() => create(true))} />}
      onClose={onClose}
    >
      <Field
        label="Key"
        error={isTaken ? 'This key already exists.' : ''}
        isCode
        required
        readOnly={isBusy}
        value={fields.key}
        onText={(key) => {
          change({ key })
          setTaken(false)
        }}
      />
      <ValueInput
        written={fields}
        fault={fields.text === '' ? null : fault}
        isReadOnly={isBusy}
        onChange={(written) => change(fields.isChosen ? written : guessFormat(written.text))}
      >
        <FormatChoice
          legend="Type"
          formats={conversionsOf(fields)}
          chosen={fields.format}
          onChoose={(to) => change({ ...convertValue(fields, to), isChosen: true })}
        />
      </ValueInput>
    </FormDialog>
  )
}
