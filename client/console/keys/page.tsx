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
  const select = ({ type, name }: Item) =>
    navigate(urlWith(type === 'folder' ? { folder: name, filter: '', key: null } : { folder: null, key: name }))

  return (
    <div class={`data whole${folder === null ? '' : ' with-folder'}${selected === null ? '' : ' with-entry'}`}>
      <h1 class="unseen">Data</h1>
      <div class="panel keys">
        <div class="tools">
          <Field
            label="Find keys"
            isCode
            type="search"
            placeholder="part of a name"
            value={text}
            onText={(text) => navigate(urlWith({ text }), false)}
            onKeyDown={({ key, currentTarget }) => {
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
          <NoKeys text={tree.text} />
        ) : (
          <TreeView
            key={tree}
            tree={tree}
            counts={counts}
            isSelected={({ type, name }) => name === (type === 'folder' ? folder : selected)}
            onSelect={select}
          />
        )}
      </div>
      {(folder !== null || selected === null) && (
        <div class="panel folder-table">
          <a class="back" href={urlWith({ folder: null })}>
            All folders
          </a>
          {folder !== null || readable.value.includes('') ? (
            <FolderTable key={folder ?? ''} folder={folder ?? ''} counts={counts} />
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

function NoKeys({ text }: { readonly text: string }) {
  return text === '' ? (
    <Empty title="There are no keys yet">
      Press “New key”, or run a program such as <code>put "greeting" "hello";</code>
    </Empty>
  ) : (
    <Empty title={`No key contains “${text}”`}>The search is case-insensitive.</Empty>
  )
}
