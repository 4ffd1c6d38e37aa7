import type { ComponentChildren } from 'preact'
import { withoutPosition } from '../../../lang/source.ts'
import { Problem } from '../api/ask.ts'
import { askForToken } from '../api/token.ts'
import { Button } from './button.tsx'

interface ProblemMessageProps {
  readonly error: unknown
  /** The handler for the “Try again” button. The button is shown only if a handler is given. */
  readonly onRetry?: () => void
}

/** Shows an error, with actions that may resolve it. */
export function ProblemMessage({ error, onRetry }: ProblemMessageProps) {
  const isAccess = error instanceof Problem && (error.status === 401 || error.status === 403)
  // A position in one of the console's own programs would mislead. The Programs page passes its errors as text.
  return (
    <p class="message bad" role="alert">
      <span>{error instanceof Error ? withoutPosition(error.message) : String(error)}</span>
      {isAccess && <Button onClick={askForToken}>Enter an access token</Button>}
      {!isAccess && onRetry !== undefined && <Button onClick={onRetry}>Try again</Button>}
    </p>
  )
}

interface EmptyProps {
  readonly title: string
  /** A hint that tells the user how to add the first item. */
  readonly children?: ComponentChildren
}

/** A placeholder for when there is nothing to show. */
export function Empty({ title, children }: EmptyProps) {
  return (
    <div class="empty">
      <h2>{title}</h2>
      {children && <p>{children}</p>}
    </div>
  )
}
