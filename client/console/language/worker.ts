import { LanguageError } from '../../../lang/errors.ts'
import { checkStatements, explainStatements } from '../../../lang/tools/check-statements.ts'
import { format } from '../../../lang/tools/format.ts'
import { declaredKeys } from './declared-keys.ts'
import { findArgumentProblem, findEntryProblem, parametersOf } from './values.ts'

/** The worker's response: either the result of the requested action, or an error that was found in the program. */
export type Outcome<T> =
  | { readonly is: 'done'; readonly value: T }
  | { readonly is: 'wrong'; readonly error: SourceError }

/** An error in a program, with its position in the source text. */
export interface SourceError {
  readonly message: string
  readonly position: { readonly line: number; readonly column: number } | undefined
}

const actions = {
  check: checkStatements,
  declaredKeys,
  explain: explainStatements,
  findArgumentProblem,
  findEntryProblem,
  format,
  parametersOf,
}
export type Actions = typeof actions

/** A request from the page. The page sends a `MessagePort` with each request, and the worker responds on that port. */
export interface WorkerRequest {
  readonly act: keyof Actions
  readonly args: readonly unknown[]
}

// This runs in a worker because compiling a large program takes a third of a second, which would block the page.
addEventListener('message', ({ data: { act, args }, ports: [port] }: MessageEvent<WorkerRequest>) => {
  port?.postMessage(outcomeOf(() => Reflect.apply(actions[act], undefined, args)))
})

function outcomeOf<T>(act: () => T): Outcome<T> {
  try {
    return { is: 'done', value: act() }
  } catch (error) {
    if (error instanceof SyntaxError) return { is: 'wrong', error: { message: error.message, position: undefined } }
    if (!(error instanceof LanguageError)) throw error
    // Keep only the first line of the message. The rest is a source excerpt, which is redundant because the editor
    // marks the error.
    const [message = ''] = error.message.split('\n')
    return { is: 'wrong', error: { message, position: error.position } }
  }
}
