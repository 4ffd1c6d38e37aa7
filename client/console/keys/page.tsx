import { useEffect, useMemo, useReducer, useRef, useState } from 'preact/hooks'
import { token } from '../api/token.ts'
import { navigate } from '../route.ts'
import { Button } from '../ui/button.tsx'
import { Field } from '../ui/field.tsx'
import { Empty } from '../ui/message.tsx'
import { Counts } from './counts.tsx'
import { unsavedKeys } from './entry-form.tsx'
import { EntryPanel } from './entry-panel.tsx'
import { type Item, readable } from './find.ts'
import { FolderTable } from './folder-table.tsx'
import { useChangeListener, useWatch, useWatchedPrefixes } from './live.ts'
import { NewKeyDialog } from './new-key-dialog.tsx'
import { KeyLink } from './ownership.tsx'
import { currentUrlState, urlWith } from './place.ts'

import { Tree } from './tree.ts'
import { TreeView } from './tree-view.tsx'
import './page.css'
import { withoutPadding } from './key-text.ts'
import { useLayouts } from './layouts.ts'
import { type Lookup, lookUp } from './lookup.ts'

const SEPARATORS = ['/', ':', '.', '-']

/** The Data page. It shows a tree of keys, a table of the selected folder's contents, and the selected key's value. */
export function DataPage() {
  const { text, separator, folder, key: selected } = currentUrlState()
  const [isNew, setNew] = useState(false)
  const unsaved = unsavedKeys().filter((key) => key !== selected)
  // The tree goes stale if its watch misses changes. Incrementing `gaps` forces a rebuild.
  const [gaps, countGap] = useReducer((count: number) => count + 1, 0)
  const last = useRef<Tree>(undefined)
  const next = useMemo(
    () => new Tree(text, separator, readable.value, last.current),
    [text, separator, readable.value, gaps],
  )
  /** The displayed tree. When the tree is rebuilt, the old one stays visible until the new one has loaded. */
  const [tree, setTree] = useState(next)
  useEffect(() => {
    next.load().then(() => setTree(next))
    last.current = next
    return () => next.stop()
  }, [next])
  useEffect(() => {
    if (selected !== null && folder === null) tree.reveal(selected)
  }, [tree, selected])
  /** Counts the changes to the selected key. */
  const [changes, countChange] = useReducer((count: number) => count + 1, 0)
  const watched = useWatchedPrefixes(readable.value, selected ?? folder)
  const counts = useMemo(() => new Counts(), [gaps, token.value, watched])
  useWatch(watched, () => countGap(undefined))
  useChangeListener((changes) => {
    tree.update(changes)
    counts.update(changes)
    if (changes.some(({ key }) => key === selected)) countChange(undefined)
  })
  const layouts = useLayouts()
  const lookup = lookUp(text, layouts)

  return (
    <div class={`data whole${folder === null ? '' : ' with-folder'}${selected === null ? '' : ' with-entry'}`}>
      <h1 class="unseen">Data</h1>
      <div class="panel keys">
        <div class="tools">
          <Field
            label="Find keys"
            isCode
            type="search"
            placeholder="part of a name, or customer(42)"
            hint={lookup && <LookupResult {...lookup} />}
            value={text}
            onText={(text) => navigate(urlWith({ text }), false)}
            onKeyDown={({ key, currentTarget }) => {
              if (key === 'Enter' && lookup?.items[0]) return navigate(urlOfItem(lookup.items[0], ''))
              if (key !== 'ArrowDown' && key !== 'Enter') return
              currentTarget.closest('.keys')?.querySelector<HTMLElement>('[role=tree]')?.focus()
            }}
          />
          <Field
            label="Folder separator"
            as="select"
            value={separator}
            onText={(separator) => navigate(urlWith({ separator }), false)}
          >
            {SEPARATORS.map((each) => (
              <option key={each}>{each}</option>
            ))}
            <option value="">no folders</option>
          </Field>
          <Button onClick={() => setNew(true)}>New key</Button>
          {unsaved.length > 0 && (
            <p class="key-links">
              Not saved:{' '}
              {unsaved.map((key) => (
                <KeyLink key={key} name={key} />
              ))}
            </p>
          )}
        </div>
        {tree.rows.value.length === 0 ? (
          lookup === undefined && <NoKeys text={tree.text} />
        ) : (
          <TreeView
            key={tree}
            tree={tree}
            counts={counts}
            isSelected={({ type, name }) => name === (type === 'folder' ? folder : selected)}
            onSelect={(item) => navigate(urlOfItem(item, text))}
          />
        )}
      </div>
      {(folder !== null || selected === null) && (
        <div class="panel folder-table">
          <a class="back" href={urlWith({ folder: null })}>
            All folders
          </a>
          {folder !== null || readable.value.includes('') ? (
            <FolderTable key={folder ?? ''} folder={folder ?? ''} counts={counts} layouts={layouts} />
          ) : (
            <Empty title="Nothing is selected">Choose a folder to see its entries.</Empty>
          )}
        </div>
      )}
      {selected !== null && (
        <div class="panel beside">
          <EntryPanel key={selected} name={selected} changes={changes + gaps} />
        </div>
      )}
      {isNew && (
        <NewKeyDialog
          prefix={folder || text}
          onClose={() => setNew(false)}
          onDone={(key) => {
            setNew(false)
            navigate(urlWith({ key }))
          }}
        />
      )}
    </div>
  )
}

/** Returns the URL that selects `item`, with `text` in the search field. */
function urlOfItem({ type, name }: Item, text: string): string {
  return urlWith(type === 'folder' ? { text, folder: name, filter: '', key: null } : { text, folder: null, key: name })
}

function LookupResult({ items, note }: Lookup) {
  return (
    <span class="lookup" role="status">
      {items.map((item) => (
        <a key={item.name} href={urlOfItem(item, '')}>
          {item.type === 'key' ? 'Open' : 'List'} {withoutPadding(item.name) || 'all keys'}
        </a>
      ))}
      {note}
    </span>
  )
}

function NoKeys({ text }: { readonly text: string }) {
  return text === '' ? (
    <Empty title="There are no keys yet">
      Press “New key”, or run a program such as <code>put "greeting" "hello";</code>
    </Empty>
  ) : (
    <Empty title={`No key contains “${text}”`}>
      The search is case-insensitive. To open a record, enter its declared key, such as <code>customer(42)</code>.
    </Empty>
  )
}
