import type { ComponentChildren } from 'preact'
import type { Field, Type } from '../../../lang/ast.ts'
import { parseKey } from '../../../lang/key-parts.ts'
import { fieldNamed, variantFor } from '../../../lang/module/variants.ts'
import type { TableRow } from '../../frontends/http/folders.ts'
import { navigate } from '../route.ts'
import { bytesText, timeText } from '../ui/format.ts'
import { Table } from '../ui/table.tsx'
import { CELL_LENGTH, cellText, cellType, columnsOf, repeatsKeyPart, timestampText } from './cells.ts'
import type { Group } from './groups.ts'
import { type Choice, isHidden } from './hidden-columns.tsx'
import { abbreviateAll, keyLabels } from './key-text.ts'
import { KeyLink } from './ownership.tsx'
import { currentUrlState, urlWith } from './place.ts'

interface Column extends Choice {
  readonly kind: 'key' | 'field' | 'other'
  /** The CSS classes of the heading. */
  readonly look: string
  readonly cell: (row: TableRow, index: number) => ComponentChildren
}

/** The rows of one declaration, with their columns. */
export interface EntryTable extends Group<TableRow> {
  readonly name: string
  /** The column that links to each entry. It cannot be hidden. */
  readonly link: Column
  /** The other columns. Those of the kind `key` come before `link`. */
  readonly columns: readonly Column[]
}

/** Chooses the columns for a group. `page` contains the rows of all groups. */
export function tableOf({ layout, rows }: Group<TableRow>, folder: string, page: readonly TableRow[]): EntryTable {
  // A hidden column stays hidden in subfolders.
  const scope = layout?.name ?? folder.replace(/\/.*/s, '/')
  const column = (kind: Column['kind'], name: string, look: string, cell: Column['cell']): Column => {
    return { id: JSON.stringify([scope, kind, name]), kind, name, look, cell }
  }
  const keyColumn = (name: string, look: string, labels: readonly string[], isLink: boolean) =>
    column('key', name, look, ({ key }, index) =>
      isLink ? (
        <th scope="row" class={`code pinned ${look}`} title={key}>
          <a href={urlWith({ folder, key })}>{labels[index] || '""'}</a>
        </th>
      ) : (
        <td class={`muted ${look}`} title={key}>
          {labels[index]}
        </td>
      ),
    )
  // The folder's name already shows the first parts.
  const depth = folder.split('/').length - 1
  const namedParts = (layout?.parts ?? []).flatMap((part, at) =>
    typeof part === 'string' || at < depth ? [] : [{ ...part, at }],
  )
  const parts = namedParts.map(({ name, type, at }, index, { length }) => {
    const values = rows.map(({ key }) => String(parseKey(key)[at]))
    const isNumeric = type.kind === 'int' || type.kind === 'float'
    const labels = isNumeric ? values.map((value) => timestampText(name, value) ?? value) : abbreviateAll(values)
    return keyColumn(name, isNumeric ? 'code number' : 'code', labels, index === length - 1)
  })
  const keys = [...rows, ...page].map(({ key }) => key)
  const link = parts.pop() ?? keyColumn('Key', '', keyLabels(keys, folder), true)

  // The entries in the root folder have few fields in common.
  const fields = (folder === '' ? [] : columnsOf(rows, layout?.fields)).map(({ name, isNumeric }) => {
    const declared = layout?.fields.find((field) => field.name === name)
    const look = `code${isNumeric ? ' number' : ''}${layout?.fields.length && !declared ? ' undeclared' : ''}`
    return column('field', name, look, (row) => {
      const json = row.fields.find((field) => field[0] === name)?.[1]
      const own = layout && fieldOfRow(layout.value, row, name)
      const isDefault = own?.defaultText !== undefined && (json ?? 'null') === 'null'
      const shown = isDefault ? own.defaultText?.slice(0, CELL_LENGTH) : json
      if (shown !== undefined) return <ValueCell {...{ name, row, isNumeric, isDefault }} json={shown} />
      const isRequired = own !== undefined && own.type.kind !== 'optional' && own.type.kind !== 'any'
      return <td class={`misfit${isNumeric ? ' number' : ''}`}>{isRequired && 'missing'}</td>
    })
  })
  const valueName = layout?.name.split('.')[1] ?? ''
  const value = column('other', 'Value', '', (row) => <ValueCell name={valueName} json={row.json} row={row} span={1} />)
  const size = column('other', 'Size', 'number', (row) => <td class="number muted">{bytesText(row.size)}</td>)
  const expires = column('other', 'Expires', '', ({ owner, expiresMs }) => (
    <td class="muted">
      {owner !== null ? (
        <>
          with <KeyLink name={owner} />
        </>
      ) : expiresMs === null ? (
        'never'
      ) : (
        timeText(expiresMs)
      )}
    </td>
  ))
  const repeated = namedParts.filter(({ name, at }) => repeatsKeyPart(rows, name, at)).map(({ name }) => name)
  const distinct = fields.filter(({ name }) => !repeated.includes(name))
  const columns = [...parts, ...(fields.length > 0 ? distinct : [value]), size, expires]
  const name = layout?.name ?? (rows.length < page.length ? 'Undeclared keys' : 'Entries')
  return { layout, rows, name, link, columns }
}

