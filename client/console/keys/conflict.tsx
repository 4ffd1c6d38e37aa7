import type { ComponentChildren } from 'preact'
import { DiffView } from '../ui/diff-view.tsx'
import { diffLines } from './diff.ts'
import type { WholeEntry } from './entries.ts'
import { expiryText } from './expiry.ts'
import { type EditorValue, toEditorValue, viewOf } from './value-text.ts'

interface ConflictProps {
  /** The entry that is now stored, or null if the key was deleted. */
  readonly theirs: WholeEntry | null
  readonly mine: EditorValue & { readonly expiry: string }
  /** The buttons that resolve the conflict. */
  readonly children: ComponentChildren
}

/** Warns that a key has changed while it was being edited, and shows what saving would replace. */
export function Conflict({ theirs, mine, children }: ConflictProps) {
  return (
    <div class="stack conflict">
      <p role="alert">{`This key was ${theirs === null ? 'deleted' : 'changed'} while you were editing it.`}</p>
      {theirs !== null && <Differences theirs={theirs} mine={mine} />}
      <div class="row">{children}</div>
    </div>
  )
}

function Differences({ theirs, mine }: Pick<ConflictProps, 'mine'> & { readonly theirs: WholeEntry }) {
  const stored = toEditorValue(theirs.json)
  const view = stored.format === mine.format ? mine.format : 'json'
  const lines = [
    ...diffLines(`Expires: ${expiryText(theirs.expiresMs) || 'never'}`, `Expires: ${mine.expiry || 'never'}`),
    ...diffLines(viewOf(stored, view), viewOf(mine, view)),
  ]
  if (lines.length === 0) return <p>Their version is the same as yours.</p>
  return (
    <>
      <p class="row">
        <del>theirs</del>
        <ins>yours</ins>
      </p>
      <DiffView label="Differences" lines={lines} />
    </>
  )
}
