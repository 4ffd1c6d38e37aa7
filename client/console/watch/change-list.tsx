import { pretty } from '../api/json-text.ts'
import { urlOf } from '../route.ts'
import { clockText } from '../ui/format.ts'
import { Table } from '../ui/table.tsx'
import type { Line } from './lines.ts'

/** The list shows at most this many characters of a value. The user can click the key to see the full value. */
const SHOWN_MAX = 200

const COLUMNS = [
  ['Time', 'time'],
  ['Change', 'kind'],
  ['Key', 'key'],
  ['Value'],
  ['Revision', 'number revision'],
] as const
const COLOURS = { created: 'good', changed: '', deleted: 'bad', entry: '' } as const

/** A table with one row per change, newest first. */
export function ChangeList({ lines }: { readonly lines: readonly Line[] }) {
  return (
    <div class="changes panel">
      <Table caption="Changes, newest first" columns={COLUMNS}>
        {lines.map((line) => (
          <tr key={line.number} class={line.is}>
            <td class="time muted">
              <time dateTime={line.at.toISOString()}>{clockText(line.at.getTime())}</time>
            </td>
            {line.is === 'remark' ? <td colSpan={4}>{line.text}</td> : <ChangeCells line={line} />}
          </tr>
        ))}
      </Table>
    </div>
  )
}

function ChangeCells({ line }: { readonly line: Exclude<Line, { is: 'remark' }> }) {
  const { is, key, value, before, revision } = line
  return (
    <>
      <td class={`kind ${COLOURS[is]}`}>{is === 'entry' ? '' : is}</td>
      <td class="code key">
        <a href={urlOf('data', '', { key })}>{key}</a>
      </td>
      <td class="code value">
        {before !== undefined && before !== value && (
          <>
            <del class="muted">
              <span class="unseen">before: </span>
              {shortened(before)}
            </del>{' '}
          </>
        )}
        {value !== undefined && shortened(value)}
      </td>
      <td class="number revision muted">{revision}</td>
    </>
  )
}

function shortened(json: string): string {
  return json.length > SHOWN_MAX ? `${json.slice(0, SHOWN_MAX)}…` : pretty(json, Number.POSITIVE_INFINITY)
}
