import { useEffect, useState } from 'preact/hooks'
import type { Token } from '../../admin/tokens.ts'
import { fetchApi } from '../api/ask.ts'
import { token as ownToken } from '../api/token.ts'
import { useAction } from '../ui/action.ts'
import { Button } from '../ui/button.tsx'
import { Dialog } from '../ui/dialog.tsx'
import { ProblemMessage } from '../ui/message.tsx'
import { Table } from '../ui/table.tsx'
import { NewTokenDialog } from './new-token-dialog.tsx'

/** The JSON form of a token, with ISO 8601 timestamps. */
interface AccessToken extends Omit<Token, 'expires' | 'created'> {
  readonly expires: string | null
  readonly created: string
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

/** Lists, adds, suspends and revokes access tokens. */
export function Tokens() {
  const [tokens, setTokens] = useState<readonly AccessToken[] | null>(null)
  const { problem, act } = useAction()
  const [dialog, setDialog] = useState<'new' | { readonly revoke: string } | null>(null)
  const read = async () => {
    const { tokens } = (await (await fetchApi('v1/tokens')).json()) as { readonly tokens: readonly AccessToken[] }
    setTokens(tokens)
  }
  const load = () => act(read)
  // Reload when the user switches access tokens, because the previous token may not have been allowed to read the list.
  useEffect(() => void load(), [ownToken.value])
  const close = () => {
    setDialog(null)
    load()
  }
  const revoke = (name: string) => {
    setDialog(null)
    return act(async () => {
      await fetchApi(`v1/tokens/${encodeURIComponent(name)}`, { method: 'DELETE' })
      await read()
    })
  }
  const setSuspended = (name: string, suspended: boolean) =>
    act(async () => {
      await fetchApi(`v1/tokens/${encodeURIComponent(name)}`, { method: 'PATCH', body: JSON.stringify({ suspended }) })
      await read()
    })

  return (
    <section class="panel">
      <div class="row head">
        <h2>Access tokens</h2>
        <Button disabled={tokens === null} onClick={() => setDialog('new')}>
          New token
        </Button>
      </div>
      {problem !== null && <ProblemMessage error={problem} onRetry={load} />}
      {tokens?.length === 0 && (
        <p class="note muted">No tokens exist, so anyone who can reach a node has full access.</p>
      )}
      {tokens !== null && tokens.length > 0 && (
        <Table caption="Access tokens" columns={COLUMNS}>
          {tokens.map(({ name, read, write, call, admin, expires, created, suspended }) => (
            <tr key={name}>
              <th scope="row">
                {name}
                {admin && <div class="muted">administrator</div>}
                {suspended && <div class="warn">suspended</div>}
              </th>
              <td>{admin ? 'everything' : prefixesText(read)}</td>
              <td>{admin ? 'everything' : prefixesText(write)}</td>
              <td class="rest">{admin ? 'everything' : rightsText(call)}</td>
              <td>{expires === null ? 'never' : dayText(expires)}</td>
              <td>{dayText(created)}</td>
              <td class="actions">
                <Button
                  kind="quiet"
                  aria-label={`${suspended ? 'Resume' : 'Suspend'} ${name}`}
                  onClick={() => setSuspended(name, !suspended)}
                >
                  {suspended ? 'Resume' : 'Suspend'}
                </Button>
                <Button kind="quiet" aria-label={`Revoke ${name}`} onClick={() => setDialog({ revoke: name })}>
                  Revoke
                </Button>
              </td>
            </tr>
          ))}
        </Table>
      )}
      {dialog === 'new' && <NewTokenDialog isFirst={tokens?.length === 0} onClose={close} />}
      {dialog !== null && dialog !== 'new' && (
        <Dialog title={`Revoke ${dialog.revoke}?`} onClose={() => setDialog(null)}>
          <p>Clients that use this token lose access immediately.</p>
          <div class="row actions">
            <Button onClick={() => setDialog(null)}>Cancel</Button>
            <Button kind="danger" onClick={() => revoke(dialog.revoke)}>
              Revoke
            </Button>
          </div>
        </Dialog>
      )}
    </section>
  )
}

function prefixesText(prefixes: readonly string[]) {
  return rightsText(prefixes.map((prefix) => (prefix === '' ? 'all keys' : `${prefix}…`)))
}

function rightsText(rights: readonly string[]) {
  return rights.length === 0 ? <span class="muted">nothing</span> : <span class="code">{rights.join('  ')}</span>
}

function dayText(time: string): string {
  return time.slice(0, 10)
}
