import { signal } from '@preact/signals'
import { Button } from '../ui/button.tsx'
import { Dialog } from '../ui/dialog.tsx'

const STORAGE_KEY = 'decree-hidden-columns'
/** The browser remembers this many hidden columns, and forgets the oldest. */
const HIDDEN_MAX = 1_000

const hidden = signal<readonly string[]>(localStorage.getItem(STORAGE_KEY)?.split('\n') ?? [])

/** A column that the user can hide. `id` identifies it among the columns of all tables, and contains no line break. */
export interface Choice {
  readonly id: string
  readonly name: string
}

export function isHidden({ id }: Choice): boolean {
  return hidden.value.includes(id)
}

function toggle(choice: Choice): void {
  const others = hidden.value.filter((id) => id !== choice.id)
  hidden.value = isHidden(choice) ? others : [...others, choice.id].slice(-HIDDEN_MAX)
  localStorage.setItem(STORAGE_KEY, hidden.value.join('\n'))
}

interface ColumnsDialogProps {
  readonly tables: readonly { readonly name: string; readonly columns: readonly Choice[] }[]
  readonly onClose: () => void
}

export function ColumnsDialog({ tables, onClose }: ColumnsDialogProps) {
  return (
    <Dialog title="Columns" onClose={onClose}>
      {tables.map(({ name, columns }) => (
        <fieldset key={name} class="column-choices">
          <legend class="hint">{name}</legend>
          {columns.map((column) => (
            <label key={column.id} class="code">
              <input type="checkbox" checked={!isHidden(column)} onChange={() => toggle(column)} />
              {column.name}
            </label>
          ))}
        </fieldset>
      ))}
      <div class="row actions">
        <Button onClick={onClose}>Close</Button>
      </div>
    </Dialog>
  )
}
