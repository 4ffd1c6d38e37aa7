import { signal } from '@preact/signals'
import { type Action, useAction } from './ui/action.ts'

// Preserves unsaved input when a form is unmounted, e.g. when the user presses the back button. The input may contain
// secrets, so it is kept only in memory. If any input is unsaved, the browser asks for confirmation before closing the
// page.

interface UnsavedForm<Fields> {
  /** The field values before the user's edits. */
  readonly initial: Fields
  readonly fields: Fields
}

/** The forms with unsaved changes, by name. */
const unsavedForms = signal<ReadonlyMap<string, UnsavedForm<object>>>(new Map())

askBeforeClosing(() => unsavedForms.value.size > 0)

/**
 * Makes the browser ask for confirmation before it closes or reloads the page. The browser asks only if `isNeeded`
 * returns true. Returns a function that removes the listener.
 */
export function askBeforeClosing(isNeeded: () => boolean): () => void {
  const ask = (event: BeforeUnloadEvent) => {
    if (isNeeded()) event.preventDefault()
  }
  addEventListener('beforeunload', ask)
  return () => removeEventListener('beforeunload', ask)
}

/** A form's fields and submission state. */
export interface Form<Fields> extends Omit<Action, 'dismiss'> {
  readonly fields: Fields
  readonly change: (changed: Partial<Fields>) => void
  /** Whether the form has unsaved changes. */
  readonly hasWork: boolean
  /** Clears the user's edits. Call this when the user has saved or cancelled the form. */
  readonly end: () => void
}

/**
 * Returns the state of the named form. If the form has unsaved input, that input is restored. Otherwise the fields take
 * their values from `initial`.
 */
export function useForm<Fields extends object>(name: string, initial: Fields): Form<Fields> {
  const now = () => (unsavedForms.value.get(name) ?? { initial, fields: initial }) as UnsavedForm<Fields>
  const { dismiss, ...action } = useAction()
  const end = () => {
    dismiss()
    const others = new Map(unsavedForms.value)
    if (others.delete(name)) unsavedForms.value = others
  }
  return {
    fields: now().fields,
    change: (changed) => {
      // The error was about the earlier input.
      dismiss()
      const { initial: before, fields } = now()
      const next = { ...fields, ...changed }
      const isSame = Object.entries(next).every(([field, value]) => value === before[field as keyof Fields])
      if (isSame) end()
      else unsavedForms.value = new Map(unsavedForms.value).set(name, { initial: before, fields: next })
    },
    hasWork: unsavedForms.value.has(name),
    end,
    ...action,
  }
}

/** Returns a form's initial values, or undefined if it has no unsaved changes. */
export function initialFieldsOf<Fields extends object>(name: string): Fields | undefined {
  return unsavedForms.value.get(name)?.initial as Fields | undefined
}

/** The names of the forms with unsaved changes. */
export function unsavedFormNames(): readonly string[] {
  return [...unsavedForms.value.keys()]
}