/** Returns the declaration of a row's field, which in a union depends on the row's tag. */
function fieldOfRow(type: Type, { fields }: TableRow, name: string): Field | undefined {
  if (type.kind !== 'record') return undefined
  const tag = fields.find(([each]) => each === type.variants?.tag)?.[1] ?? 'null'
  return fieldNamed(variantFor(type, tag === 'null' ? null : cellText(tag)) ?? type, name)
}

export function EntryRows({ table, folder }: { readonly table: EntryTable; readonly folder: string }) {
  const { name, layout, rows, link, columns } = table
  const selected = currentUrlState().key
  const shown = (kind: Column['kind']) => columns.filter((column) => column.kind === kind && !isHidden(column))
  const parts = shown('key')
  const fields = shown('field')
  const others = shown('other')
  const all = [...parts, { ...link, look: `pinned ${link.look}` }, ...fields, ...others]
  return (
    <Table caption={name} columns={all.map(({ name, look }) => [name, look])}>
      {rows.map((row, index) => {
        const cells = (some: readonly Column[]) => some.map(({ cell }) => cell(row, index))
        const open = ({ target }: Event) => {
          if (!(target instanceof HTMLAnchorElement) && getSelection()?.type !== 'Range')
            navigate(urlWith({ folder, key: row.key }))
        }
        return (
          <tr key={row.key} aria-current={row.key === selected} onClick={open}>
            {cells([...parts, link])}
            {fields.length > 0 && row.fields.length === 0 ? (
              <ValueCell json={row.json} row={row} span={fields.length} needsRecord={Boolean(layout?.fields.length)} />
            ) : (
              cells(fields)
            )}
            {cells(others)}
          </tr>
        )
      })}
    </Table>
  )
}

interface ValueCellProps {
  readonly row: TableRow
  /** The row's value, or one of its fields. */
  readonly json: string
  /** The name of the field or the declared key, which may suggest a time. */
  readonly name?: string
  readonly isNumeric?: boolean
  /** Whether the record lacks the field, so that `json` is its default. */
  readonly isDefault?: boolean
  readonly needsRecord?: boolean
  readonly span?: number
}

function ValueCell({ row, json, name = '', isNumeric, isDefault, needsRecord, span }: ValueCellProps) {
  const [text, type] = row.size === null ? ['too large to preview or filter', 'null'] : [cellText(json), cellType(json)]
  const time = timestampText(name, json)
  return (
    <td colSpan={span} class={isNumeric ? 'number' : ''} data-type={time ? 'time' : type} title={text}>
      {needsRecord && type !== 'map' && type !== 'null' && <span class="misfit">not a record: </span>}
      {time ?? text}
      {isDefault && <span class="muted"> (default)</span>}
    </td>
  )
}
