import { useState } from 'preact/hooks'
import { formatLine } from '../../../lang/source.ts'
import { Problem } from '../api/ask.ts'
import { membersOf, pretty } from '../api/json-text.ts'
import { diffLines } from '../keys/diff.ts'
import { urlOf } from '../route.ts'
import { Button } from '../ui/button.tsx'
import { DiffView } from '../ui/diff-view.tsx'
import { countText } from '../ui/format.ts'
import { Empty, ProblemMessage } from '../ui/message.tsx'
import { saveFile } from '../ui/save-file.ts'
import { Table } from '../ui/table.tsx'
import { open, program } from './draft.ts'
import { parseScanPairs } from './result.ts'
import { type Run, run } from './run.ts'

/** The outcome of the last run. */
export function ResultView() {
  const now = run.value
  const problem = now.is === 'failed' && now.error instanceof Problem ? now.error : undefined
  const logs = now.is === 'done' ? now.result.logs : problem?.logs
  return (
    <section class="stack result" aria-label="Result" aria-busy={now.is === 'running'}>
      {now.is === 'none' && (
        <Empty title="No result yet">
          Write a program and run it, or begin with an example. A program is one transaction.
        </Empty>
      )}
      {now.is === 'running' && <p class="muted">Running…</p>}
      {(now.is === 'done' || now.is === 'failed') && now.program !== program.value && <Source text={now.program} />}
      {now.is === 'failed' && <Failure {...now} />}
      {now.is === 'done' && <Done key={now.startedMs} {...now} />}
      {logs !== undefined && (
        <div class="json-text">
          <h2>Log</h2>
          <pre>{logs.map((log) => `${formatLine(log)}: ${log.text}`).join('\n')}</pre>
        </div>
      )}
    </section>
  )
}

/** Shows the program that produced a result, if the editor's text has changed since. */
function Source({ text }: { readonly text: string }) {
  return (
    <div class="source">
      <h2>Result of an earlier program</h2>
      <pre>{text}</pre>
      <Button kind="quiet" onClick={() => open(text)}>
        Open it again
      </Button>
    </div>
  )
}

function Failure({ error, repeat }: Extract<Run, { readonly is: 'failed' }>) {
  if (error instanceof Problem && error.position !== undefined) {
    // Show only the first line of the message. The rest is a source excerpt, which is redundant because the editor
    // marks the error.
    return <ProblemMessage error={error.message.split('\n')[0]} />
  }
  // Do not offer to retry a rejected request, which the node would reject again.
  const isRejected = error instanceof Problem && error.status >= 400 && error.status < 500
  // The text keeps the position of an error in a deployed program.
  if (isRejected && error.status !== 401 && error.status !== 403) return <ProblemMessage error={error.message} />
  return <ProblemMessage error={error} {...(!isRejected && repeat && { onRetry: repeat })} />
}

function Done({ program, result, tookMs }: Extract<Run, { readonly is: 'done' }>) {
  const { hasCommitted, revision, value, reads, isComplete, writes, cost, warning, abortedAt } = result
  const scanned = /\bscan\b/.test(program) ? parseScanPairs(value) : undefined
  return (
    <>
      <p role="status">
        {writes !== undefined ? (
          <>
            <strong class="good">Dry run</strong>: nothing was written
          </>
        ) : hasCommitted ? (
          <>
            <strong class="good">Committed</strong> at revision {revision}
          </>
        ) : (
          <>
            <strong class="warn">Aborted</strong>
            {abortedAt && ` at ${formatLine(abortedAt)}`}: nothing was written
          </>
        )}
        <span class="muted"> in {Math.ceil(tookMs)} ms</span>
        {cost !== undefined && <span class="muted">, at a cost of {countText(cost)}</span>}
      </p>
      {warning !== undefined && <p class="warn">Warning: {warning}</p>}
      {!isComplete && <p>The result is no longer available.</p>}
      {(value !== 'null' || (!hasCommitted && writes === undefined)) && (
        <div>
          <h2>Value</h2>
          {scanned === undefined ? <JsonText json={value} /> : <Entries caption="Value" entries={scanned} />}
        </div>
      )}
      {writes !== undefined && <Writes writes={writes} />}
      {reads.size > 0 && (
        <div>
          <h2>Before the program ran</h2>
          <Entries caption="Values before the program ran" entries={[...reads]} />
        </div>
      )}
    </>
  )
}

/** The table starts with at most this many rows. The user can then ask for more. */
const ROWS = 100

/** Shows how a dry run would change each entry. */
function Writes({ writes }: { readonly writes: readonly string[] }) {
  const [shown, setShown] = useState(ROWS)
  return (
    <div class="stack">
      <h2>Writes: {countText(writes.length)}</h2>
      {writes.slice(0, shown).map((json) => {
        const fields = membersOf(json)
        const key: string = JSON.parse(fields.get('key') ?? '""')
        const textOf = (entry = 'null') =>
          entry === 'null' ? '(no entry)' : entry.length > PRETTY_MAX ? entry : pretty(entry)
        const lines = diffLines(textOf(fields.get('before')), textOf(fields.get('after')))
        return (
          <div key={key}>
            <a class="code" href={urlOf('data', '', { key })}>
              {key}
            </a>
            {lines.length === 0 ? (
              <p class="muted">Written again with the same value.</p>
            ) : (
              <DiffView label={`Changes to ${key}`} lines={lines} />
            )}
          </div>
        )
      })}
      {writes.length > shown && (
        <Button kind="quiet" onClick={() => setShown(shown + ROWS)}>
          Show more
        </Button>
      )}
    </div>
  )
}

interface EntriesProps {
  readonly caption: string
  /** Key-value pairs. Each value is JSON text. */
  readonly entries: readonly (readonly [string, string])[]
}

/** Lists the entries that the program saw. Each key links to its current value. */
function Entries({ caption, entries }: EntriesProps) {
  const [shown, setShown] = useState(ROWS)
  return (
    <div class="panel entries">
      <Table caption={caption} columns={[['Key'], ['Value', 'rest']]}>
        {entries.slice(0, shown).map(([key, json]) => (
          <tr key={key}>
            <th scope="row">
              <a class="code" href={urlOf('data', '', { key })}>
                {key}
              </a>
            </th>
            <td class="rest">
              <JsonText json={json} lengthMax={500} />
            </td>
          </tr>
        ))}
      </Table>
      {entries.length > shown && (
        <Button kind="quiet" onClick={() => setShown(shown + ROWS)}>
          Show more of {countText(entries.length)} keys
        </Button>
      )}
    </div>
  )
}

/** JSON text longer than this is not pretty-printed, because formatting a few million characters takes a second. */
const PRETTY_MAX = 300_000

interface JsonTextProps {
  readonly json: string
  /** The text is truncated to this many characters until the user clicks "Show more". */
  readonly lengthMax?: number
}

/** Shows a value as text. A large value is truncated, and can be expanded or downloaded. */
function JsonText({ json, lengthMax = 2_000 }: JsonTextProps) {
  const [shown, setShown] = useState(lengthMax)
  const text = json.length > PRETTY_MAX ? json : pretty(json)
  const left = text.length - shown
  return (
    <div class="json-text">
      <pre>{left > 0 ? `${text.slice(0, shown)}…` : text}</pre>
      {left > 0 && (
        <div class="row">
          <Button kind="quiet" onClick={() => setShown(shown * 10)}>
            Show more
          </Button>
          <Button kind="quiet" onClick={() => saveFile('value.json', json, 'application/json')}>
            Save all {countText(json.length)} characters
          </Button>
        </div>
      )}
    </div>
  )
}
