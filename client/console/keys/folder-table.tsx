import { Fragment } from 'preact'
import { useEffect, useMemo, useState } from 'preact/hooks'
import { OUTAGE_PLACEHOLDER } from '../api/read.ts'
import { outage } from '../cluster/feed.ts'
import type { KeyLayout } from '../language/declared-keys.ts'
import { navigate } from '../route.ts'
import { Button } from '../ui/button.tsx'
import { countText } from '../ui/format.ts'
import { Empty, ProblemMessage } from '../ui/message.tsx'
import { type Counts, KeyCount } from './counts.tsx'
import { EntryRows, tableOf } from './entry-table.tsx'
import { groupRows } from './groups.ts'
import { ColumnsDialog, isHidden } from './hidden-columns.tsx'
import { IndexChoice } from './index-choice.tsx'
import { INDEX_ROWS_MAX, type IndexQuery, queriesIn, readIndexPage } from './index-rows.ts'
import { withoutPadding } from './key-text.ts'
import { useChangeListener } from './live.ts'
import { LiveQuery } from './live-query.ts'
import { currentUrlState, urlWith } from './place.ts'
import { PAGE_ROWS, readPage } from './rows.ts'
import { changes as ownChanges } from './undo.tsx'

const FILTER_LENGTH_MAX = 200

interface FolderTableProps {
  readonly folder: string
  readonly counts: Counts
  readonly layouts: readonly KeyLayout[]
}

/** The entries of a folder and its subfolders, with a column for each field. */
export function FolderTable({ folder, counts, layouts }: FolderTableProps) {
  const { filter } = currentUrlState()
  const [isChoosing, setChoosing] = useState(false)
  const [chosen, setChosen] = useState<IndexQuery | null>(null)
  const offered = queriesIn(folder, layouts)
  // A deployment can remove or redefine the chosen index.
  const { name, declarations } = chosen?.index ?? {}
  const indexQuery = offered.some(({ index }) => index.name === name && index.declarations === declarations)
    ? chosen
    : null
  return (
    <>
      <header class="row">
        <h2 class={folder === '' ? '' : 'code'} title={folder}>
          {withoutPadding(folder) || 'All keys'}
        </h2>
        {folder !== '' && <KeyCount query={counts.of(folder)} />}
        <div class="row view">
          <input
            type="search"
            aria-label="Filter rows"
            placeholder="Filter: text, or field: text"
            autocapitalize="off"
            spellcheck={false}
            maxLength={FILTER_LENGTH_MAX}
            disabled={indexQuery !== null}
            value={filter}
            onInput={({ currentTarget }) => navigate(urlWith({ folder, filter: currentTarget.value }), false)}
          />
          <Button onClick={() => setChoosing(true)}>Columns</Button>
        </div>
      </header>
      {offered.length > 0 && <IndexChoice offered={offered} query={indexQuery} onChange={setChosen} />}
      <Pages
        key={JSON.stringify([filter, indexQuery?.index.name, indexQuery?.values, indexQuery?.isReverse])}
        folder={folder}
        filter={indexQuery === null ? filter : ''}
        indexQuery={indexQuery}
        counts={counts}
        layouts={layouts}
        onCloseColumns={isChoosing ? () => setChoosing(false) : null}
      />
    </>
  )
}

interface PagesProps extends FolderTableProps {
  readonly filter: string
  readonly indexQuery: IndexQuery | null
  /** Null unless the dialog for choosing columns is open. */
  readonly onCloseColumns: (() => void) | null
}

function Pages({ folder, filter, indexQuery, counts, layouts, onCloseColumns }: PagesProps) {
  /** A stack of pagination cursors: the last key of each page before the current page. */
  const [cursors, setCursors] = useState<readonly string[]>([])
  const after = cursors.at(-1) ?? null
  const skipped = cursors.length * PAGE_ROWS
  const read = () => (indexQuery === null ? readPage(folder, filter, after) : readIndexPage(indexQuery, skipped))
  // `DataPage` replaces `counts` whenever the console may have missed changes. List `counts` as a dependency to force a
  // reload in that case.
  const query = useMemo(() => new LiveQuery(read), [cursors, counts])
  useEffect(() => query.show(), [query])
  useEffect(() => query.skipCooldown(), [ownChanges.value])
  useChangeListener((changes) => {
    if (changes.some(({ key }) => key.startsWith(folder))) query.refresh()
  })
  const { rows = [], hasMore = false, reads = 0 } = query.result.value ?? {}
  const problem = query.problem.value
  const isAtLimit = indexQuery !== null && hasMore && skipped + PAGE_ROWS >= INDEX_ROWS_MAX
  const range = rows.length === 0 ? '' : `Rows ${countText(skipped + 1)}–${countText(skipped + rows.length)}`
  const progress =
    outage.value !== null ? OUTAGE_PLACEHOLDER : reads === 0 ? 'Loading' : `Searched ${countText(reads)} keys so far`
  // During a long search, this component re-renders after every request. Most requests find no new rows, so memoize the
  // tables. "All keys" is a single list in key order.
  const tables = useMemo(
    () =>
      groupRows(rows, indexQuery ? [indexQuery.layout] : folder === '' ? [] : layouts).map((group) =>
        tableOf(group, folder, rows),
      ),
    [rows.at(-1), layouts],
  )
  const body = useMemo(
    () => (
      <div key={skipped} class="entry-tables">
        {tables.map((table) => (
          <Fragment key={table.name}>
            {(table.layout || tables.length > 1) && <h3 class="code muted">{table.layout?.signature ?? table.name}</h3>}
            <EntryRows table={table} folder={folder} />
          </Fragment>
        ))}
      </div>
    ),
    [tables],
  )
  const hidden = tables.flatMap(({ columns }) => columns).filter(isHidden).length
  return (
    <>
      {problem !== null && <ProblemMessage error={problem} onRetry={() => query.refresh()} />}
      {rows.length > 0 && body}
      {onCloseColumns !== null && <ColumnsDialog tables={tables} onClose={onCloseColumns} />}
      {rows.length === 0 && query.isComplete.value && <NoRows filter={filter} />}
      <footer class="row">
        <span class="hint">
          {query.isComplete.value || problem !== null ? range : progress}
          {hidden > 0 && `, ${hidden} ${hidden === 1 ? 'column' : 'columns'} hidden`}
          {isAtLimit && '. To see other rows, enter more values or reverse the order.'}
        </span>
        <Button disabled={after === null} onClick={() => setCursors(cursors.slice(0, -1))}>
          Previous
        </Button>
        <Button disabled={!hasMore || isAtLimit} onClick={() => setCursors([...cursors, rows.at(-1)?.key ?? ''])}>
          Next
        </Button>
      </footer>
    </>
  )
}

/** Avoids the claim that nothing matches if the filter may have been meant as several conditions, or a comparison. */
function NoRows({ filter }: { readonly filter: string }) {
  if (!/[\s:,;&|=<>]/.test(filter.trim().replace(/\s*:\s*/, '')))
    return <Empty title={filter === '' ? 'No keys to show' : `No value matches “${filter}”`} />
  return (
    <Empty title="The filter is a single text search">
      “{filter}” was read as one condition, and that exact text was not found. To combine or compare fields, use a
      program, or export with jq.
    </Empty>
  )
}
