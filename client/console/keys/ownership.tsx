import { useEffect, useMemo, useState } from 'preact/hooks'
import { lifecycleOf } from '../../../lang/keys.ts'
import { readValue } from '../api/read.ts'
import { Button } from '../ui/button.tsx'
import { ProblemMessage } from '../ui/message.tsx'
import { useChangeListener } from './live.ts'
import { LiveQuery, type Steps } from './live-query.ts'
import { urlWith } from './place.ts'

const PAGE_KEYS = 20

export function KeyLink({ name }: { readonly name: string }) {
  if (lifecycleOf({ owner: name }) === 'ownerHidden') return <span>a key that your access token may not read</span>
  return (
    <a class="code" href={urlWith({ key: name })}>
      {name}
    </a>
  )
}

/** Shows a link to each key that `owner` owns. Deleting `owner` also deletes these keys. */
export function OwnedKeyLinks({ owner }: { readonly owner: string }) {
  const [shown, setShown] = useState(PAGE_KEYS)
  const query = useMemo(() => new LiveQuery(() => readOwned(owner, shown + 1)), [shown])
  useEffect(() => query.show(), [query])
  // Refresh on every change, because a write to any key could attach that key to this owner.
  useChangeListener(() => query.refresh())
  const keys = query.result.value ?? []
  if (query.problem.value !== null)
    return <ProblemMessage error={query.problem.value} onRetry={() => query.refresh()} />
  if (keys.length === 0) return null
  return (
    <p class="key-links">
      Owns
      {keys.slice(0, shown).map((key) => (
        <KeyLink key={key} name={key} />
      ))}
      {keys.length > shown && (
        <Button kind="quiet" onClick={() => setShown(shown + PAGE_KEYS)}>
          Show more
        </Button>
      )}
    </p>
  )
}

/** Lists the keys that `owner` owns, stopping once at least `wanted` keys have been read. */
async function* readOwned(owner: string, wanted: number): Steps<readonly string[]> {
  const limit = PAGE_KEYS + 1
  for (let keys: readonly string[] = []; ; yield keys) {
    const after = keys.at(-1) ?? ''
    const found = await readValue<string[]>('return owned($owner, $after, $limit);', { owner, after, limit })
    keys = [...keys, ...found]
    if (found.length < limit || keys.length >= wanted) return keys
  }
}
