import { useEffect, useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { OUTAGE_PLACEHOLDER } from '../api/read.ts'
import { outage } from '../cluster/feed.ts'
import { countText } from '../ui/format.ts'
import { type Counts, KeyCount } from './counts.tsx'
import type { Item } from './find.ts'
import { abbreviateAll, isNumber, withoutPadding } from './key-text.ts'
import { HIGHLIGHT_MS, type Row, type Tree } from './tree.ts'

/** The row height in pixels, which must match page.css. Touch screens need taller rows. */
const ROW_HEIGHT = matchMedia('(pointer: coarse)').matches ? 40 : 28
/** The number of extra rows rendered outside the viewport, so that scrolling shows no gaps. */
const OVERSCAN_ROWS = 10

interface TreeViewProps {
  readonly tree: Tree
  readonly counts: Counts
  readonly isSelected: (item: Item) => boolean
  readonly onSelect: (item: Item) => void
}

/**
 * Shows a tree of keys and folders. The user can move between rows and expand or collapse folders with the arrow keys.
 */
export function TreeView({ tree, counts, isSelected, onSelect }: TreeViewProps) {
  const id = useId()
  const scroller = useRef<HTMLDivElement>(null)
  const rows = tree.rows.value
  const [{ top, height }, setViewport] = useState({ top: 0, height: 0 })
  const measureViewport = () => {
    const element = scroller.current
    if (element !== null) setViewport({ top: element.scrollTop, height: element.clientHeight })
  }
  useLayoutEffect(() => {
    if (scroller.current === null) return
    // No initial measurement is needed, because the observer fires once as soon as it starts observing.
    const resized = new ResizeObserver(measureViewport)
    resized.observe(scroller.current)
    return () => resized.disconnect()
  }, [])
  const begin = Math.max(0, Math.floor(top / ROW_HEIGHT) - OVERSCAN_ROWS)
  const end = Math.min(rows.length, Math.ceil((top + height) / ROW_HEIGHT) + OVERSCAN_ROWS)
  const [active, setActive] = useState(0)
  const current = Math.min(active, rows.length - 1)

  const move = (index: number) => {
    const next = Math.max(0, Math.min(index, rows.length - 1))
    setActive(next)
    const element = scroller.current
    if (element === null) return
    const start = next * ROW_HEIGHT
    element.scrollTop = Math.max(start + ROW_HEIGHT - element.clientHeight, Math.min(element.scrollTop, start))
  }
  /**
   * Handles a click or key press on a row. A folder expands or collapses only if it is already selected or `toggles` is
   * true. This lets the user select a folder without pushing other folders out of view.
   */
  const activate = (row: Row, toggles = false) => {
    if (row.type === 'more') tree.load(row.parent, true)
    else if (row.item.type === 'folder' && (toggles || isSelected(row.item))) tree.toggle(row.item.name)
    else onSelect(row.item)
  }
  const onKeyDown = (event: KeyboardEvent) => {
    const row = rows[current]
    if (row === undefined || event.ctrlKey || event.metaKey || event.altKey) return
    const isFolder = row.type === 'item' && row.item.type === 'folder'
    const isOpen = row.type === 'item' && row.isOpen
    const page = Math.floor((scroller.current?.clientHeight ?? 0) / ROW_HEIGHT) - 1
    const actions: Readonly<Record<string, () => void>> = {
      ArrowDown: () => move(current + 1),
      ArrowUp: () => move(current - 1),
      PageDown: () => move(current + page),
      PageUp: () => move(current - page),
      Home: () => move(0),
      End: () => move(rows.length - 1),
      ArrowRight: () => (isFolder && !isOpen ? activate(row, true) : isOpen && move(current + 1)),
      ArrowLeft: () => (isOpen ? activate(row, true) : move(parentOf(rows, current))),
      Enter: () => activate(row),
      ' ': () => activate(row),
    }
    const act = actions[event.key]
    if (act === undefined) return
    event.preventDefault()
    act()
  }

  return (
    <div
      ref={scroller}
      class="tree"
      role="tree"
      aria-label="Keys"
      tabIndex={0}
      aria-activedescendant={`${id}-${current}`}
      onScroll={measureViewport}
      onKeyDown={onKeyDown}
    >
      <div role="presentation" class="rows" style={{ height: `${rows.length * ROW_HEIGHT}px` }}>
        {rows.slice(begin, end).map((row, place) => {
          const index = begin + place
          const name = row.type === 'item' ? row.item.name : null
          const isMarked = row.type === 'item' && !row.isOpen && performance.now() < row.changedMs + HIGHLIGHT_MS
          return (
            // biome-ignore lint/a11y/useKeyWithClickEvents: the tree has the focus and handles key events
            <div
              // The element's `key` includes the time of the change, so that each change remounts the row and restarts
              // the highlight.
              key={
                row.type === 'item' ? `${row.item.type} ${name} ${isMarked ? row.changedMs : ''}` : `more ${row.parent}`
              }
              id={`${id}-${index}`}
              role="treeitem"
              tabIndex={-1}
              aria-level={row.depth + 1}
              aria-selected={row.type === 'item' && isSelected(row.item)}
              {...(row.type === 'item' && row.item.type === 'folder' && { 'aria-expanded': row.isOpen })}
              class={`line code${index === current ? ' active' : ''}${isMarked ? ' changed' : ''}`}
              style={{ transform: `translateY(${index * ROW_HEIGHT}px)`, '--depth': row.depth }}
              onClick={({ target, detail: clicks }) => {
                // Focus the container, because a row would lose the focus when scrolling unmounts it.
                scroller.current?.focus({ preventScroll: true })
                setActive(index)
                activate(row, clicks > 1 || (target instanceof Element && target.matches('.expander')))
              }}
            >
              {row.type === 'more' ? (
                <More row={row} tree={tree} />
              ) : (
                <Line row={row} text={tree.text} counts={counts} />
              )}
            </div>
          )
        })}
      </div>
    </div>
  )
}

interface LineProps {
  readonly row: Extract<Row, { readonly type: 'item' }>
  /** The search text. */
  readonly text: string
  readonly counts: Counts
}

function Line({ row: { item, parent }, text, counts }: LineProps) {
  const stored = item.name.slice(parent.length)
  // A search result contains several parts. Shorten its folders to keep the last part visible.
  const name = withoutPadding(stored).replace(/[^/]+(?=\/.)/g, (part) => abbreviateAll([part]).join())
  const at = parent === '' && text !== '' ? name.toLowerCase().indexOf(text.toLowerCase()) : -1
  const label =
    at < 0 ? (
      name
    ) : (
      <>
        {name.slice(0, at)}
        <mark>{name.slice(at, at + text.length)}</mark>
        {name.slice(at + text.length)}
      </>
    )
  return (
    <>
      <span class="expander" />
      <span class={isNumber(stored) ? 'key padded' : 'key'} title={item.name}>
        {name === '' ? '(the folder itself)' : label}
      </span>
      {item.type === 'folder' && <KeyCount query={counts.of(item.name)} />}
    </>
  )
}

/** A row that loads the next keys when it scrolls into view. */
function More({ row, tree }: { readonly row: Extract<Row, { readonly type: 'more' }>; readonly tree: Tree }) {
  useEffect(() => {
    tree.load(row.parent)
  })
  if (row.problem === null) {
    if (outage.value !== null) return <span class="muted">{OUTAGE_PLACEHOLDER}</span>
    const isSearch = row.parent === '' && tree.text !== ''
    return <span class="muted">{isSearch ? `Searching: ${countText(row.reads)} keys so far` : 'Loading'}</span>
  }
  const why = row.problem instanceof Error ? row.problem.message : String(row.problem)
  return <span class="bad">{`${why} Click here to try again.`}</span>
}

/** Returns the index of a row's parent folder. */
function parentOf(rows: readonly Row[], index: number): number {
  const depth = rows[index]?.depth ?? 0
  for (let at = index - 1; at >= 0; at--) if ((rows[at]?.depth ?? 0) < depth) return at
  return index
}
