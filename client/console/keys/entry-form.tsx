import { useMemo, useState } from 'preact/hooks'
import { lifecycleOf } from '../../../lang/keys.ts'
import { typeOf } from '../api/json-text.ts'
import { initialFieldsOf, unsavedFormNames, useForm } from '../forms.ts'
import { onSubmitted } from '../ui/action.ts'
import { Button } from '../ui/button.tsx'
import { Field } from '../ui/field.tsx'
import { Conflict } from './conflict.tsx'
import { type WholeEntry, writeEntry } from './entries.ts'
import { expiryText, expiryToSave } from './expiry.ts'
import { rejectMisfit, SaveProblem } from './misfit.tsx'
import { recordChange } from './undo.tsx'
import { Conversions, FormatChoice, ValueInput } from './value-input.tsx'
import { type EditorValue, type Format, toEditorValue, toJson, validateValue, viewsOf } from './value-text.ts'

interface EntryFields extends EditorValue {
  /** The entry as it was when editing began. */
  readonly entry: WholeEntry
  readonly expiry: string
}

const FORM_NAME_PREFIX = 'value of '

/** The keys with unsaved edits. */
export function unsavedKeys(): readonly string[] {
  return unsavedFormNames().flatMap((name) =>
    name.startsWith(FORM_NAME_PREFIX) ? [name.slice(FORM_NAME_PREFIX.length)] : [],
  )
}

/** Returns the entry as it was when editing began, or undefined if the key has no unsaved edits. */
export function entryBeforeEdits(key: string): WholeEntry | undefined {
  return initialFieldsOf<EntryFields>(FORM_NAME_PREFIX + key)?.entry
}

interface EntryFormProps {
  readonly entry: WholeEntry
  readonly isDeleted: boolean
  readonly reload: () => Promise<void>
}

/** A form for viewing and editing a key's value. It warns the user as soon as another client modifies the entry. */
export function EntryForm({ entry: latest, isDeleted, reload }: EntryFormProps) {
  // Memoize the initial fields, because the form detects changes by object identity.
  const initial = useMemo(() => fieldsOf(latest), [latest])
  const { fields, change, hasWork, isBusy, problem, act, end } = useForm(FORM_NAME_PREFIX + latest.key, initial)
  const { entry, expiry } = fields
  const fault = validateValue(fields)
  const stored = isDeleted ? null : latest
  // Do not report a conflict while a save is in progress, because the new revision may come from that save.
  const hasConflict = stored?.revision !== entry.revision && !isBusy
  const [chosenView, setView] = useState<Format | null>(null)
  const views = useMemo(() => viewsOf(fields), [fields.format, fields.text])
  const view = chosenView !== null && views.includes(chosenView) ? chosenView : fields.format
  const oldType = typeOf(latest.json)
  const newType = typeOf(toJson(fields).trim())
  const expiresMs = expiryToSave(expiry, entry.expiresMs, latest.expiresMs, Date.now())
  const canSave = hasWork && fault === null && expiresMs !== undefined && !isBusy

  const discard = () => {
    setView(null)
    end()
  }
  const write = (insists = false) =>
    act(async () => {
      if (expiresMs === undefined) return
      if (!insists) await rejectMisfit(entry.key, toJson(fields))
      const until = { expiresMs, owner: latest.owner }
      const outcome = await writeEntry(entry.key, toJson(fields), stored?.revision ?? null, until, stored)
      await reload()
      if ('theirs' in outcome) return
      recordChange(entry.key, { done: 'Saved', before: stored, revision: outcome.revision })
      end()
    })
  // A normal save never overwrites another client's change, because the user may not have noticed the conflict warning
  // yet. To overwrite the change, the user must click a separate button.
  const save = () => canSave && !hasConflict && write()

  return (
    <form
      class="column edit"
      onSubmit={onSubmitted(save)}
      onKeyDown={(event) => {
        if (event.key !== 's' || !(event.ctrlKey || event.metaKey)) return
        event.preventDefault()
        save()
      }}
    >
      {hasConflict && (
        <Conflict
          theirs={stored}
          mine={{ ...fields, expiry: expiresMs === undefined ? expiry : expiryText(expiresMs) }}
        >
          <Button disabled={!canSave} onClick={() => write()}>
            {isDeleted ? 'Create it again' : 'Replace their version'}
          </Button>
          <Button onClick={discard}>{isDeleted ? 'Leave it deleted' : 'Keep their version'}</Button>
        </Conflict>
      )}
      <ValueInput written={fields} view={view} fault={fault} isReadOnly={isBusy} onChange={change}>
        <FormatChoice legend="View" chosen={view} formats={views} onChoose={setView} />
        <Conversions
          written={fields}
          disabled={isBusy}
          onChange={(written) => {
            setView(null)
            change(written)
          }}
        />
      </ValueInput>
      {fault === null && newType !== oldType && (
        <p class="message warn" role="status">{`Saving changes the type from ${oldType} to ${newType}.`}</p>
      )}
      {problem !== null && <SaveProblem error={problem} onInsist={() => canSave && write(true)} />}
      <div class="row ending">
        <Field
          label="Expires"
          error={expiresMs === undefined ? 'Enter a duration such as 30m, 12h or 7d, or a future time.' : ''}
          placeholder={
            entry.owner === null ? 'never' : `with ${lifecycleOf(entry) === 'ownerHidden' ? 'its owner' : entry.owner}`
          }
          readOnly={isBusy}
          value={expiry}
          onText={(expiry) => change({ expiry })}
        />
        {hasWork && !hasConflict && <Button onClick={discard}>Discard</Button>}
        <Button kind="main" type="submit" disabled={!canSave || hasConflict} aria-keyshortcuts="Control+S Meta+S">
          Save
        </Button>
      </div>
    </form>
  )
}

function fieldsOf(entry: WholeEntry): EntryFields {
  return { entry, expiry: expiryText(entry.expiresMs), ...toEditorValue(entry.json) }
}
