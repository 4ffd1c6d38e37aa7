import { useEffect, useState } from 'preact/hooks'
import type { Token } from '../../admin/tokens.ts'
import { fetchApi, Problem } from '../api/ask.ts'
import { token as ownToken } from '../api/token.ts'
import { useAction } from '../ui/action.ts'
import { Button } from '../ui/button.tsx'
import { timeText } from '../ui/format.ts'
import { ProblemMessage } from '../ui/message.tsx'
import { Table } from '../ui/table.tsx'
import { NewTokenDialog } from './new-token-dialog.tsx'
import { changeToken, TokenChangeDialog, type TokenDialogProps } from './token-dialogs.tsx'

/** The JSON form of a token, with ISO 8601 timestamps. */
interface AccessToken extends Omit<Token, 'expires' | 'created'> {
  readonly expires: string | null
  readonly created: string
  readonly own: boolean
}

const COLUMNS = [
  ['Name'],
  ['Reads'],
  ['Writes'],
  ['Calls', 'rest'],
  ['Expires'],
  ['Created'],
  ['Actions', 'actions'],
] as const

const POLL_INTERVAL_MS = 5_000

/** Lists, adds, extends, suspends and revokes access tokens. */
export function Tokens() {
  const [tokens, setTokens] = useState<readonly AccessToken[] | null>(null)
  /** Why the list could not be read. It is then hidden, because it may be outdated. */
  const [unreadable, setUnreadable] = useState<unknown>(null)
  const { problem, act } = useAction()
  const [dialog, setDialog] = useState<'new' | Omit<TokenDialogProps, 'onClose'> | null>(null)
  const load = async () => {
    try {
      setTokens((await (await fetchApi('v1/tokens')).json()).tokens)
      setUnreadable(null)
    } catch (error) {
      setTokens(null)
      setUnreadable(error)
    }
  }
  // Reload when the user switches access tokens, because the previous token may not have been allowed to read the list.
  useEffect(() => {
    setTokens(null)
    void load()
  }, [ownToken.value])
  useEffect(() => {
    const isDenied = unreadable instanceof Problem && [401, 403].includes(unreadable.status)
    const timer = isDenied ? undefined : setTimeout(load, POLL_INTERVAL_MS)
    return () => clearTimeout(timer)
  }, [tokens, unreadable])
  const close = () => {
    setDialog(null)
    void load()
  }
  const perform = (action: TokenDialogProps['action'] | 'Resume', { name, own: isOwn }: AccessToken) =>
    action === 'Resume' || (action === 'Suspend' && !isOwn)
      ? act(() => changeToken(name, { suspended: action === 'Suspend' }).then(load))
      : setDialog({ action, name, isOwn })

  return (
    <section class="panel">
      <div class="row head">
        <h2>Access tokens</h2>
        <Button disabled={tokens === null} onClick={() => setDialog('new')}>
          New token
        </Button>
      </div>
      {unreadable !== null && <ProblemMessage error={unreadable} onRetry={load} />}
      {problem !== null && <ProblemMessage error={problem} />}
      {tokens?.length === 0 && (
        <p class="note muted">No tokens exist, so anyone who can reach a node has full access.</p>
      )}
      {tokens !== null && tokens.length > 0 && (
        <Table caption="Access tokens" columns={COLUMNS}>
          {tokens.map((each) => (
            <TokenRow key={each.name} token={each} onAction={(action) => perform(action, each)} />
          ))}
        </Table>
      )}
      {dialog === 'new' && <NewTokenDialog isFirst={tokens?.length === 0} onClose={close} />}
      {dialog !== null && dialog !== 'new' && <TokenChangeDialog {...dialog} onClose={close} />}
    </section>
  )
}

interface TokenRowProps {
  readonly token: AccessToken
  readonly onAction: (action: TokenDialogProps['action'] | 'Resume') => void
}

function TokenRow({
  token: { name, read, write, call, admin, expires, created, suspended, own },
  onAction,
}: TokenRowProps) {
  const actions = [
    ...(expires === null ? [] : (['Extend'] as const)),
    suspended ? 'Resume' : 'Suspend',
    'Revoke',
  ] as const
  return (
    <tr>
      <th scope="row">
        {name}
        {own && <div class="good">your token</div>}
        {admin && <div class="muted">administrator</div>}
        {suspended && <div class="warn">suspended</div>}
        {expires !== null && Date.parse(expires) <= Date.now() && <div class="bad">expired</div>}
      </th>
      <td>{admin ? 'everything' : prefixesText(read)}</td>
      <td>{admin ? 'everything' : prefixesText(write)}</td>
      <td class="rest">{admin ? 'everything' : rightsText(call)}</td>
      <td>{expires === null ? 'never' : timeText(Date.parse(expires))}</td>
      <td>{timeText(Date.parse(created)).slice(0, 10)}</td>
      <td class="actions">
        {actions.map((action) => (
          <Button key={action} kind="quiet" aria-label={`${action} ${name}`} onClick={() => onAction(action)}>
            {action}
          </Button>
        ))}
      </td>
    </tr>
  )
}

function prefixesText(prefixes: readonly string[]) {
  const visible = (prefix: string) => (/\s/.test(prefix) ? JSON.stringify(prefix) : prefix)
  return rightsText(prefixes.map((prefix) => (prefix === '' ? 'all keys' : `${visible(prefix)}…`)))
}

function rightsText(rights: readonly string[]) {
  return rights.length === 0 ? <span class="muted">nothing</span> : <span class="code">{rights.join('  ')}</span>
}
