import { useEffect, useRef, useState } from 'preact/hooks'
import { type FetchApiOptions, fetchApi, Problem } from '../api/ask.ts'
import { top } from '../cluster/feed.ts'
import { useForm } from '../forms.ts'
import { useAction } from '../ui/action.ts'
import { Button } from '../ui/button.tsx'
import { Dialog, FormDialog } from '../ui/dialog.tsx'
import { Field } from '../ui/field.tsx'
import { ProblemMessage } from '../ui/message.tsx'
import { Table } from '../ui/table.tsx'

/** The state of the dialog that asks the user whether to remove a member. */
interface Removal {
  readonly address: string
  /** A warning from the cluster that the user must acknowledge. Null on the first removal attempt. */
  readonly warning: string | null
}

const REMOVAL_WARNING =
  'The node will shut down, and its data cannot be reused. To bring it back, delete its data directory and add it as a new node.'

/** Adds, replaces and removes members, and transfers leadership. */
export function Members() {
  const [isAdding, setAdding] = useState(false)
  const [removal, setRemoval] = useState<Removal | null>(null)
  const [notice, setNotice] = useState('')
  const { problem, act } = useAction()
  const stop = useRef(new AbortController())
  useEffect(() => () => stop.current.abort(), [])

  const report = (begin: string, work: () => Promise<string>) =>
    act(async () => {
      setNotice(begin)
      let end = ''
      try {
        end = await work()
      } finally {
        setNotice(end)
      }
    })
  /** Requests a membership change, and polls until it completes. A change may take minutes. */
  const change = async (path: string, request: FetchApiOptions): Promise<string> => {
    setAdding(false)
    setRemoval(null)
    for (;;) {
      const response = await fetchApi(path, { ...request, signal: stop.current.signal })
      const { status, why }: { status: 'done' | 'waiting'; why: string | null } = await response.json()
      if (status === 'done') return 'The change is complete.'
      setNotice(why ?? '')
    }
  }
  const add = (body: string, onDone: () => void) =>
    report('The change has begun.', async () => {
      const end = await change('v1/members', { method: 'POST', body })
      onDone()
      return end
    })
  const remove = ({ address, warning }: Removal) =>
    report('The change has begun.', async () => {
      const path = `v1/members/${encodeURIComponent(address)}`
      try {
        return await change(warning === null ? path : `${path}?confirmed=true`, { method: 'DELETE' })
      } catch (error) {
        if (!(error instanceof Problem) || error.code !== 'needs_confirmation') throw error
        setRemoval({ address, warning: error.message })
        return ''
      }
    })
  const handOver = (to: string) =>
    report(`Handing off leadership to ${to}.`, async () => {
      const response = await fetchApi('v1/handoff', { method: 'POST', body: JSON.stringify({ to }) })
      const { leader } = (await response.json()) as { readonly leader: string }
      return `${leader} leads.`
    })

  return (
    <section class="panel">
      <div class="row head">
        <h2>Members</h2>
        <Button onClick={() => setAdding(true)}>Add a node</Button>
      </div>
      {notice !== '' && (
        <p class="message" role="status">
          {notice}
        </p>
      )}
      {problem !== null && <ProblemMessage error={problem} />}
      <Table caption="Members" columns={[['Node'], ['State', 'rest'], ['Actions', 'actions']]}>
        {(top.value?.nodes ?? []).map((node) => (
          <tr key={node.address}>
            <th scope="row" class="code">
              {node.address}
            </th>
            <td class="rest">{node.reached ? node.role : <span class="bad">{node.why}</span>}</td>
            <td class="actions">
              {node.reached && node.role === 'follower' && (
                <Button kind="quiet" aria-label={`Make leader: ${node.address}`} onClick={() => handOver(node.address)}>
                  Make leader
                </Button>
              )}
              <Button
                kind="quiet"
                aria-label={`Remove ${node.address}`}
                onClick={() => setRemoval({ address: node.address, warning: null })}
              >
                Remove
              </Button>
            </td>
          </tr>
        ))}
      </Table>
      {isAdding && <MemberDialog onAdd={add} onClose={() => setAdding(false)} />}
      {removal !== null && (
        <Dialog title={`Remove ${removal.address}?`} onClose={() => setRemoval(null)}>
          <p>{removal.warning ?? REMOVAL_WARNING}</p>
          <div class="row actions">
            <Button onClick={() => setRemoval(null)}>Cancel</Button>
            <Button kind="danger" onClick={() => remove(removal)}>
              {removal.warning === null ? 'Remove' : 'Continue anyway'}
            </Button>
          </div>
        </Dialog>
      )}
    </section>
  )
}

interface MemberDialogProps {
  /** Sends the request to add a node. Must call `onDone` once the node is a member. */
  readonly onAdd: (body: string, onDone: () => void) => void
  readonly onClose: () => void
}

/** Asks which node to add, and whether it replaces an existing member. */
function MemberDialog({ onAdd, onClose }: MemberDialogProps) {
  const form = useForm('new member', { address: '', replaces: '' })
  const { change } = form
  const { address, replaces } = form.fields
  const add = async () => {
    const body = JSON.stringify({ address: address.trim(), ...(replaces !== '' && { replaces }) })
    onAdd(body, form.end)
  }
  return (
    <FormDialog title="Add a node" form={form} submit="Add" onSubmit={add} onClose={onClose}>
      <p>
        Start the node first, with its own address and those of the members in <code>--node-ips</code>. It copies the
        data before it becomes a member.
      </p>
      <Field
        label="Address of the new node"
        isCode
        required
        placeholder="10.0.0.4:50051"
        value={address}
        onText={(address) => change({ address })}
      />
      <Field label="It replaces" as="select" value={replaces} onText={(replaces) => change({ replaces })}>
        <option value="">no other node</option>
        {(top.value?.nodes ?? []).map((node) => (
          <option key={node.address}>{node.address}</option>
        ))}
      </Field>
    </FormDialog>
  )
}
