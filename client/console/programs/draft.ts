import { computed, signal } from '@preact/signals'
import type { Field } from '../../../lang/ast.ts'
import { limits } from '../../../lang/limits.ts'
import { isModule } from '../../../lang/parse/header.ts'
import type { Explanation } from '../../../lang/tools/explain.ts'
import { Problem } from '../api/ask.ts'
import { askBeforeClosing } from '../forms.ts'
import { callLanguageWorker } from '../language/language.ts'
import type { Outcome, SourceError } from '../language/worker.ts'
import { parseCall } from './arguments.ts'
import type { ParameterInputs } from './parameters.ts'
import { addToHistory, programHistory, run, selectedModule, start } from './run.ts'
import { findParameters } from './signature.ts'

// The draft is the program in the editor, together with its parameter values. It survives navigation within the
// console. The program text also survives a reload.

const STORAGE_KEY = 'decree-draft'

/** The text of the program. */
export const program = signal(sessionStorage.getItem(STORAGE_KEY) ?? '')
export const entered = signal<ParameterInputs>({})
/** The declared parameters, if the draft is a call or a module. */
export const parameters = signal<readonly Field[] | undefined>(undefined)

/** The draft as it was when the user last opened or ran a program. We compare against it to detect unsaved edits. */
let baseline = { text: '', entered: entered.peek() }

/** Whether the program text is unsaved: it has been edited and is not in the history. */
function isUnsaved(text: string): boolean {
  return text.trim() !== '' && text !== baseline.text && !programHistory.value.includes(text)
}

askBeforeClosing(() => isUnsaved(program.value) || entered.value !== baseline.entered)

/** The latest analysis and the text that was analysed. The user may have edited the program since. */
const analysis = signal<{ readonly text: string; readonly outcome: Outcome<Explanation> | undefined } | undefined>(
  undefined,
)

/**
 * The result of the editor's latest analysis:
 * - `text` is the program that was analysed. The editor may contain newer text by now.
 * - `mistake` is the error to highlight, if any. It comes from the compiler or from the program's last run.
 * - `explanation` is undefined if the program is empty or does not compile.
 */
export const examined = computed(() => {
  const { text = '', outcome } = analysis.value ?? {}
  const explanation = text !== '' && outcome?.is === 'done' ? outcome.value : undefined
  let mistake: SourceError | undefined
  if (outcome?.is === 'wrong') mistake = outcome.error
  else if (run.value.is === 'failed' && run.value.program === text) {
    const { error } = run.value
    if (error instanceof Problem && error.position !== undefined) mistake = error
  }
  return { text, mistake, explanation }
})

/** Runs `explain` on the program, and publishes the result or the compile error in `examined`. */
export async function analyse(text: string): Promise<void> {
  // Do not store an oversized program. Servers would reject it anyway, and browser storage is limited.
  if (text.length <= limits.programBytesMax) sessionStorage.setItem(STORAGE_KEY, text)
  const call = parseCall(text)
  const [outcome, found] = await Promise.all([
    call ? undefined : callLanguageWorker('explain', text, selectedModule.value),
    findParameters(text).catch((error: Error) => error),
  ])
  if (program.value !== text) return
  const isUnknown = found instanceof Error
  analysis.value = {
    text,
    outcome: isUnknown ? { is: 'wrong', error: { message: found.message, position: undefined } } : outcome,
  }
  // The form stays while a module is being edited, and is therefore invalid.
  if (outcome?.is !== 'wrong' || !isModule(text)) parameters.value = isUnknown ? undefined : found
}

/** Loads a program into the editor and fills in the given parameters. The previous program is kept in the history. */
export function open(text: string, given: ParameterInputs = {}): void {
  if (isUnsaved(program.value)) addToHistory(program.value)
  program.value = text
  parameters.value = undefined
  entered.value = { ...entered.value, ...given }
  baseline = { text, entered: entered.value }
  void analyse(text)
}

/** Runs the program with the entered parameters. */
export const runDraft = (): void => sendDraft(false)
export const dryRunDraft = (): void => sendDraft(true)

function sendDraft(isDryRun: boolean): void {
  if (program.value.trim() === '') return
  baseline = { text: program.value, entered: entered.value }
  void start(program.value, entered.value, isDryRun)
}

/** Formats the draft. Silently does nothing if the program has errors, because the editor already shows them. */
export async function formatDraft(): Promise<void> {
  const text = program.value
  const outcome = await callLanguageWorker('format', text)
  if (outcome.is === 'done' && program.value === text) program.value = outcome.value.trimEnd()
}
