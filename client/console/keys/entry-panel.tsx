import { useEffect, useRef, useState } from 'preact/hooks'
import { sizeText } from '../../../proto/util/size.ts'
import { bytesIn, typeOf } from '../api/json-text.ts'
import { OUTAGE_PLACEHOLDER } from '../api/read.ts'
import { outage } from '../cluster/feed.ts'
import { useAction } from '../ui/action.ts'
import { Button } from '../ui/button.tsx'
import { Empty, ProblemMessage } from '../ui/message.tsx'
import { saveFile } from '../ui/save-file.ts'
import { deleteEntry, deleteWithOwnedKeys, type OwnedKeys, readEntry, type WholeEntry } from './entries.ts'
import { EntryForm, entryBeforeEdits } from './entry-form.tsx'
import { Defaults } from './misfit.tsx'
import { OwnerDialog } from './owner-dialog.tsx'
import { KeyLink, OwnedKeyLinks } from './ownership.tsx'
import { urlWith } from './place.ts'
import { changes, recordChange, UndoMessage } from './undo.tsx'
import { loadEditor } from './value-input.tsx'

interface EntryPanelProps {
  readonly name: string
  /** Counts the changes to the key. Each increment triggers a reload. */
  readonly changes: number
}

/** Shows one entry, and lets the user edit the value or delete the key. */
export function EntryPanel({ name, changes: changeCount }: EntryPanelProps) {
  /** The key's entry. It is undefined while loading, and null if the key does not exist. */
  const [entry, setEntry] = useState<WholeEntry | null | undefined>(undefined)
  const [problem, setProblem] = useState<unknown>(null)
  const reading = useRef(new AbortController())

  const load = async () => {
    reading.current.abort()
    reading.current = new AbortController()
    const { signal } = reading.current
    try {
      const now = await readEntry(name, signal)
      setEntry((before) => (before?.revision === now?.revision && before !== undefined ? before : now))
      setProblem(null)
    } catch (error) {
      if (!signal.aborted) setProblem(error)
    }
  }
  useEffect(() => {
    // Preload the editor. Ignore errors here, because the editor reports a load failure when it is rendered.
    loadEditor().catch(() => undefined)
  }, [])
  useEffect(() => {
    load()
    return () => reading.current.abort()
  }, [changeCount])

  const removing = useAction()
  /** The entry to delete and the keys that it owns. Null unless we are waiting for the user to confirm the deletion. */
  const [owner, setOwner] = useState<{ readonly entry: WholeEntry; readonly keys: OwnedKeys } | null>(null)
  const report = async (isDeleted: boolean, done: string, before: WholeEntry | undefined) => {
    if (isDeleted) recordChange(name, { done, before, revision: null })
    await load()
    if (!isDeleted)
      throw new Error('Another client has just changed this key, so it was not deleted. This is the new value.')
  }
  const remove = async (old: WholeEntry) => {
    const outcome = await deleteEntry(name, old.revision)
    if (typeof outcome === 'boolean') await report(outcome, 'Deleted', old)
    else setOwner({ entry: old, keys: outcome })
  }
  const removeOwner = async ({ revision }: WholeEntry) => {
    setOwner(null)
    await report(await deleteWithOwnedKeys(name, revision), 'Deleted, with the keys that it owned', undefined)
  }
  // Keep unsaved edits when another client deletes the key.
  const edited = entry === null ? entryBeforeEdits(name) : entry
  const change = changes.value.get(name)
  const isLast = change !== undefined && entry !== undefined && change.revision === (entry?.revision ?? null)

  return (
    <section class="column entry" aria-label={`Key ${name}`}>
      <header class="row">
        <h2 class="code">{name}</h2>
        <div class="row">
          {entry && (
            <>
              <Button onClick={() => download(entry)}>Download</Button>
              <Button kind="danger" onClick={() => removing.act(() => remove(entry))}>
                Delete
              </Button>
            </>
          )}
          <a class="button" href={urlWith({ key: null })}>
            Close
          </a>
        </div>
      </header>
      {entry === undefined && outage.value !== null && <p class="muted">{OUTAGE_PLACEHOLDER}</p>}
      {problem !== null && <ProblemMessage error={problem} onRetry={load} />}
      {removing.problem !== null && <ProblemMessage error={removing.problem} />}
      {entry && <EntryMetadata entry={entry} />}
      {entry && <Defaults entry={entry} />}
      {entry?.owner && (
        <p class="key-links">
          Owned by <KeyLink name={entry.owner} />
        </p>
      )}
      {entry?.owner === null && <OwnedKeyLinks owner={name} />}
      {isLast && !entryBeforeEdits(name) && (
        <UndoMessage key={change} name={name} change={change} entry={entry} onDone={load} />
      )}
      {entry === null && !edited && !isLast && (
        <Empty title="There is no such key">It may have expired or been deleted.</Empty>
      )}
      {edited && <EntryForm entry={edited} isDeleted={entry === null} reload={load} />}
      {owner !== null && (
        <OwnerDialog
          name={name}
          keys={owner.keys}
          onDelete={() => removing.act(() => removeOwner(owner.entry))}
          onClose={() => setOwner(null)}
        />
      )}
    </section>
  )
}

function EntryMetadata({ entry: { json, version, revision } }: { readonly entry: WholeEntry }) {
  const type = typeOf(json)
  const size = type === 'bytes' ? bytesIn(json).length : new TextEncoder().encode(json).length
  return <p class="muted">{`${type}, ${sizeText(size)}, version ${version}, revision ${revision}`}</p>
}

/** Downloads a value as a file. Strings and bytes are saved verbatim, and other values as JSON. */
function download({ key, json }: WholeEntry): void {
  const name = key.split('/').at(-1) || 'value'
  const type = typeOf(json)
  if (type === 'bytes') saveFile(name, bytesIn(json), 'application/octet-stream')
  else if (type === 'string') saveFile(`${name}.txt`, JSON.parse(json), 'text/plain')
  else saveFile(`${name}.json`, json, 'application/json')
}
