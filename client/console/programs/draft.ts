import { computed, signal } from '@preact/signals'
import { limits } from '../../../lang/limits.ts'
import type { Explanation } from '../../../lang/tools/explain.ts'
import { Problem } from '../api/ask.ts'
import { askBeforeClosing } from '../forms.ts'
import { askLanguage } from '../language/language.ts'
import type { Outcome, WrittenError } from '../language/worker.ts'
import type { Entered } from './parameters.ts'
import { past, remember, run, start } from './run.ts'

// The draft is the program in the editor, together with its parameter values. It survives navigation within the
// console. The program text also survives a reload.

const PLACE = 'decree-draft'

/** The text of the program. */
export const program = signal(sessionStorage.getItem(PLACE) ?? '')
export const entered = signal<Entered>({})

/** The draft as it was when last opened or run. Only later edits count as unsaved work. */
let known = { text: '', entered: entered.peek() }

/** Whether the program text is unsaved: it has been edited and is not in the history. */
function isNew(text: string): boolean {
  return text.trim() !== '' && text !== known.text && !past.value.includes(text)
}

askBeforeClosing(() => isNew(program.value) || entered.value !== known.entered)

/** The latest analysis and the text that was analysed. The user may have edited the program since. */
const analysis = signal<{ readonly text: string; readonly outcome: Outcome<Explanation> } | undefined>(undefined)

/**
 * The most recently analysed program text and its analysis. This lags behind the editor while the user types. `mistake`
 * is the program's compile or runtime error. `explanation` is undefined if the text is empty or does not compile.
 */
export const examined = computed(() => {
  const { text = '', outcome } = analysis.value ?? {}
  const explanation = text !== '' && outcome?.is === 'done' ? outcome.value : undefined
  let mistake: WrittenError | undefined
  if (outcome?.is === 'wrong') mistake = outcome.error
  else if (run.value.is === 'failed' && run.value.program === text) {
    const { error } = run.value
    if (error instanceof Problem && error.position !== undefined) mistake = error
  }
  return { text, mistake, explanation }
})

/** Analyses the program, and publishes its explanation or compile error in `examined`. */
export async function analyse(text: string): Promise<void> {
  // Do not store an oversized program. Servers would reject it anyway, and browser storage is limited.
  if (text.length <= limits.programBytesMax) sessionStorage.setItem(PLACE, text)
  const outcome = await askLanguage('explain', text)
  if (program.value === text) analysis.value = { text, outcome }
}

/** Loads a program into the editor and fills in the given parameters. The previous program is kept in the history. */
export function open(text: string, given: Entered = {}): void {
  if (isNew(program.value)) remember(program.value)
  program.value = text
  entered.value = { ...entered.value, ...given }
  known = { text, entered: entered.value }
  void analyse(text)
}

/** Runs the program with the entered parameters. */
export function runDraft(): void {
  if (program.value.trim() === '') return
  known = { text: program.value, entered: entered.value }
  start(program.value, entered.value)
}

/** Formats the draft. Silently does nothing if the program has errors, because the editor already shows them. */
export async function formatDraft(): Promise<void> {
  const text = program.value
  const outcome = await askLanguage('format', text)
  if (outcome.is === 'done' && program.value === text) program.value = outcome.value.trimEnd()
}
