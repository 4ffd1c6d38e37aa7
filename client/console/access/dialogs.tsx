import { signal } from '@preact/signals'
import { useEffect, useRef, useState } from 'preact/hooks'
import { isTokenWanted, lossReason, respondToTokenRequest, token } from '../api/token.ts'
import { askBeforeClosing } from '../forms.ts'
import { onSubmitted } from '../ui/action.ts'
import { Button } from '../ui/button.tsx'
import { Dialog } from '../ui/dialog.tsx'
import { Field } from '../ui/field.tsx'

/** Asks for an access token when a request needs one. */
export function TokenDialog() {
  return isTokenWanted.value ? <TokenForm /> : null
}

function TokenForm() {
  const [secret, setSecret] = useState('')
  return (
    <Dialog title="Access token" onClose={() => respondToTokenRequest(null)}>
      <form class="stack" onSubmit={onSubmitted(() => respondToTokenRequest(secret.trim()))}>
        <p>
          {token.value === ''
            ? lossReason.value || 'This cluster requires an access token.'
            : 'The current token was suspended or revoked, has expired, or does not permit this action.'}
        </p>
        <Field
          label="Secret"
          hint="The browser keeps it until this tab is closed."
          isCode
          type="password"
          required
          value={secret}
          onText={setSecret}
        />
        <div class="row actions">
          {token.value !== '' && <Button onClick={() => respondToTokenRequest('')}>Forget the token</Button>}
          <Button onClick={() => respondToTokenRequest(null)}>Cancel</Button>
          <Button kind="main" type="submit">
            Use this token
          </Button>
        </div>
      </form>
    </Dialog>
  )
}

export interface Secret {
  /** The name of the access token. */
  readonly name: string
  readonly secret: string
  readonly unmatchedGrants: readonly string[]
}

/**
 * The token secret being displayed. It survives navigation to another page, because the cluster cannot show the secret
 * again and the user must copy it now.
 */
const shown = signal<Secret | null>(null)

export function showSecret(secret: Secret): void {
  shown.value = secret
}

/** Shows a secret until the user confirms that they have copied it. */
export function SecretDialog() {
  return shown.value === null ? null : <CopyDialog {...shown.value} />
}

function CopyDialog({ name, secret, unmatchedGrants }: Secret) {
  const text = useRef<HTMLParagraphElement>(null)
  const [outcome, setOutcome] = useState('')
  useEffect(() => askBeforeClosing(() => true), [])
  const copy = () => {
    if (text.current === null) return
    getSelection()?.selectAllChildren(text.current)
    // Use `execCommand`, because `navigator.clipboard` requires HTTPS.
    const isCopied = document.execCommand('copy')
    setOutcome(
      isCopied
        ? 'Copied.'
        : 'The browser blocked clipboard access. The secret is selected, so you can copy it manually.',
    )
  }
  return (
    <Dialog title={`The secret of ${name}`}>
      <p>Copy it now. The cluster stores only a hash, so it cannot be shown again.</p>
      <p ref={text} class="panel secret code">
        {secret}
      </p>
      {unmatchedGrants.length > 0 && <p>Warning: no deployed program matches {unmatchedGrants.join(', ')}.</p>}
      <p role="status">{outcome}</p>
      <div class="row actions">
        <Button kind="main" onClick={copy}>
          Copy
        </Button>
        <Button
          onClick={() => {
            shown.value = null
          }}
        >
          I have it
        </Button>
      </div>
    </Dialog>
  )
}
