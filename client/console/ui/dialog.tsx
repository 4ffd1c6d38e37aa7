import type { ComponentChildren } from 'preact'
import { useEffect, useId, useRef } from 'preact/hooks'
import type { Form } from '../forms.ts'
import { onSubmitted } from './action.ts'
import { Button } from './button.tsx'
import { ProblemMessage } from './message.tsx'

interface DialogProps {
  readonly title: string
  /**
   * Called when the user dismisses the dialog, for example with Escape. If omitted, only the dialog's buttons close it.
   */
  readonly onClose?: () => void
  /** The dialog's content. Put any buttons last, in an element with the classes `row actions`. */
  readonly children: ComponentChildren
}

/** A modal dialog that is open for as long as it is rendered. Closing it restores the previous focus. */
export function Dialog({ title, onClose, children }: DialogProps) {
  const id = useId()
  const place = useRef<HTMLDialogElement>(null)
  useEffect(() => {
    const before = document.activeElement
    place.current?.showModal()
    return () => {
      if (before instanceof HTMLElement && before.isConnected) before.focus()
    }
  }, [])
  return (
    <dialog
      ref={place}
      class="panel dialog"
      aria-labelledby={id}
      onCancel={(event) => {
        event.preventDefault()
        onClose?.()
      }}
      // Browsers close a dialog when the user presses Escape twice, even though we call `preventDefault`. Reopen the
      // dialog if it must not be dismissed.
      onClose={() => (onClose === undefined ? place.current?.showModal() : onClose())}
    >
      <div class="stack">
        <h1 id={id}>{title}</h1>
        {children}
      </div>
    </dialog>
  )
}

interface FormDialogProps extends DialogProps {
  readonly form: Form<object>
  /** The label of the submit button. */
  readonly submit: string
  readonly disabled?: boolean
  readonly onSubmit: () => Promise<void>
  /** Replaces the usual display of the form's error. */
  readonly problemView?: ComponentChildren
  /** Called when the user dismisses the dialog. Unsaved input is kept as a draft, unless the user clicked “Cancel”. */
  readonly onClose: () => void
}

export function FormDialog({
  title,
  form,
  submit,
  disabled = false,
  onSubmit,
  problemView,
  onClose,
  children,
}: FormDialogProps) {
  const { isBusy, problem, act, end } = form
  const cancel = () => {
    end()
    onClose()
  }
  return (
    <Dialog title={title} onClose={onClose}>
      <form class="stack" onSubmit={onSubmitted(() => act(onSubmit))}>
        {children}
        {problem !== null && (problemView ?? <ProblemMessage error={problem} />)}
        <div class="row actions">
          <Button onClick={cancel}>Cancel</Button>
          <Button kind="main" type="submit" disabled={isBusy || disabled}>
            {submit}
          </Button>
        </div>
      </form>
    </Dialog>
  )
}
