import { Button } from '../ui/button.tsx'
import { Dialog } from '../ui/dialog.tsx'
import type { OwnedKeys } from './entries.ts'

interface OwnerDialogProps {
  readonly name: string
  readonly keys: OwnedKeys
  readonly onDelete: () => void
  readonly onClose: () => void
}

/** Asks for confirmation before deleting a key that owns other keys, because Undo cannot restore the owned keys. */
export function OwnerDialog({ name, keys: { count, examples }, onDelete, onClose }: OwnerDialogProps) {
  const amount = count === 1 ? '1 other key' : `${count?.toLocaleString('en-US') ?? 'thousands of'} other keys`
  return (
    <Dialog title={`Delete ${name}?`} onClose={onClose}>
      <p>{`This key owns ${amount}, which will be deleted with it. This cannot be undone.`}</p>
      {examples.length > 0 && <p class="code">{`${examples.join(', ')}${examples.length === count ? '' : ', …'}`}</p>}
      <div class="row actions">
        <Button onClick={onClose}>Cancel</Button>
        <Button kind="danger" onClick={onDelete}>
          Delete all
        </Button>
      </div>
    </Dialog>
  )
}
