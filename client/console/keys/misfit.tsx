import { variantFor } from '../../../lang/module/variants.ts'
import { membersOf, typeOf } from '../api/json-text.ts'
import { callLanguageWorker } from '../language/language.ts'
import { Button } from '../ui/button.tsx'
import { ProblemMessage } from '../ui/message.tsx'
import type { WholeEntry } from './entries.ts'
import { groupRows } from './groups.ts'
import { fetchLayouts, layouts } from './layouts.ts'

/** A value that a deployed module cannot read. */
class Misfit extends Error {}

/** Throws unless the deployed modules can read the entry. A token that may not read the modules skips the check. */
export async function rejectMisfit(key: string, json: string): Promise<void> {
  const keys = await fetchLayouts()
  const found = keys.length > 0 ? await callLanguageWorker('findEntryProblem', keys, key, json) : undefined
  if (found?.is === 'done' && found.value !== undefined) throw new Misfit(found.value)
}

/** Shows why a value was not saved. If `rejectMisfit` is the reason, the user can insist. */
export function SaveProblem({ error, onInsist }: { readonly error: unknown; readonly onInsist: () => void }) {
  if (!(error instanceof Misfit)) return <ProblemMessage error={error} />
  return (
    <p class="message bad" role="alert">
      <span>Not saved. {error.message}</span>
      <Button onClick={onInsist}>Save anyway</Button>
    </p>
  )
}

/** Lists the fields that an entry lacks, and in which programs see the default. */
export function Defaults({ entry }: { readonly entry: WholeEntry }) {
  const type = groupRows([entry], layouts.value)[0]?.layout?.value
  if (type?.kind !== 'record' || typeOf(entry.json) !== 'map') return null
  const stored = membersOf(entry.json)
  const variant = variantFor(type, JSON.parse(stored.get(type.variants?.tag ?? '') ?? 'null'))
  const defaults = (variant?.fields ?? []).flatMap(({ name, defaultText }) =>
    defaultText && (stored.get(name) ?? 'null') === 'null' ? `${name} = ${defaultText}` : [],
  )
  return defaults.length === 0 ? null : (
    <p class="muted">
      Programs add the defaults <code>{defaults.join(', ')}</code>
    </p>
  )
}
