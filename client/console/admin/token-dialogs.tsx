import { fetchApi } from '../api/ask.ts'
import { loseToken } from '../api/token.ts'
import { useForm } from '../forms.ts'
import { FormDialog } from '../ui/dialog.tsx'
import { ValidityField } from './new-token-dialog.tsx'

export function changeToken(name: string, change?: object): Promise<Response> {
  const request = change
    ? ({ method: 'PATCH', body: JSON.stringify(change) } as const)
    : ({ method: 'DELETE' } as const)
  return fetchApi(`v1/tokens/${encodeURIComponent(name)}`, request)
}

export interface TokenDialogProps {
  readonly action: 'Extend' | 'Suspend' | 'Revoke'
  readonly name: string
  /** Whether the console itself uses the token. */
  readonly isOwn: boolean
  readonly onClose: () => void
}

/** Extends a token, or asks for confirmation before it takes the token's access away. */
export function TokenChangeDialog({ action, name, isOwn, onClose }: TokenDialogProps) {
  const form = useForm(`${action} ${name}`, { days: '30' })
  const { days } = form.fields
  const submit = async () => {
    const changes = {
      Extend: { expires: days === '' ? null : `${days}d` },
      Suspend: { suspended: true },
      Revoke: undefined,
    }
    await changeToken(name, changes[action])
    if (isOwn && action === 'Suspend') loseToken(`You have suspended ${name}. Another administrator can resume it.`)
    if (isOwn && action === 'Revoke') loseToken(`You have revoked ${name}.`)
    form.end()
    onClose()
  }
  return (
    <FormDialog title={`${action} ${name}?`} form={form} submit={action} onSubmit={submit} onClose={onClose}>
      {action === 'Extend' ? (
        <ValidityField label="Valid from now for" days={days} onChange={(days) => form.change({ days })} />
      ) : isOwn ? (
        <p class="message warn">You are signed in with this token, and will need another one to continue.</p>
      ) : (
        <p>Clients that use this token lose access immediately.</p>
      )}
    </FormDialog>
  )
}
