import { useEffect, useRef } from 'preact/hooks'
import { isModule } from '../../../lang/parse/header.ts'
import { parametersIn } from '../../../lang/tools/parameters.ts'
import { token } from '../api/token.ts'
import { onSubmitted } from '../ui/action.ts'
import { Button } from '../ui/button.tsx'
import { Field } from '../ui/field.tsx'
import { argumentsOf, parseCall } from './arguments.ts'
import { analyse, dryRunDraft, entered, formatDraft, open, parameters, program, runDraft } from './draft.ts'
import { ProgramEditor } from './editor/editor.tsx'
import { ExplanationView } from './explanation-view.tsx'
import { ModuleChoice, useModules } from './module-choice.tsx'
import { kindOf, type ParameterInputs } from './parameters.ts'
import { ResultView } from './result-view.tsx'
import { run, selectedModule } from './run.ts'
import { StartingPoints } from './starting-points.tsx'
import './programs.css'

/** The program is analysed once the user has stopped typing for this many milliseconds. */
const DEBOUNCE_MS = 250

/** The Programs page: the editor, parameters and result, with a sidebar of examples and history. */
export function Workbench() {
  const text = program.value
  useEffect(() => {
    const timer = setTimeout(() => analyse(text), DEBOUNCE_MS)
    return () => clearTimeout(timer)
  }, [text, selectedModule.value, token.value])
  const modules = useModules()
  const place = useRef<HTMLElement>(null)
  const openHere = (program: string, given?: ParameterInputs) => {
    open(program, given)
    // Move the focus to the editor panel, which may be out of view on a small screen.
    place.current?.focus({ preventScroll: true })
    // Scroll only after the new program has rendered, because the program determines the panel's height.
    queueMicrotask(() => place.current?.scrollIntoView({ block: 'nearest' }))
  }
  const running = run.value.is === 'running' ? run.value : undefined
  return (
    <div class="workbench">
      <h1 class="unseen">Programs</h1>
      <div class="stack">
        <section ref={place} class="panel program" aria-label="Program" tabIndex={-1}>
          <ProgramEditor />
          <ExplanationView />
        </section>
        <ParameterFields />
        <div class="row">
          {running === undefined ? (
            <Button
              kind="main"
              onClick={runDraft}
              disabled={text.trim() === ''}
              aria-keyshortcuts="Control+Enter Meta+Enter"
            >
              Run
            </Button>
          ) : (
            <Button onClick={running.stop}>Stop waiting</Button>
          )}
          <Button onClick={dryRunDraft} disabled={text.trim() === '' || running !== undefined}>
            Dry run
          </Button>
          <Button onClick={formatDraft} disabled={text.trim() === ''} aria-keyshortcuts="Shift+Alt+F">
            Format
          </Button>
          <ModuleChoice names={modules.map(({ name }) => name)} />
          <span class="muted keys">
            <kbd>{isApple ? '⌘' : 'Ctrl'}</kbd> <kbd>Enter</kbd> runs, <kbd>Tab</kbd> leaves the editor
          </span>
        </div>
        <ResultView />
      </div>
      <StartingPoints modules={modules} onOpen={openHere} />
    </div>
  )
}

const isApple = /Mac|iP(hone|ad)/.test(navigator.userAgent)

/** Renders an input field for each of the program's parameters. */
function ParameterFields() {
  const text = program.value
  const call = parseCall(text)
  const declared = call || isModule(text) ? parameters.value : undefined
  const inputs = declared
    ? argumentsOf(declared, entered.value, call?.given).inputs
    : parametersIn(text).map((path) => ({ path, hint: hintOf(entered.value[path] ?? ''), options: undefined }))
  if (call && parameters.value === undefined)
    return <p class="hint">Write the arguments after the name, as in cents=5 id="1001". Administrators get a form.</p>
  if (inputs.length === 0) return null
  return (
    <form class="parameters" aria-label="Parameters" onSubmit={onSubmitted(runDraft)}>
      {inputs.map(({ path, hint, options }) => (
        <Field
          key={path}
          label={call || isModule(text) ? path : `$${path}`}
          hint={hint}
          as={options ? 'select' : 'input'}
          isCode
          value={entered.value[path] ?? ''}
          onText={(value) => {
            entered.value = { ...entered.value, [path]: value }
          }}
        >
          {options &&
            ['', ...options].map((option) => (
              <option key={option} value={option}>
                {option}
              </option>
            ))}
        </Field>
      ))}
      {/* Without a button, Enter submits only forms that have one field. */}
      <button type="submit" hidden />
    </form>
  )
}

function hintOf(text: string): string {
  if (text === '') return 'string, empty'
  const kind = kindOf(text)
  if (kind !== 'string') return kind
  return /^\s*[[{]/.test(text) ? 'string: this is not valid JSON' : 'string'
}
