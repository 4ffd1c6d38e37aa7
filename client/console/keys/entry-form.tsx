import { useEffect, useMemo, useRef } from 'preact/hooks'
import { HIDDEN_OWNER } from '../../../lang/keys.ts'
import { indented } from '../api/json-text.ts'
import { beginningOf, formsWithWork, useForm } from '../forms.ts'
import { onSubmitted } from '../ui/action.ts'
import { Button } from '../ui/button.tsx'
import { Field } from '../ui/field.tsx'
import { ProblemMessage } from '../ui/message.tsx'
import { type WholeEntry, writeEntry } from './entries.ts'
import { expiryIn, expiryText } from './expiry.ts'
import { remember } from './undo.tsx'
import { ValueInput } from './value-input.tsx'
import { faultIn, toEdit, toJson, type Written } from './value-text.ts'

interface EntryFields extends Written {
  /** What the key was when editing began. */
  readonly entry: WholeEntry
  /** What somebody else has made of it since; undefined: nothing, as far as is known. */
  readonly theirs: WholeEntry | null | undefined
  readonly expiry: string
}

const PREFIX = 'value of '

/** The keys with values that are edited and not saved. */
export function keysWithWork(): readonly string[] {
  return formsWithWork().flatMap((name) => (name.startsWith(PREFIX) ? [name.slice(PREFIX.length)] : []))
}

/** How a key was when the user began to edit it; undefined: nothing would be missed. */
export function editedOf(key: string): WholeEntry | undefined {
  return beginningOf<EntryFields>(PREFIX + key)?.entry
}

interface EntryFormProps {
  readonly entry: WholeEntry
  readonly onSaved: () => void
}

/** Shows and edits a value. If somebody else has changed it in the meantime, shows both versions and asks. */
export function EntryForm({ entry: latest, onSaved }: EntryFormProps) {
  // The same object for as long as the entry is the same, because changes are recognized by it.
  const initial = useMemo(() => fieldsOf(latest), [latest])
  const { fields, change, hasWork, isBusy, problem, act, end } = useForm(PREFIX + latest.key, initial)
  const { entry, theirs, expiry } = fields
  const fault = faultIn(fields)
  const base = theirs === undefined ? entry : theirs
  const expiresMs = expiry === expiryText(entry.expiresMs) ? entry.expiresMs : expiryIn(expiry, Date.now())
  const canSave = hasWork && fault === null && expiresMs !== undefined && !isBusy

  const leave = () => {
    end()
    onSaved()
  }
  const save = async () => {
    if (!canSave) return
    const until = { expiresMs, owner: (base ?? entry).owner }
    await act(async () => {
      const outcome = await writeEntry(entry.key, toJson(fields), base?.revision ?? null, until, base)
      if ('theirs' in outcome) return change({ theirs: outcome.theirs })
      remember(entry.key, { done: 'Saved', before: base, revision: outcome.revision })
      leave()
    })
  }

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
      {theirs !== undefined && <Conflict theirs={theirs} />}
      <ValueInput written={fields} fault={fault} isReadOnly={isBusy} onChange={change} />
      {problem !== null && <ProblemMessage error={problem} />}
      <div class="row ending">
        <Field
          label="Expires"
          error={expiresMs === undefined ? 'Enter a period such as 30m, 12h or 7d, or a time to come.' : ''}
          placeholder={
            entry.owner === null ? 'never' : `with ${entry.owner === HIDDEN_OWNER ? 'its owner' : entry.owner}`
          }
          readOnly={isBusy}
          value={expiry}
          onText={(expiry) => change({ expiry })}
        />
        <Button kind="main" type="submit" disabled={!canSave} aria-keyshortcuts="Control+S Meta+S">
          {theirs === undefined ? 'Save' : theirs === null ? 'Create it again' : 'Replace their version'}
        </Button>
        {hasWork && (
          <Button onClick={leave}>
            {theirs === undefined ? 'Discard' : theirs === null ? 'Leave it deleted' : 'Keep their version'}
          </Button>
        )}
      </div>
    </form>
  )
}

function fieldsOf(entry: WholeEntry): EntryFields {
  return { entry, theirs: undefined, expiry: expiryText(entry.expiresMs), ...toEdit(entry.json) }
}

function Conflict({ theirs }: { readonly theirs: WholeEntry | null }) {
  const place = useRef<HTMLDivElement>(null)
  useEffect(() => place.current?.scrollIntoView({ block: 'nearest' }), [])
  if (theirs === null) {
    return (
      <p class="message warn" role="alert">
        Somebody has deleted this key since you began. Your version is below.
      </p>
    )
  }
  return (
    <div ref={place} class="stack">
      <p class="message warn" role="alert">
        Somebody has changed this key since you began. Nothing is saved yet.
      </p>
      <section aria-label="Their version">
        <h2>Their version</h2>
        <pre class="panel">{indented(theirs.json)}</pre>
      </section>
      <h2>Your version</h2>
    </div>
  )
}
