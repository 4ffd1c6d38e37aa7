import { useEffect, useState } from 'preact/hooks'
import { navigate, route, urlOf } from '../route.ts'
import { onSubmitted } from '../ui/action.ts'
import { Button } from '../ui/button.tsx'
import { Field } from '../ui/field.tsx'
import { Empty, ProblemMessage } from '../ui/message.tsx'
import { saveFile } from '../ui/save-file.ts'
import { ChangeList } from './change-list.tsx'
import { filterLines, jsonLines, LINES_MAX } from './lines.ts'
import { begin, clear, lines, pause, resume, state, watched } from './watching.ts'
import './watch.css'

/** Shows live changes to the keys under a prefix. The URL can specify the prefix, as in `#/watch/user/`. */
export function WatchPage() {
  const [prefix, setPrefix] = useState(route.value.path || watched.value)
  const [hasEntries, setHasEntries] = useState(false)
  useEffect(() => {
    // The watch pauses when the user leaves this page, and catches up when the user returns. If a key changed several
    // times in between, the watch might report only the last change.
    if (shouldResume) resume()
    shouldResume = false
    return () => {
      shouldResume = ['connecting', 'following', 'waiting'].includes(state.peek().is)
      if (shouldResume) pause()
    }
  }, [])
  const { path } = route.value
  useEffect(() => {
    if (path === '' || path === watched.peek()) return
    setPrefix(path)
    begin(path, undefined)
  }, [path])
  const [filter, setFilter] = useState('')
  const shown = filterLines(lines.value, filter)
  const { is } = state.value
  const isActive = is === 'connecting' || is === 'following' || is === 'waiting'
  return (
    <div class="stack">
      <h1 class="unseen">Watch</h1>
      <form
        class="watch-form"
        onSubmit={onSubmitted(() => {
          navigate(urlOf('watch', prefix), false)
          begin(prefix, hasEntries ? 0 : undefined)
        })}
      >
        <Field label="Key prefix; leave empty for all keys" isCode value={prefix} onText={setPrefix} />
        <label class="row">
          <input
            type="checkbox"
            checked={hasEntries}
            onChange={({ currentTarget: { checked } }) => setHasEntries(checked)}
          />
          Begin with all entries
        </label>
        <Button kind="main" type="submit">
          Watch
        </Button>
      </form>
      <div class="row watch-tools">
        <StateText />
        {lines.value.length > 0 && (
          <input
            class="code"
            type="search"
            aria-label="Filter the changes"
            placeholder="Filter"
            value={filter}
            onInput={({ currentTarget: { value } }) => setFilter(value)}
          />
        )}
        {isActive && <Button onClick={pause}>Pause</Button>}
        {is === 'paused' && <Button onClick={resume}>Continue</Button>}
        {lines.value.length > 0 && (
          <>
            <Button onClick={() => saveFile('changes.jsonl', jsonLines(shown), 'application/jsonl')}>Save</Button>
            <Button onClick={clear}>Clear</Button>
          </>
        )}
      </div>
      {state.value.is === 'failed' && <ProblemMessage error={state.value.error} onRetry={resume} />}
      {shown.length > 0 && <ChangeList lines={shown} />}
      {lines.value.length > 0 && shown.length === 0 && <Empty title={`No change contains “${filter}”`} />}
      {lines.value.length === 0 && is === 'idle' && (
        <Empty title="No watch is running">
          Changes to the keys that begin with the prefix appear here as they are committed. Expired keys appear as
          deleted.
        </Empty>
      )}
      {lines.value.length === 0 && is === 'following' && (
        <Empty title="No changes yet">The next change appears here. The last {LINES_MAX} are kept.</Empty>
      )}
    </div>
  )
}

/** Whether the user left this page while a watch was running. If so, the watch resumes when the user returns. */
let shouldResume = false

function StateText() {
  const now = state.value
  const what = watched.value === '' ? 'all keys' : <code>{watched.value}</code>
  return (
    <p role="status">
      {now.is === 'connecting' && <>Connecting…</>}
      {now.is === 'following' && <>Watching {what}</>}
      {now.is === 'waiting' && (
        <span class="warn">{now.why} Reconnecting. The watch will resume where it left off.</span>
      )}
      {now.is === 'paused' && <>Paused. “Continue” shows what has changed in the meantime.</>}
    </p>
  )
}
