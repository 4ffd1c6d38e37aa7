import { useEffect, useMemo, useState } from 'preact/hooks'
import type { TableRow } from '../../frontends/http/folders.ts'
import { OUTAGE_PLACEHOLDER } from '../api/read.ts'
import { outage } from '../cluster/feed.ts'
import { navigate } from '../route.ts'
import { Button } from '../ui/button.tsx'
import { bytesText, countText, timeText } from '../ui/format.ts'
import { Empty, ProblemMessage } from '../ui/message.tsx'
import { Table } from '../ui/table.tsx'
import { type Column, cellText, cellType, columnsOf } from './cells.ts'
import { type Counts, KeyCount } from './counts.tsx'
import { useChangeListener } from './live.ts'
import { LiveQuery } from './live-query.ts'
import { KeyLink } from './ownership.tsx'
import { currentUrlState, urlWith } from './place.ts'
import { PAGE_ROWS, readPage } from './rows.ts'
import { changes as ownChanges } from './undo.tsx'

const FILTER_LENGTH_MAX = 200

interface FolderTableProps {
  readonly folder: string
  readonly counts: Counts
}

/** The entries of a folder and its subfolders, with a column for each field. */
export function FolderTable({ folder, counts }: FolderTableProps) {
  const { filter } = currentUrlState()
  return (
    <>
      <header class="row">
        <h2 class={folder === '' ? '' : 'code'}>{folder || 'All keys'}</h2>
        {folder !== '' && <KeyCount query={counts.of(folder)} />}
        <input
          type="search"
          aria-label="Filter rows"
          placeholder="Filter: text, or field: text"
          autocapitalize="off"
          spellcheck={false}
          maxLength={FILTER_LENGTH_MAX}
          value={filter}
          onInput={({ currentTarget }) => navigate(urlWith({ folder, filter: currentTarget.value }), false)}
        />
      </header>
      <Pages key={`${folder}\0${filter}`} folder={folder} filter={filter} counts={counts} />
    </>
  )
}

function Pages({ folder, filter, counts }: FolderTableProps & { readonly filter: string }) {
  /** A stack of pagination cursors: the last key of each page before the current page. */
  const [cursors, setCursors] = useState<readonly string[]>([])
  const after = cursors.at(-1) ?? null
  // `DataPage` replaces `counts` whenever the console may have missed changes. List `counts` as a dependency to force a
  // reload in that case.
  const query = useMemo(() => new LiveQuery(() => readPage(folder, filter, after)), [after, counts])
  useEffect(() => query.show(), [query])
  useEffect(() => query.skipCooldown(), [ownChanges.value])
  useChangeListener((changes) => {
    if (changes.some(({ key }) => key.startsWith(folder))) query.refresh()
  })
  const { rows = [], hasMore = false, reads = 0 } = query.result.value ?? {}
  const problem = query.problem.value
  const skipped = cursors.length * PAGE_ROWS
  const range = rows.length === 0 ? '' : `Rows ${countText(skipped + 1)}–${countText(skipped + rows.length)}`
  const progress =
    outage.value !== null ? OUTAGE_PLACEHOLDER : reads === 0 ? 'Loading' : `Searched ${countText(reads)} keys so far`
  // During a long search, this component re-renders after every request. Most requests find no new rows, so memoize the
  // table.
  const table = useMemo(() => <Rows key={after} folder={folder} rows={rows} />, [rows.at(-1)])
  return (
    <>
      {problem !== null && <ProblemMessage error={problem} onRetry={() => query.refresh()} />}
      {rows.length > 0 && table}
      {rows.length === 0 && query.isComplete.value && (
        <Empty title={filter === '' ? 'No keys to show' : `No value matches “${filter}”`} />
      )}
      <footer class="row">
        <span class="hint">{query.isComplete.value || problem !== null ? range : progress}</span>
        <Button disabled={after === null} onClick={() => setCursors(cursors.slice(0, -1))}>
          Previous
        </Button>
        <Button disabled={!hasMore} onClick={() => setCursors([...cursors, rows.at(-1)?.key ?? ''])}>
          Next
        </Button>
      </footer>
    </>
  )
}

function Rows({ folder, rows }: { readonly folder: string; readonly rows: readonly TableRow[] }) {
  const selected = currentUrlState().key
  // Omit the per-field columns in the root folder, because its entries have few fields in common.
  const columns = folder === '' ? [] : columnsOf(rows)
  const headings = columns.map(({ name, isNumeric }) => [name, isNumeric ? 'code number' : 'code'] as const)
  return (
    <Table
      caption="Entries"
      columns={[['Key'], ...(headings.length > 0 ? headings : [['Value'] as const]), ['Size', 'number'], ['Expires']]}
    >
      {rows.map((row) => {
        const url = urlWith({ folder, key: row.key })
        const open = ({ target }: Event) => {
          if (!(target instanceof HTMLAnchorElement) && getSelection()?.type !== 'Range') navigate(url)
        }
        return (
          <tr key={row.key} aria-current={row.key === selected} onClick={open}>
            <th scope="row" class="code" title={row.key}>
              <a href={url}>{row.key.slice(folder.length) || row.key}</a>
            </th>
            <Cells row={row} columns={columns} />
            <td class="number muted">{bytesText(row.size)}</td>
            <td class="muted">
              {row.owner !== null ? (
                <>
                  with <KeyLink name={row.owner} />
                </>
              ) : row.expiresMs === null ? (
                'never'
              ) : (
                timeText(row.expiresMs)
              )}
            </td>
          </tr>
        )
      })}
    </Table>
  )
}

function Cells({ row, columns }: { readonly row: TableRow; readonly columns: readonly Column[] }) {
  if (columns.length === 0 || row.fields.length === 0) {
    return (
      <td colSpan={Math.max(1, columns.length)} data-type={row.size === null ? 'null' : cellType(row.json)}>
        {row.size === null ? 'too large to preview or filter' : cellText(row.json)}
      </td>
    )
  }
  const fields = new Map(row.fields)
  return columns.map(({ name, isNumeric }) => {
    const json = fields.get(name) ?? ''
    const text = cellText(json)
    return (
      <td key={name} class={isNumeric ? 'number' : ''} data-type={cellType(json)} title={text}>
        {text}
      </td>
    )
  })
}
