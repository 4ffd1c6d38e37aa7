import { signal } from '@preact/signals'
import { useEffect, useRef } from 'preact/hooks'
import { useAction } from '../ui/action.ts'
import { Button } from '../ui/button.tsx'
import { ProblemMessage } from '../ui/message.tsx'
import { deleteEntry, type WholeEntry, writeEntry } from './entries.ts'

/** The user's last change to a key. It can be undone until the key is written again. */
interface Change {
  /** The text that describes the change, such as `Saved`. */
  readonly done: string
  /** The entry before the change. Null if the key did not exist, and undefined if the change cannot be undone. */
  readonly before: WholeEntry | null | undefined
  /** The key's revision after the change, or null if the change deleted the key. */
  readonly revision: string | null
}

/** The last change to each key, kept for as long as the page is open. */
export const changes = signal<ReadonlyMap<string, Change>>(new Map())

export function recordChange(key: string, change: Change): void {
  changes.value = new Map(changes.value).set(key, change)
}

/**
 * Restores a key's value and expiry from `before`. If the key has changed since `revision`, writes nothing and returns
 * false.
 *
 * Remembers the entry being replaced (`current`), so that the user can redo the change.
 */
async function undo(
  key: string,
  before: WholeEntry | null,
  revision: string | null,
  current: WholeEntry | null,
): Promise<boolean> {
  if (before === null) {
    const outcome = revision === null || (await deleteEntry(key, revision))
    if (outcome === false) return false
    if (outcome !== true)
      throw new Error('This key now owns other keys, which would be deleted with it. It was not deleted.')
    recordChange(key, { done: 'Deleted', before: current, revision: null })
    return true
  }
  const outcome = await writeEntry(key, before.json, revision, before, current)
  if ('theirs' in outcome) return false
  recordChange(key, { done: 'Restored', before: current, revision: outcome.revision })
  return true
}

interface UndoMessageProps {
  readonly name: string
  readonly change: Change
  readonly entry: WholeEntry | null
  readonly onDone: () => void
}

/** Describes the user's last change to a key, and offers to undo it. */
export function UndoMessage({ name, change, entry, onDone }: UndoMessageProps) {
  const { problem, act } = useAction()
  const place = useRef<HTMLParagraphElement>(null)
  useEffect(() => {
    // Saving or deleting can remove the focused button from the page. If so, move the focus to Undo.
    if (document.activeElement === document.body) place.current?.querySelector('button')?.focus()
  }, [])
  const { done, before, revision } = change
  const back = async (to: WholeEntry | null) => {
    const isUndone = await undo(name, to, revision, entry)
    onDone()
    if (!isUndone) throw new Error('Another client has since changed this key, so nothing was undone.')
  }
  return (
    <>
      <p ref={place} class="message" role="status">
        {`${done}.`}
        {before !== undefined && (
          <Button kind="quiet" onClick={() => act(() => back(before))}>
            Undo
          </Button>
        )}
      </p>
      {problem !== null && <ProblemMessage error={problem} />}
    </>
  )
}
